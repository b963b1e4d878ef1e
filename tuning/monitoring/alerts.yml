# Prometheus alert rules for Coronet. After a change: promtool test rules alerts-test.yml
groups:
  - name: coronet
    rules:
      - alert: CoronetDown
        expr: up{job="coronet"} == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} does not answer scrapes"
          runbook: |
            Run `coronet cluster status NODE` against another node: has a replica taken over?
            If the process is gone, read the end of its log and start it again.
            If /healthz answers but /metrics gives 503, one core is blocked; look at SLOWLOG GET afterwards.
            NODE is the HOST:PORT of a member, followed by your TLS and login options.

      - alert: CoronetSlotsUncovered
        expr: max by (cluster) (coronet_cluster_slots_uncovered) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} hash slots have no reachable primary"
          runbook: |
            Requests for these slots fail. `coronet cluster status NODE` names the node.
            Restart it. Only if it is gone for good, run CLUSTER FAILOVER FORCE on its replica: the shard then keeps only what that replica has.
            If only some nodes report this, they are cut off from the others: check the cluster bus port.
            NODE is the HOST:PORT of a member, followed by your TLS and login options.

      # These two cover every condition of INFO health. Loading is left out, since a large node takes minutes at each start.
      - alert: CoronetRefusingRequests
        expr: coronet_health_condition{condition!="data_not_loaded"} == 2
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} refuses requests: {{ $labels.condition }}"
          runbook: |
            INFO health on the node, its status page and `coronet cluster check NODE` give the cause and the remedy.
            NODE is the HOST:PORT of a member, followed by your TLS and login options.

      - alert: CoronetAtRisk
        expr: coronet_health_condition == 1 or coronet_health_condition{condition="data_not_loaded"}
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is not ready for a failover or restart: {{ $labels.condition }}"
          runbook: |
            INFO health on the node, its status page and `coronet cluster check NODE` give the cause and the remedy.
            NODE is the HOST:PORT of a member, followed by your TLS and login options.

      - alert: CoronetSettingsDiffer
        expr: count by (cluster) (count_values by (cluster) ("digest", coronet_shared_settings_digest and coronet_cluster_up)) > 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The members of the cluster differ in settings"
          runbook: |
            A failover would change how the cluster behaves. `coronet cluster check NODE` names the settings and the nodes.
            Set them alike with `coronet cluster config set NODE NAME VALUE`.
            NODE is the HOST:PORT of a member, followed by your TLS and login options.

      - alert: CoronetVersionsDiffer
        expr: count by (cluster) (count by (cluster, version) (coronet_version_info and ignoring (version) coronet_cluster_up)) > 1
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "The members of the cluster run {{ $value }} versions"
          runbook: |
            Finish the upgrade with `coronet cluster restart NODE --command COMMAND`. `coronet cluster check NODE` names the nodes.
            NODE is the HOST:PORT of a member, followed by your TLS and login options.

      - alert: CoronetSaveFailed
        expr: coronet_rdb_last_save_ok * coronet_aof_last_write_ok * coronet_aof_last_rewrite_ok == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot write its snapshot or AOF"
          runbook: |
            The node may be refusing writes, and a restart would lose recent data.
            Its log names the file and the error. Check the free space and the permissions of `dir`.
            Writes to the AOF then resume by themselves. Repeat a failed BGSAVE or BGREWRITEAOF, and check INFO persistence.

      # A standalone node counts only if it has had a replica within a day.
      - alert: CoronetPrimaryWithoutReplica
        expr: |
          coronet_primary == 1
          and (coronet_cluster_slots_owned > 0
            or max_over_time(coronet_replicas[1d]) > 0 unless coronet_cluster_slots_owned
            or min_over_time(coronet_primary[1d]) == 0 unless coronet_cluster_slots_owned)
          unless on (instance) coronet_replica_online == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Primary {{ $labels.instance }} has no replica in sync"
          runbook: |
            Nothing can take over if this node fails. After a failover, restart the old primary: it returns as a replica.
            On a replica that is running, INFO replication gives the cause in master_link_last_error.
            For a lost host, use `coronet cluster replace DEAD NEW --via NODE`.
            NODE is the HOST:PORT of a member, followed by your TLS and login options.

      - alert: CoronetReplicationLag
        expr: coronet_replica_lag_seconds > 0.1 and coronet_replica_online == 1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "Replica {{ $labels.replica }} is {{ $value | humanizeDuration }} behind"
          runbook: |
            A failover now would lose the writes of that time.
            Compare the replica's core load with its primary's in `coronet top NODE`, and check the network between them.
            Move reads off the replica, or spread the writes over more primaries.
            NODE is the HOST:PORT of a member, followed by your TLS and login options.

      # The floors on traffic, here and below, keep idle nodes quiet.
      - alert: CoronetHitRateLow
        expr: |
          rate(coronet_keyspace_hits_total[5m])
            / (rate(coronet_keyspace_hits_total[5m]) + rate(coronet_keyspace_misses_total[5m]) > 10) < 0.9
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The hit rate of {{ $labels.instance }} is {{ $value | humanizePercentage }}"
          runbook: |
            Misses reach your database. If evictions are high too, raise maxmemory or add a primary.
            If expiries are high, lengthen the TTLs. After a restart or a flush, the rate recovers by itself.
            Otherwise look for a release that changed key names.

      - alert: CoronetEvictionStorm
        expr: rate(coronet_evicted_keys_total[1m]) > 100 and rate(coronet_evicted_keys_total[1m]) * 60 > 0.1 * coronet_keys
        for: 3m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} evicts more than a tenth of its keys every minute"
          runbook: |
            The working set does not fit. Look for a bulk load, or for large values with `redis-cli --bigkeys` and your TLS and login options.
            Raise maxmemory or add a primary. allkeys-lfu resists scans better than allkeys-lru.

      - alert: CoronetMemoryHigh
        expr: |
          coronet_memory_used_bytes / (coronet_memory_max_bytes > 0)
            * on (instance) group_left (policy) coronet_memory_policy_info > 0.95
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of maxmemory"
          runbook: |
            With noeviction, or a volatile policy and no expiring keys, writes fail at 100 %.
            Raise maxmemory, add a primary, or give keys a TTL.
            A cache with an allkeys policy is meant to be full: silence policy=~"allkeys.*" and rely on CoronetEvictionStorm.

      - alert: CoronetLatencyHigh
        expr: |
          histogram_quantile(0.99, rate(coronet_request_duration_seconds_bucket[5m])) > 0.001
          and rate(coronet_commands_total[5m]) > 100
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The p99 request latency of {{ $labels.instance }} is {{ $value | humanizeDuration }}"
          runbook: |
            One slow command or script delays all clients of its core: see the dashboard's panel "p99 by command" and SLOWLOG GET.
            Replace KEYS and reads of whole large values by SCAN and ranges.
            If no command is slow, see the panel "Core load", set slow-turn-usecs, and run `coronet doctor` for swapping or a CPU quota.
            With appendfsync always or sync-replicas, writes also wait for the disk or the replicas: raise the limit to what those take.

      - alert: CoronetProxyLatencyHigh
        expr: |
          histogram_quantile(0.99, rate(coronet_proxy_request_duration_seconds_bucket[5m])) > 0.008
          and rate(coronet_proxy_request_duration_seconds_count[5m]) > 100
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The p99 request latency through the proxy {{ $labels.instance }} is {{ $value | humanizeDuration }}"
          runbook: |
            SLOWLOG GET on the proxy shows the requests. The dashboard's panel "p99 by node, as proxies see it" shows whether one node is slow.
            If all nodes are slow from one proxy, check that host's network and CPU, and give the proxy more threads with --cpus.

      - alert: CoronetProxyNodeFailing
        expr: sum without (kind) (rate(coronet_proxy_node_errors_total{kind="unanswered"}[2m])) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.node }} leaves requests of the proxy {{ $labels.instance }} unanswered"
          runbook: |
            The proxy's log gives the reason. Run `coronet cluster status NODE`: if the node is up, check the network and TLS between the two.
            NODE is the HOST:PORT of a member, followed by your TLS and login options.

      - alert: CoronetHotKey
        expr: coronet_hot_keys > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has a hot key"
          runbook: |
            HOTKEYS or `coronet top NODE` names it. More primaries will not help, because one node owns the key.
            GET of a string is spread over that node's cores by read copies, but not on core ports: see
            hot_key_copy_reads in INFO coronet. If the node is still busy, or other commands read the key, use
            `coronet proxy --hot-keys` (strings only), CLIENT TRACKING or replicas.
            If it is mostly written, split it into several keys.
            NODE is the HOST:PORT of a member, followed by your TLS and login options.

      # A follower that waits to take over reports a growing lag, so the smallest counts.
      - alert: CoronetPostgresLag
        expr: min by (cluster, slot) (coronet_postgres_lag_seconds) > 30
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Invalidations from the slot {{ $labels.slot }} are {{ $value | humanizeDuration }} late"
          runbook: |
            The cache serves rows that have changed. The log of `coronet follow-postgres` says what it waits for.
            Check the cache's primaries, PostgreSQL and its synchronous standbys. A very large transaction also delays later ones.

      - alert: CoronetPostgresSlotGrowing
        expr: max by (cluster, slot) (coronet_postgres_slot_retained_bytes) > 5e9
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The slot {{ $labels.slot }} keeps {{ $value | humanize1024 }}B of PostgreSQL's log"
          runbook: |
            The database's disk fills until the slot advances. Look for CoronetPostgresLag, or for a transaction that stays open.
            After a switchover, the follower's log names the standby on which to drop the old slot.
            In an emergency, stop the follower and run pg_drop_replication_slot. Its next start invalidates all that its rules cover.
