# Alerts for the metrics of `valkey-swim metrics` (docs/monitoring.md).
# A critical alert means that clients are already getting errors. A warning means that you should act before they do.
groups:
  - name: valkey-swim
    rules:
      - alert: ValkeyNoFailoverPossible
        expr: valkey_swim_failover_possible == 0 and ignoring (reason) valkey_swim_primary == 1
        for: 30s
        labels: {severity: warning}
        annotations:
          summary: "A shard would not survive the loss of its primary: {{ $labels.reason }}"
          description: >-
            The shard of {{ $labels.node }} is serving, but no replica could take over from that primary. Run SWIM.STATUS on any
            server to see what to do. Do not restart any other server of this shard until the alert has ended.

      - alert: ValkeyShardWithoutPrimary
        expr: max by (shard) (valkey_swim_shard_slots) > 0 unless on (shard) max by (shard) (valkey_swim_primary) == 1
        for: 10s
        labels: {severity: critical}
        annotations:
          summary: "The {{ $value }} slots of a shard are not served"
          description: >-
            Shard {{ $labels.shard }} has no primary that is serving. Run SWIM.STATUS on any server to see which servers you have to
            start, and what to do if they are permanently lost.

      - alert: ValkeyWritesRefused
        expr: valkey_swim_writes_refused == 1
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.node }} refuses every write: {{ $labels.reason }}"
          description: >-
            OOM means that the primary has reached its maxmemory and cannot evict keys. MISCONF means that it could not save its
            data. NOREPLICAS means that too few replicas are in sync. MAXCLIENTS means that it accepts no new clients. Run
            SWIM.STATUS on any server to see what to do.

      - alert: ValkeyNodeHalfReached
        expr: max by (protocol) (valkey_swim_unreached_nodes) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} servers cannot be reached by {{ $labels.protocol }}"
          description: >-
            The cluster bus needs both UDP and TCP, but a firewall or a container's port mapping lets only one of them through. Run
            SWIM.STATUS on any server to see which servers are affected and which ports to open.

      - alert: ValkeySlotsUnassigned
        expr: valkey_swim_unassigned_slots > 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} slots belong to no shard"
          description: >-
            Clients get CLUSTERDOWN for the keys in these slots, and by default for all other keys too. Run SWIM.STATUS on any
            server to get the command that assigns the slots to the server that has their keys.

      - alert: ValkeyReplicaNotInSync
        expr: valkey_swim_replica_in_sync == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Replica {{ $labels.node }} is not in sync"
          description: >-
            The replica is not receiving its primary's writes. The first sync of a large data set can also cause this alert. If the
            sync keeps restarting, run SWIM.STATUS on any server to see what to do. Otherwise look for the cause in the replica's
            log.

      - alert: ValkeyStandbyLags
        expr: valkey_swim_follow_lag_seconds > 10
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The copy on {{ $labels.node }} is {{ $value }} s old"
          description: >-
            This server follows another cluster, and a forced promotion would lose the newer writes of that cluster. Run SWIM.FOLLOW
            on any server of the standby to see what is wrong.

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
            A primary without a lease does not serve, and it disconnects clients whose commands were running when the lease expired.
            If the server's log says "did not run", its machine is overloaded, is swapping or was suspended. Otherwise the other
            voters of its shard answer too late, so check the network. If you cannot remove the cause, raise swim.lease-ttl-ms on
            all servers.

      - alert: ValkeyNodeDown
        expr: valkey_swim_up == 0
        for: 30s
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.node }} does not answer"
          description: >-
            Start the server. If it is running, the output of `valkey-swim metrics` says why it gets no answer, for example because
            of the password, TLS or the network. If the server is permanently lost, run CLUSTER FORGET with its id on any other
            server.

      - alert: ValkeyNodeWithoutLease
        expr: valkey_swim_lease_left_seconds == 0
        for: 30s
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.node }} answers, but has no lease"
          description: >-
            Without a lease, a primary does not serve and a replica cannot take over. Look for the cause in the server's log. If the
            log shows none, run SWIM.STATUS on any server to see which servers of its shard you have to start.

      - alert: ValkeyMetricsMissing
        expr: absent(valkey_swim_up)
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The cluster's metrics are missing"
          description: >-
            None of the other alerts can fire. Start `valkey-swim metrics`, and check that Prometheus lists it on its Targets page.
