# Alerts on what `valkey-swim metrics` shows (docs/monitoring.md).
# critical: clients get errors now. warning: act before they do.
groups:
  - name: valkey-swim
    rules:
      - alert: ValkeyNoFailoverPossible
        expr: valkey_swim_failover_possible == 0 and ignoring (reason) valkey_swim_primary == 1
        for: 30s
        labels: {severity: warning}
        annotations:
          summary: "The next failure stops a shard: {{ $labels.reason }}"
          description: >-
            The shard of primary {{ $labels.node }} serves, and would not survive the loss of this primary
            ({{ $labels.reason }}). SWIM.STATUS at any node says what to do. Restart nothing else of this shard before the alert
            is over.

      - alert: ValkeyShardWithoutPrimary
        expr: max by (shard) (valkey_swim_shard_slots) > 0 unless on (shard) max by (shard) (valkey_swim_primary) == 1
        for: 10s
        labels: {severity: critical}
        annotations:
          summary: "Nobody serves the {{ $value }} slots of a shard"
          description: >-
            No node of shard {{ $labels.shard }} says that it is primary and may serve. SWIM.STATUS at any node says which servers
            have to be started, and what helps if they are lost for good.

      - alert: ValkeyWritesRefused
        expr: valkey_swim_writes_refused == 1
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.node }} refuses every write: {{ $labels.reason }}"
          description: >-
            OOM: it has used up its maxmemory and may evict nothing. MISCONF: it could not save its data to its disk.
            NOREPLICAS: too few replicas are in sync. SWIM.STATUS at any node has the command that helps.

      - alert: ValkeyNodeHalfReached
        expr: max by (protocol) (valkey_swim_unreached_nodes) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} nodes are not reached by {{ $labels.protocol }}"
          description: >-
            The other protocol reaches them, so a firewall or a container's port mapping lets only one through. SWIM.STATUS at any
            node names them, and the ports to open.

      - alert: ValkeySlotsUnassigned
        expr: valkey_swim_unassigned_slots > 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} slots belong to no shard"
          description: >-
            Clients get CLUSTERDOWN for the keys in them, by default for all keys. SWIM.STATUS at any node has the command that
            gives them to who has their keys.

      - alert: ValkeyReplicaNotInSync
        expr: valkey_swim_replica_in_sync == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Replica {{ $labels.node }} is not in sync"
          description: >-
            It does not get its primary's writes. A first sync of much data may take longer than this alert waits. SWIM.STATUS at any
            node says what to do if it begins again and again; else the replica's log says what is wrong.

      - alert: ValkeyStandbyLags
        expr: valkey_swim_follow_lag_seconds > 10
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The copy on {{ $labels.node }} is {{ $value }} s old"
          description: >-
            It follows another cluster, whose newer writes a forced promotion would lose. SWIM.FOLLOW at any server of the standby
            says what is wrong.

      - alert: ValkeyRegionWithoutCopy
        expr: valkey_swim_region_copy_age_seconds == +Inf
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Region {{ $labels.region }} has no current copy of a shard"
          description: >-
            Shard {{ $labels.shard }} has no replica there, or its replicas there are down, cut off or still syncing. The region may
            be unable to take over if the shard's home is lost. SWIM.REGION at a server in that region shows what it has.

      - alert: ValkeyRegionCopyOld
        expr: valkey_swim_region_copy_age_seconds > 10 < +Inf
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The copy of a shard in region {{ $labels.region }} is {{ $value }} s old"
          description: >-
            A promotion of that region would lose the newer writes of shard {{ $labels.shard }}. Check the link between the regions,
            and whether the shard has a primary. SWIM.REGION shows how far each copy is behind.

      - alert: ValkeyLeaseLapses
        expr: increase(valkey_swim_lease_lapses_total[10m]) > 2.5 or increase(valkey_swim_fences_total[10m]) > 0.5
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.node }} keeps losing its lease"
          description: >-
            While it has none it serves nobody, and clients whose command ran meanwhile are disconnected. Its log says which:
            "did not run" is a machine that is overloaded, swaps or was suspended; otherwise the other voters of its shard
            answer too late: look at the network. If it stays so, raise swim.lease-ttl-ms on all nodes.

      - alert: ValkeyNodeDown
        expr: valkey_swim_up == 0
        for: 30s
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.node }} does not answer"
          description: >-
            Start it. If it runs, `valkey-swim metrics` has printed why it gets no answer (password, TLS, network). If the node is gone
            for good: CLUSTER FORGET it at any other node.

      - alert: ValkeyNodeWithoutLease
        expr: valkey_swim_lease_left_seconds == 0
        for: 30s
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.node }} answers, but takes no part"
          description: >-
            It has no lease: a primary serves nobody then, a replica cannot take over. Its log says what keeps it out. If it says
            nothing, SWIM.STATUS at any node names the servers of its shard that have to be started.

      - alert: ValkeyMetricsMissing
        expr: absent(valkey_swim_up)
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "There are no metrics of the cluster"
          description: >-
            None of the other alerts can fire. Start `valkey-swim metrics`, and look at Status, Targets in Prometheus.
