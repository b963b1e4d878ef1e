# promtool test rules alerts-test.yml
# In each test the instances named `bad...` must fire, and no other may.
rule_files: [alerts.yml]
evaluation_interval: 30s

tests:
  - name: CoronetDown
    interval: 30s
    input_series:
      - {series: 'up{instance="bad", job="coronet"}', values: 0x40}
      - {series: 'up{instance="good", job="coronet"}', values: 1x40}
      - {series: 'up{instance="restarting", job="coronet"}', values: 1x39 0}
    promql_expr_test:
      - expr: count without (alertname, alertstate, severity) (ALERTS{alertname="CoronetDown", alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{instance="bad", job="coronet"}', value: 1}

  - name: CoronetSlotsUncovered
    interval: 30s
    input_series:
      - {series: 'coronet_cluster_slots_uncovered{instance="bad", cluster="a"}', values: 5461x40}
      - {series: 'coronet_cluster_slots_uncovered{instance="bad-too", cluster="a"}', values: 5461x40}
      - {series: 'coronet_cluster_slots_uncovered{instance="failing-over", cluster="b"}', values: 0x39 5461}
    promql_expr_test:
      - expr: count without (alertname, alertstate, severity) (ALERTS{alertname="CoronetSlotsUncovered", alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{cluster="a"}', value: 1}

  - name: CoronetRefusingRequests
    interval: 30s
    input_series:
      - {series: 'coronet_health_condition{instance="a", condition="save_failed"}', values: 2x40}
      - {series: 'coronet_health_condition{instance="b", condition="disk_low"}', values: 1x40}
      - {series: 'coronet_health_condition{instance="c", condition="data_not_loaded"}', values: 2x40}
    promql_expr_test:
      - expr: count without (alertname, alertstate, severity) (ALERTS{alertname="CoronetRefusingRequests", alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{instance="a", condition="save_failed"}', value: 1}

  - name: CoronetAtRisk
    interval: 30s
    input_series:
      - {series: 'coronet_health_condition{instance="a", condition="save_failed"}', values: 2x40}
      - {series: 'coronet_health_condition{instance="b", condition="disk_low"}', values: 1x40}
    promql_expr_test:
      - expr: count without (alertname, alertstate, severity) (ALERTS{alertname="CoronetAtRisk", alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{instance="b", condition="disk_low"}', value: 1}

  - name: CoronetSettingsDiffer
    interval: 30s
    input_series:
      - {series: 'coronet_cluster_up{instance="a", cluster="bad"}', values: 1x40}
      - {series: 'coronet_cluster_up{instance="b", cluster="bad"}', values: 1x40}
      - {series: 'coronet_cluster_up{instance="c", cluster="good"}', values: 1x40}
      - {series: 'coronet_cluster_up{instance="d", cluster="good"}', values: 1x40}
      - {series: 'coronet_shared_settings_digest{instance="a", cluster="bad"}', values: 1x40}
      - {series: 'coronet_shared_settings_digest{instance="b", cluster="bad"}', values: 2x40}
      - {series: 'coronet_shared_settings_digest{instance="c", cluster="good"}', values: 1x40}
      - {series: 'coronet_shared_settings_digest{instance="d", cluster="good"}', values: 1x40}
      - {series: 'coronet_shared_settings_digest{instance="e", cluster="good"}', values: 3x40}
    promql_expr_test:
      - expr: count without (alertname, alertstate, severity) (ALERTS{alertname="CoronetSettingsDiffer", alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{cluster="bad"}', value: 1}

  - name: CoronetVersionsDiffer
    interval: 2m
    input_series:
      - {series: 'coronet_cluster_up{instance="a", cluster="bad"}', values: 1x40}
      - {series: 'coronet_cluster_up{instance="b", cluster="bad"}', values: 1x40}
      - {series: 'coronet_cluster_up{instance="c", cluster="good"}', values: 1x40}
      - {series: 'coronet_cluster_up{instance="d", cluster="good"}', values: 1x40}
      - {series: 'coronet_version_info{instance="a", cluster="bad", version="1"}', values: 1x40}
      - {series: 'coronet_version_info{instance="b", cluster="bad", version="2"}', values: 1x40}
      - {series: 'coronet_version_info{instance="c", cluster="good", version="1"}', values: 1x40}
      - {series: 'coronet_version_info{instance="d", cluster="good", version="1"}', values: 1x40}
      - {series: 'coronet_version_info{instance="e", cluster="good", version="3"}', values: 1x40}
    promql_expr_test:
      - expr: count without (alertname, alertstate, severity) (ALERTS{alertname="CoronetVersionsDiffer", alertstate="firing"})
        eval_time: 70m
        exp_samples:
          - {labels: '{cluster="bad"}', value: 1}

  - name: CoronetSaveFailed
    interval: 30s
    input_series:
      - {series: 'coronet_rdb_last_save_ok{instance="bad-rdb"}', values: 0x40}
      - {series: 'coronet_aof_last_write_ok{instance="bad-rdb"}', values: 1x40}
      - {series: 'coronet_aof_last_rewrite_ok{instance="bad-rdb"}', values: 1x40}
      - {series: 'coronet_rdb_last_save_ok{instance="bad-aof"}', values: 1x40}
      - {series: 'coronet_aof_last_write_ok{instance="bad-aof"}', values: 0x40}
      - {series: 'coronet_aof_last_rewrite_ok{instance="bad-aof"}', values: 1x40}
      - {series: 'coronet_rdb_last_save_ok{instance="bad-rewrite"}', values: 1x40}
      - {series: 'coronet_aof_last_write_ok{instance="bad-rewrite"}', values: 1x40}
      - {series: 'coronet_aof_last_rewrite_ok{instance="bad-rewrite"}', values: 0x40}
      - {series: 'coronet_rdb_last_save_ok{instance="good"}', values: 1x40}
      - {series: 'coronet_aof_last_write_ok{instance="good"}', values: 1x40}
      - {series: 'coronet_aof_last_rewrite_ok{instance="good"}', values: 1x40}
    promql_expr_test:
      - expr: count without (alertname, alertstate, severity) (ALERTS{alertname="CoronetSaveFailed", alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{instance="bad-rdb"}', value: 1}
          - {labels: '{instance="bad-aof"}', value: 1}
          - {labels: '{instance="bad-rewrite"}', value: 1}

  - name: CoronetPrimaryWithoutReplica
    interval: 30s
    input_series:
      - {series: 'coronet_primary{instance="bad"}', values: 1x40}
      - {series: 'coronet_cluster_slots_owned{instance="bad"}', values: 100x40}
      - {series: 'coronet_primary{instance="bad-syncing"}', values: 1x40}
      - {series: 'coronet_cluster_slots_owned{instance="bad-syncing"}', values: 100x40}
      - {series: 'coronet_replica_online{instance="bad-syncing", replica="r"}', values: 0x40}
      - {series: 'coronet_primary{instance="bad-standalone"}', values: 1x40}
      - {series: 'coronet_replicas{instance="bad-standalone"}', values: 1x5 0x35}
      - {series: 'coronet_primary{instance="bad-promoted"}', values: 0x5 1x35}
      - {series: 'coronet_primary{instance="good"}', values: 1x40}
      - {series: 'coronet_cluster_slots_owned{instance="good"}', values: 100x40}
      - {series: 'coronet_replica_online{instance="good", replica="r"}', values: 1x40}
      - {series: 'coronet_primary{instance="drained"}', values: 1x40}
      - {series: 'coronet_cluster_slots_owned{instance="drained"}', values: 0x40}
      - {series: 'coronet_replicas{instance="drained"}', values: 1x5 0x35}
      - {series: 'coronet_primary{instance="always-alone"}', values: 1x40}
      - {series: 'coronet_replicas{instance="always-alone"}', values: 0x40}
      - {series: 'coronet_primary{instance="replica"}', values: 0x40}
      - {series: 'coronet_cluster_slots_owned{instance="replica"}', values: 0x40}
    promql_expr_test:
      - expr: count without (alertname, alertstate, severity) (ALERTS{alertname="CoronetPrimaryWithoutReplica", alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{instance="bad"}', value: 1}
          - {labels: '{instance="bad-syncing"}', value: 1}
          - {labels: '{instance="bad-standalone"}', value: 1}
          - {labels: '{instance="bad-promoted"}', value: 1}

  - name: CoronetReplicationLag
    interval: 30s
    input_series:
      - {series: 'coronet_replica_lag_seconds{instance="bad", replica="r"}', values: 0.11x40}
      - {series: 'coronet_replica_online{instance="bad", replica="r"}', values: 1x40}
      - {series: 'coronet_replica_lag_seconds{instance="good", replica="r"}', values: 0.09x40}
      - {series: 'coronet_replica_online{instance="good", replica="r"}', values: 1x40}
      - {series: 'coronet_replica_lag_seconds{instance="syncing", replica="r"}', values: 5x40}
      - {series: 'coronet_replica_online{instance="syncing", replica="r"}', values: 0x40}
    promql_expr_test:
      - expr: count without (alertname, alertstate, severity) (ALERTS{alertname="CoronetReplicationLag", alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{instance="bad", replica="r"}', value: 1}

  - name: CoronetHitRateLow
    interval: 30s
    input_series:
      - {series: 'coronet_keyspace_hits_total{instance="bad"}', values: 0+2670x40}
      - {series: 'coronet_keyspace_misses_total{instance="bad"}', values: 0+330x40}
      - {series: 'coronet_keyspace_hits_total{instance="good"}', values: 0+2730x40}
      - {series: 'coronet_keyspace_misses_total{instance="good"}', values: 0+270x40}
      - {series: 'coronet_keyspace_hits_total{instance="idle"}', values: 0+30x40}
      - {series: 'coronet_keyspace_misses_total{instance="idle"}', values: 0+30x40}
    promql_expr_test:
      - expr: count without (alertname, alertstate, severity) (ALERTS{alertname="CoronetHitRateLow", alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{instance="bad"}', value: 1}

  - name: CoronetEvictionStorm
    interval: 30s
    input_series:
      - {series: 'coronet_evicted_keys_total{instance="bad"}', values: 0+60000x40}
      - {series: 'coronet_keys{instance="bad"}', values: 1000000x40}
      - {series: 'coronet_evicted_keys_total{instance="steady"}', values: 0+30000x40}
      - {series: 'coronet_keys{instance="steady"}', values: 1000000x40}
      - {series: 'coronet_evicted_keys_total{instance="tiny"}', values: 0+1500x40}
      - {series: 'coronet_keys{instance="tiny"}', values: 100x40}
    promql_expr_test:
      - expr: count without (alertname, alertstate, severity) (ALERTS{alertname="CoronetEvictionStorm", alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{instance="bad"}', value: 1}

  - name: CoronetMemoryHigh
    interval: 30s
    input_series:
      - {series: 'coronet_memory_used_bytes{instance="bad"}', values: 96x40}
      - {series: 'coronet_memory_max_bytes{instance="bad"}', values: 100x40}
      - {series: 'coronet_memory_policy_info{instance="bad", policy="noeviction"}', values: 1x40}
      - {series: 'coronet_memory_used_bytes{instance="good"}', values: 94x40}
      - {series: 'coronet_memory_max_bytes{instance="good"}', values: 100x40}
      - {series: 'coronet_memory_policy_info{instance="good", policy="noeviction"}', values: 1x40}
      - {series: 'coronet_memory_used_bytes{instance="unlimited"}', values: 96x40}
      - {series: 'coronet_memory_max_bytes{instance="unlimited"}', values: 0x40}
      - {series: 'coronet_memory_policy_info{instance="unlimited", policy="noeviction"}', values: 1x40}
    promql_expr_test:
      - expr: count without (alertname, alertstate, severity) (ALERTS{alertname="CoronetMemoryHigh", alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{instance="bad", policy="noeviction"}', value: 1}

  - name: CoronetLatencyHigh
    interval: 30s
    input_series:
      - {series: 'coronet_commands_total{instance="bad"}', values: 0+30000x40}
      # Its commands run fast, and its clients wait nevertheless.
      - {series: 'coronet_command_duration_seconds_bucket{instance="bad", command="get", le="0.001"}', values: 0+30000x40}
      - {series: 'coronet_command_duration_seconds_bucket{instance="bad", command="get", le="+Inf"}', values: 0+30000x40}
      - {series: 'coronet_request_duration_seconds_bucket{instance="bad", le="0.001"}', values: 0+29400x40}
      - {series: 'coronet_request_duration_seconds_bucket{instance="bad", le="0.0025"}', values: 0+30000x40}
      - {series: 'coronet_request_duration_seconds_bucket{instance="bad", le="+Inf"}', values: 0+30000x40}
      - {series: 'coronet_commands_total{instance="good"}', values: 0+30000x40}
      - {series: 'coronet_request_duration_seconds_bucket{instance="good", le="0.001"}', values: 0+29850x40}
      - {series: 'coronet_request_duration_seconds_bucket{instance="good", le="0.0025"}', values: 0+30000x40}
      - {series: 'coronet_request_duration_seconds_bucket{instance="good", le="+Inf"}', values: 0+30000x40}
      - {series: 'coronet_commands_total{instance="idle"}', values: 0+60x40}
      - {series: 'coronet_request_duration_seconds_bucket{instance="idle", le="0.001"}', values: 0+30x40}
      - {series: 'coronet_request_duration_seconds_bucket{instance="idle", le="0.0025"}', values: 0+60x40}
      - {series: 'coronet_request_duration_seconds_bucket{instance="idle", le="+Inf"}', values: 0+60x40}
    promql_expr_test:
      - expr: count without (alertname, alertstate, severity) (ALERTS{alertname="CoronetLatencyHigh", alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{instance="bad"}', value: 1}

  - name: CoronetProxyLatencyHigh
    interval: 30s
    input_series:
      - {series: 'coronet_proxy_request_duration_seconds_bucket{instance="bad", le="0.008"}', values: 0+9000x40}
      - {series: 'coronet_proxy_request_duration_seconds_bucket{instance="bad", le="0.016"}', values: 0+10000x40}
      - {series: 'coronet_proxy_request_duration_seconds_bucket{instance="bad", le="+Inf"}', values: 0+10000x40}
      - {series: 'coronet_proxy_request_duration_seconds_count{instance="bad"}', values: 0+10000x40}
      - {series: 'coronet_proxy_request_duration_seconds_bucket{instance="good", le="0.008"}', values: 0+9950x40}
      - {series: 'coronet_proxy_request_duration_seconds_bucket{instance="good", le="0.016"}', values: 0+10000x40}
      - {series: 'coronet_proxy_request_duration_seconds_bucket{instance="good", le="+Inf"}', values: 0+10000x40}
      - {series: 'coronet_proxy_request_duration_seconds_count{instance="good"}', values: 0+10000x40}
    promql_expr_test:
      - expr: count without (alertname, alertstate, severity) (ALERTS{alertname="CoronetProxyLatencyHigh", alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{instance="bad"}', value: 1}

  - name: CoronetProxyNodeFailing
    interval: 30s
    input_series:
      - {series: 'coronet_proxy_node_errors_total{node="bad", kind="unanswered"}', values: 0+5x40}
      - {series: 'coronet_proxy_node_errors_total{node="failover", kind="unanswered"}', values: 0x35 900x5}
      - {series: 'coronet_proxy_node_errors_total{node="misused", kind="reply"}', values: 0+5x40}
    promql_expr_test:
      - expr: count without (alertname, alertstate, severity) (ALERTS{alertname="CoronetProxyNodeFailing", alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{node="bad"}', value: 1}

  - name: CoronetHotKey
    interval: 30s
    input_series:
      - {series: 'coronet_hot_keys{instance="bad"}', values: 1x40}
      - {series: 'coronet_hot_keys{instance="brief"}', values: 0x37 1x3}
    promql_expr_test:
      - expr: count without (alertname, alertstate, severity) (ALERTS{alertname="CoronetHotKey", alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{instance="bad"}', value: 1}

  - name: CoronetPostgresLag
    interval: 30s
    input_series:
      - {series: 'coronet_postgres_lag_seconds{instance="a", slot="bad"}', values: 0+30x40}
      - {series: 'coronet_postgres_lag_seconds{instance="b", slot="good"}', values: 1x40}
      - {series: 'coronet_postgres_lag_seconds{instance="waiting", slot="good"}', values: 0+30x40}
    promql_expr_test:
      - expr: count without (alertname, alertstate, severity) (ALERTS{alertname="CoronetPostgresLag", alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{slot="bad"}', value: 1}

  - name: CoronetPostgresSlotGrowing
    interval: 30s
    input_series:
      - {series: 'coronet_postgres_slot_retained_bytes{slot="bad"}', values: 6000000000x40}
      - {series: 'coronet_postgres_slot_retained_bytes{slot="good"}', values: 50000000x40}
    promql_expr_test:
      - expr: count without (alertname, alertstate, severity) (ALERTS{alertname="CoronetPostgresSlotGrowing", alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{slot="bad"}', value: 1}
