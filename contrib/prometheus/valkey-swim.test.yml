# promtool test rules valkey-swim.test.yml: what fires when, and that nothing else does.
rule_files: [valkey-swim.rules.yml]
evaluation_interval: 15s
tests:
  - name: a replica dies, two minutes later its primary; a second shard and an arbiter without slots are well
    interval: 15s
    input_series:
      - {series: 'valkey_swim_up{shard="a",node="a1"}', values: '1x12 0x12'}
      - {series: 'valkey_swim_up{shard="a",node="a2"}', values: '1x4 0x20'}
      - {series: 'valkey_swim_primary{shard="a",node="a1"}', values: '1x12 stale'}
      - {series: 'valkey_swim_primary{shard="a",node="a2"}', values: '0x4 stale'}
      - {series: 'valkey_swim_failover_possible{shard="a",node="a1"}', values: '1x4 stale'}
      - {series: 'valkey_swim_failover_possible{shard="a",node="a1",reason="no replica is alive"}', values: '_x5 0x7 stale'}
      - {series: 'valkey_swim_shard_slots{shard="a"}', values: '8192x24'}
      - {series: 'valkey_swim_primary{shard="b",node="b1"}', values: '1x24'}
      - {series: 'valkey_swim_primary{shard="b",node="b2"}', values: '0x24'}
      - {series: 'valkey_swim_failover_possible{shard="b",node="b1"}', values: '1x24'}
      - {series: 'valkey_swim_shard_slots{shard="b"}', values: '8192x24'}
      - {series: 'valkey_swim_shard_slots{shard="arbiter"}', values: '0x24'}
      - {series: 'valkey_swim_unassigned_slots', values: '0x24'}
    promql_expr_test:
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 1m30s, exp_samples: []}
      - expr: count by (alertname, node, reason) (ALERTS{alertstate="firing"})
        eval_time: 3m
        exp_samples:
          - {labels: '{alertname="ValkeyNodeDown", node="a2"}', value: 1}
          - {labels: '{alertname="ValkeyNoFailoverPossible", node="a1", reason="no replica is alive"}', value: 1}
      - expr: count by (alertname, shard) (ALERTS{alertstate="firing"})
        eval_time: 4m
        exp_samples:
          - {labels: '{alertname="ValkeyNodeDown", shard="a"}', value: 2}
          - {labels: '{alertname="ValkeyShardWithoutPrimary", shard="a"}', value: 1}

  - name: each of the others for itself
    interval: 15s
    input_series:
      - {series: 'valkey_swim_up{node="n"}', values: '1x40'}
      - {series: 'valkey_swim_unassigned_slots', values: '0x4 1x4 0x31'}
      - {series: 'valkey_swim_replica_in_sync{node="n"}', values: '1x12 0x8 1x19'}
      - {series: 'valkey_swim_lease_left_seconds{node="n"}', values: '0.7x23 0x5 0.9x10'}
      - {series: 'valkey_swim_lease_lapses_total{node="n"}', values: '1x31 2 3 4x6'}
      - {series: 'valkey_swim_lease_lapses_total{node="failed over once"}', values: '0x31 1x8'}
      - {series: 'valkey_swim_fences_total{node="fenced"}', values: '0x31 1x8'}
      - {series: 'valkey_swim_writes_refused{node="full",reason="OOM"}', values: '_x42 1x6 stale'}
      - {series: 'valkey_swim_unreached_nodes{node="n",protocol="udp"}', values: '0x50 1x8'}
    promql_expr_test:
      - {expr: 'count(ALERTS)', eval_time: 1m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 2m
        exp_samples: [{labels: '{alertname="ValkeySlotsUnassigned"}', value: 1}]
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples: [{labels: '{alertname="ValkeyReplicaNotInSync"}', value: 1}]
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 7m
        exp_samples: [{labels: '{alertname="ValkeyNodeWithoutLease"}', value: 1}]
      - expr: count by (alertname, node) (ALERTS{alertstate="firing"})
        eval_time: 9m30s
        exp_samples:
          - {labels: '{alertname="ValkeyLeaseLapses", node="n"}', value: 1}
          - {labels: '{alertname="ValkeyLeaseLapses", node="fenced"}', value: 1}
      - expr: count by (alertname, node, reason) (ALERTS{alertstate="firing", severity="critical"})
        eval_time: 11m30s
        exp_samples: [{labels: '{alertname="ValkeyWritesRefused", node="full", reason="OOM"}', value: 1}]
      - expr: count by (alertname, protocol) (ALERTS{alertstate="firing", alertname="ValkeyNodeHalfReached"})
        eval_time: 14m
        exp_samples: [{labels: '{alertname="ValkeyNodeHalfReached", protocol="udp"}', value: 1}]

  - name: a standby loses touch with its source
    interval: 15s
    input_series:
      - {series: 'valkey_swim_up{node="n"}', values: '1x20'}
      - {series: 'valkey_swim_follow_lag_seconds{node="n"}', values: '0.1x4 15+15x15'}
    promql_expr_test:
      - {expr: 'count(ALERTS)', eval_time: 1m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 3m
        exp_samples: [{labels: '{alertname="ValkeyStandbyLags"}', value: 1}]

  - name: a remote copy falls behind, is lost and returns, while another one only has a short full sync
    interval: 15s
    input_series:
      - {series: 'valkey_swim_up{node="n"}', values: '1x28'}
      - series: 'valkey_swim_region_copy_age_seconds{shard="a",region="west"}'
        values: '0.1x4 15+15x7 Inf Inf Inf Inf Inf Inf Inf Inf 0.1x7'
      - {series: 'valkey_swim_region_copy_age_seconds{shard="b",region="east"}', values: '0.1x10 Inf Inf 0.1x15'}
    promql_expr_test:
      - {expr: 'count(ALERTS)', eval_time: 1m, exp_samples: []}
      - expr: count by (alertname, shard, region) (ALERTS{alertstate="firing"})
        eval_time: 3m
        exp_samples: [{labels: '{alertname="ValkeyRegionCopyOld", shard="a", region="west"}', value: 1}]
      - expr: count by (alertname, shard, region) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples: [{labels: '{alertname="ValkeyRegionWithoutCopy", shard="a", region="west"}', value: 1}]
      - {expr: 'count(ALERTS)', eval_time: 6m, exp_samples: []}

  - name: the exporter has gone
    interval: 15s
    input_series: [{series: 'valkey_swim_up{node="n"}', values: '1x4 stale'}]
    promql_expr_test:
      - {expr: 'count(ALERTS)', eval_time: 1m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 3m
        exp_samples: [{labels: '{alertname="ValkeyMetricsMissing"}', value: 1}]
