# Read before one of Valkey's tests of replication, by upstream_set. The two servers that a block would start are the running pair
# in $::pair, and to be made the other's replica is to hand over to it. Blocks of three servers are left out.

proc at {port args} {
    set client [valkey $::host $port]
    try { return [$client {*}$args] } finally { $client close }
}

proc follows {port} { expr {![catch {at $port role} role] && [lindex $role 3] eq "connected"} }

# Whether it was the primary.
proc make_replica {port} {
    set was [expr {[lindex [at $port role] 0] eq "master"}]
    if {$was} { wait_for_condition 200 50 {![catch {at $port failover}]} else { fail "FAILOVER is refused" } }
    wait_for_condition 400 50 {[follows $port]} else { fail "$port does not become a replica" }
    return $was
}

rename tags_acceptable own_tags_acceptable
proc tags_acceptable {tags why} {
    uplevel 1 [list own_tags_acceptable [lsearch -all -inline -not $tags external:skip] $why]
}

proc run_external_server_test {code overrides} {
    set outer $::servers
    if {[llength $outer] > 1} return
    if {$outer eq {}} {
        foreach port $::pair {
            dict for {name value} [at $port config get *] {
                if {![info exists ::at_first($port,$name)]} { set ::at_first($port,$name) $value }
                if {$value ne $::at_first($port,$name)} { catch {at $port config set $name $::at_first($port,$name)} }
            }
        }
        make_replica [lindex $::pair 1]
        foreach words {flushall {function flush} {wait 1 1000}} { at [lindex $::pair 0] {*}$words }
    }
    set port [lindex $::pair [llength $outer]]
    set client [valkey $::host $port]
    $client select 9
    $client config resetstat
    lappend ::servers [dict create host $::host port $port client $client pid [status $client process_id] \
                           stdout [lindex [$client config get logfile] 1] config [dict create port $port]]
    if {[catch {
        dict for {name value} $overrides { $client config set $name $value }
        uplevel 2 $code
    } error]} {
        send_data_packet $::test_server_fd err "outside of a test: $error"
    }
    catch {exec kill -CONT [srv 0 pid]}
    set ::servers $outer
}

rename ::valkey::__dispatch__ ::valkey::own_dispatch
proc ::valkey::__dispatch__ {id method args} {
    if {[string tolower $method] ni {replicaof slaveof}} { return [own_dispatch $id $method {*}$args] }
    if {[lindex $args 1] ni $::pair} { fail "does not apply: $method $args" }
    if {[make_replica [lindex $::valkey::addr($id) 1]]} { # who steps down ends its connections
        ::close $::valkey::fd($id)
        set ::valkey::fd($id) {}
        own_dispatch $id select 9
    }
    return OK
}
