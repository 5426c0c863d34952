# Runs one of Valkey's tests of Sentinel against what runs already, for upstream_set.
# arguments: Valkey's folder of tests, the file, the servers' ports (the primary first), the sentinels' ports
lassign $argv tests unit pair sentinel_ports
cd $tests/sentinel
file mkdir tmp
source ../instances.tcl

foreach {kind ports} [list valkey $pair sentinel $sentinel_ports] {
    foreach port $ports {
        set link [valkey $::host $port]
        $link reconnect 1
        lappend ::${kind}_instances [dict create host $::host port $port link $link pid 0]
    }
}
set master_id 0

# Their includes say MONITOR, and the rest of this prepares Sentinel's own work on the servers.
foreach name {source configure_sentinel_user_acl reset_sentinel_user_acl} { proc $name {args} {} }
rename S own_S
proc S {id args} { if {![string match -nocase "sentinel debug *" $args]} { own_S $id {*}$args } }

# A file ends at its first test that sets something in Sentinel, or breaks a process: those behind it build on that.
proc test {name code} {
    if {[regexp -nocase {kill_instance|pause_process|-psync|sentinel (set|config set|simulate-failure)} $code]} exit
    regsub { [0-9.]+:[0-9]+} $name {} name
    if {[catch {uplevel 1 $code} error]} { puts "\[err\]: $name\n$error" } else { puts "\[ok\]: $name" }
}
eval [read [open $tests/$unit.tcl]]
