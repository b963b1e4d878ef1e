import Service

/// Which INFO fields are exported. To add a metric, add a line: its name without `coronet_`, the field, and its help.
/// Prometheus wants seconds and bytes, and `_total` at the end of a counter's name.
enum MetricList {
    static let node = [
        server, keyspace, keyGroups, memory, commands, caching, persistence, replication, cluster, cores,
    ]
    .flatMap { $0 }

    static let groupPrefix = "keygroup_"

    static let rows = [
        RowFamily(prefix: "core", label: "core", limit: 1024),
        RowFamily(prefix: "region_link", label: "region", limit: 16) { _, parts in
            parts["name"].map { String($0) }
        },
        RowFamily(prefix: HealthFinding.fieldPrefix, label: "condition", limit: 64) { name, _ in name },
        RowFamily(prefix: "slowturn_", label: "phase", limit: 32) { name, _ in name },
        RowFamily(prefix: groupPrefix, label: "group", limit: 1025) { name, _ in name },
        RowFamily(prefix: "curve_size_", label: "size_percent", limit: 16),
        RowFamily(prefix: "db", label: "db", limit: 64),
        RowFamily(prefix: "cmdstat_", label: "command", limit: 1024) { name, _ in name },
        // A script can make an error code of any text, a key's name included.
        RowFamily(prefix: "errorstat_", label: "code", limit: 128) { code, _ in
            (1...24).contains(code.utf8.count) && code.utf8.allSatisfy { $0 &- 65 < 26 } ? code : "other"
        },
        RowFamily(prefix: "slave", label: "replica", limit: 64) { _, parts in
            guard let ip = parts["ip"], let port = parts["port"] else { return nil }
            return Address.text(host: String(ip.unicodeScalars.prefix(255)), port: port)
        },
    ]

    private static let server: [Metric] = [
        .text("version_info", "coronet_version", label: "version", "The version of Coronet."),
        .gauge(
            "health_level", "health_level",
            "0: healthy; 1: a failover or restart would fail; 2: requests are refused."),
        .gauge("health_condition", "condition_*.level", "The level of each condition that holds."),
        .gauge(
            "shared_settings_digest", "shared_settings_digest", "Equal on nodes whose shared settings agree."),
        .gauge("uptime_seconds", "uptime_in_seconds", "Time since the start."),
        .counter("cpu_user_seconds_total", "used_cpu_user", "CPU time of the process in user mode."),
        .counter("cpu_system_seconds_total", "used_cpu_sys", "CPU time of the process in the kernel."),
        .gauge("clients", "connected_clients", "Open client connections."),
        .gauge("clients_max", "maxclients", "The maxclients limit."),
        .gauge("clients_blocked", "blocked_clients", "Clients that wait in a blocking command."),
        .counter("connections_total", "total_connections_received", "Connections accepted."),
        .counter("connections_rejected_total", "rejected_connections", "Connections refused."),
        .counter("tls_handshakes_total", "tls_handshakes_started", "TLS connections accepted or attempted."),
        .counter("tls_failures_total", "tls_failures", "Connections closed for a TLS error."),
        .gauge(
            "tls_certificate_expiry_timestamp_seconds", "tls_certificate_expiry_time",
            "When the node's certificate expires."),
        .counter("clients_evicted_total", "evicted_clients", "Clients closed for maxmemory-clients."),
        .gauge(
            "clients_awaiting_buffers", "buffer_waiters",
            "Clients whose large request or reply waits for room."),
        .counter(
            "buffer_waits_total", "buffer_waits", "Large requests and replies that have waited for room."),
        .counter(
            "clients_stalled_total", "closed_for_stalling",
            "Clients closed because they held that room and did nothing."),
        .gauge("overloaded_cores", "overloaded_cores", "Cores that accept connections slowly."),
        .counter("overloads_total", "overloads", "Times that a core has begun to accept connections slowly."),
        .counter("network_received_bytes_total", "total_net_input_bytes", "Bytes read from clients."),
        .counter("network_sent_bytes_total", "total_net_output_bytes", "Bytes sent to clients."),
        .counter("acl_denied_logins_total", "acl_access_denied_auth", "Failed logins."),
        .counter("acl_denied_commands_total", "acl_access_denied_cmd", "Requests denied for their command."),
        .counter("acl_denied_keys_total", "acl_access_denied_key", "Requests denied for a key."),
        .counter("acl_denied_channels_total", "acl_access_denied_channel", "Requests denied for a channel."),
        .gauge("pubsub_channels", "pubsub_channels", "Channels with a subscriber."),
    ]

    private static let keyspace: [Metric] = [
        .gauge("keys", "keys", "Keys in all databases."),
        .gauge("db_keys", "db*.keys", "Keys in a database."),
        .gauge("db_keys_expiring", "db*.expires", "Keys with an expiry in a database."),
        .counter("keyspace_hits_total", "keyspace_hits", "Reads that found their key."),
        .counter("keyspace_misses_total", "keyspace_misses", "Reads that did not find their key."),
        .counter("evicted_keys_total", "evicted_keys", "Keys evicted for maxmemory."),
        .counter("expired_keys_total", "expired_keys", "Keys removed at their expiry."),
    ]

    private static let keyGroups: [Metric] = [
        .gauge("key_group_keys", "keygroup_*.keys", "Keys in a key group."),
        .gauge("key_group_memory_bytes", "keygroup_*.bytes", "Memory of a key group."),
        .gauge("key_group_max_bytes", "keygroup_*.max", "A key group's max; 0 if it has none."),
        .gauge("key_group_reserved_bytes", "keygroup_*.reserved", "A key group's reserve."),
        .counter("key_group_hits_total", "keygroup_*.hits", "Reads that found their key."),
        .counter("key_group_misses_total", "keygroup_*.misses", "Reads that did not find their key."),
        .counter("key_group_writes_total", "keygroup_*.writes", "Values stored or changed."),
        .counter("key_group_evicted_keys_total", "keygroup_*.evicted", "Keys evicted."),
        .counter("key_group_expired_keys_total", "keygroup_*.expired", "Keys removed at their expiry."),
        .gauge(
            "key_group_evicted_idle_seconds", "keygroup_*.evicted_idle_seconds",
            "How long the last evicted keys had not been used, on average."),
        .text(
            "curve_status_info", "curve_status", label: "status", "ok, or why there is no hit-ratio curve."),
        .gauge(
            "curve_hit_ratio", "curve_size_*.hit_ratio", "Estimated hit ratio at a percentage of maxmemory."),
        .gauge("curve_size_bytes", "curve_size_*.bytes", "That percentage of maxmemory."),
        .gauge(
            "curve_reads_per_second", "curve_reads_per_sec", "The reads that the hit-ratio curve rests on."),
    ]

    private static let memory: [Metric] = [
        .gauge("memory_used_bytes", "used_memory", "Memory that counts toward maxmemory."),
        .gauge("memory_max_bytes", "maxmemory", "The maxmemory limit; 0 if there is none."),
        .text("memory_policy_info", "maxmemory_policy", label: "policy", "The eviction policy."),
        .gauge("memory_resident_bytes", "used_memory_rss", "Resident memory of the process."),
        .gauge("memory_peak_bytes", "used_memory_peak", "The most memory that was used."),
        .gauge("memory_fragmentation_bytes", "allocator_frag_bytes", "Unused space in pages with data."),
        .gauge("memory_clients_bytes", "mem_clients_normal", "Memory of client connections."),
        .gauge("memory_replication_bytes", "mem_total_replication_buffers", "Memory of the journal."),
        .counter(
            "memory_over_limit_seconds_total", "total_eviction_exceeded_time", per: 1e3,
            "Time spent above maxmemory."),
        .gauge("compressed_values", "compressed_values", "Strings that are kept compressed."),
        .gauge("compressed_plain_bytes", "compressed_plain_bytes", "Their length when unpacked."),
        .gauge("compression_saved_bytes", "compression_saved_bytes", "Memory saved, less dictionaries."),
        .gauge("compression_dictionaries", "compression_dictionaries", "Dictionaries in use."),
        .counter("compressions_total", "compressions", "Values compressed."),
        .counter("decompressions_total", "decompressions", "Values unpacked for a reader."),
        .counter(
            "compression_cpu_seconds_total", "compression_cpu_usec", per: 1e6,
            "CPU time of compression's background work on the cores."),
        .counter(
            "compression_training_cpu_seconds_total", "compression_training_cpu_usec", per: 1e6,
            "CPU time of training dictionaries."),
        .counter(
            "decompression_cpu_seconds_total", "decompression_cpu_usec", per: 1e6,
            "Time of unpacking values for readers."),
    ]

    private static let commands: [Metric] = [
        .counter("commands_total", "total_commands_processed", "Commands executed."),
        .counter("command_calls_total", "cmdstat_*.calls", "Executions of a command."),
        .counter("command_rejected_total", "cmdstat_*.rejected_calls", "Calls refused before execution."),
        .counter("command_failed_total", "cmdstat_*.failed_calls", "Calls that ended in an error."),
        .counter("errors_total", "errorstat_*.count", "Error replies, by their first word."),
        .counter("protocol_errors_total", "protocol_errors", "Requests that could not be parsed."),
    ]

    private static let caching: [Metric] = [
        .gauge("leases_active", "leases_active", "Leases that are held."),
        .gauge("lease_waiters", "lease_waiters", "Clients that wait for a lease's holder."),
        .counter("leases_granted_total", "leases_granted", "Leases granted."),
        .counter("leases_fulfilled_total", "leases_fulfilled", "Leases that ended with a stored value."),
        .counter("leases_released_total", "leases_released", "Leases given back without a value."),
        .counter("leases_expired_total", "leases_expired", "Leases that timed out."),
        .counter("leases_voided_total", "leases_voided", "Leases ended by a write to their key."),
        .counter("lease_sets_refused_total", "lease_sets_refused", "LEASE.SET calls without a valid lease."),
        .counter("lease_stale_replies_total", "lease_stale_replies", "LEASE.GET calls given a stale value."),
        .counter("lease_busy_replies_total", "lease_busy_replies", "LEASE.GET calls told to wait."),
        .gauge("tags", "tags", "Valid tags, counted on each core that has keys of theirs."),
        .gauge("tagged_keys", "tagged_keys", "Keys with tags."),
        .gauge("tags_reclaiming", "tags_reclaiming", "Invalidated tags whose keys still take memory."),
        .counter("tag_invalidations_total", "tag_invalidations", "Invalidations of tags applied."),
        .counter("tag_keys_reclaimed_total", "tag_keys_reclaimed", "Invalidated keys removed."),
        .counter("tag_loads_refused_total", "tag_loads_refused", "Loads older than an invalidation."),
        .gauge("stampede_waiting_reads", "stampede_waiting_reads", "Reads that wait under stampede-prefix."),
        .counter("stampede_misses_total", "stampede_misses", "Misses that made their reader the loader."),
        .counter(
            "stampede_early_misses_total", "stampede_early_misses", "Misses given before the key expired."),
        .counter("stampede_waits_total", "stampede_waits", "Reads told to wait for a loader."),
        .counter("stampede_unfilled_total", "stampede_unfilled", "Misses that no write followed in time."),
        .counter(
            "stampede_overflows_total", "stampede_overflows", "Misses without a lease: the table was full."),
        .gauge("tracking_clients", "tracking_clients", "Clients with CLIENT TRACKING on."),
        .gauge("tracking_keys", "tracking_total_keys", "Keys that clients track."),
        .counter("tracking_invalidations_total", "tracking_invalidations", "Invalidations sent."),
        .gauge("hot_keys", "hot_keys", "Keys above hotkeys-min-rate and hotkeys-factor."),
    ]

    private static let persistence: [Metric] = [
        .gauge("loading", "loading", "1 while data is being loaded."),
        .flag("rdb_last_save_ok", "rdb_last_bgsave_status", is: "ok", "0 if the last snapshot failed."),
        .gauge("rdb_last_save_timestamp_seconds", "rdb_last_save_time", "When a snapshot last succeeded."),
        .gauge("rdb_save_in_progress", "rdb_bgsave_in_progress", "1 while a snapshot is being written."),
        .gauge("rdb_unsaved_changes", "rdb_changes_since_last_save", "Writes since the last snapshot."),
        .counter("rdb_saves_total", "rdb_saves", "Snapshots taken."),
        .gauge("aof_enabled", "aof_enabled", "1 if the AOF is on."),
        .flag("aof_last_write_ok", "aof_last_write_status", is: "ok", "0 if the AOF cannot be written."),
        .flag("aof_last_rewrite_ok", "aof_last_bgrewrite_status", is: "ok", "0 if the last rewrite failed."),
        .gauge("aof_rewrite_in_progress", "aof_rewrite_in_progress", "1 while the AOF is being rewritten."),
        .gauge("aof_size_bytes", "aof_current_size", "The size of the AOF."),
        .counter("aof_delayed_fsyncs_total", "aof_delayed_fsync", "AOF syncs that came late."),
    ]

    private static let replication: [Metric] = [
        .flag("primary", "role", is: "master", "1 on a primary, 0 on a replica."),
        .gauge("replicas", "connected_slaves", "Connected replicas."),
        .flag("replica_online", "slave*.state", is: "online", "1 once a replica has its full sync."),
        .gauge("replica_lag_seconds", "slave*.lag_ms", per: 1e3, "Age of the oldest unacknowledged write."),
        .gauge("region_link_up", "region_link*.up", "0 while the link to a region is down or stopped."),
        .gauge(
            "region_lag_seconds", "region_link*.lag_ms", per: 1e3,
            "Age of the oldest write that a region has not acknowledged."),
        .gauge("region_pending_writes", "region_link*.pending", "Writes that a region has not acknowledged."),
        .counter(
            "region_conflicts_total", "region_link*.conflicts", "Writes that lost to a later one in a region."
        ),
        .counter("region_full_syncs_total", "region_link*.full_syncs", "Full syncs to a region."),
        .gauge("replica_lag_bytes", "slave*.lag_bytes", "Bytes that a replica has not acknowledged."),
        .flag("primary_link_up", "master_link_status", is: "up", "1 while this replica is in sync."),
        .gauge("replication_offset_bytes", "master_repl_offset", "The replication offset."),
        .counter("full_syncs_total", "sync_full", "Full syncs served."),
        .counter("partial_syncs_total", "sync_partial_ok", "Partial syncs served."),
        .counter("failovers_total", "promotions", "Times that this node went from replica to primary."),
    ]

    private static let cluster: [Metric] = [
        .gauge("cluster_up", "cluster_up", "1 while this node sees the cluster as up."),
        .gauge("cluster_nodes", "cluster_members", "Known nodes."),
        .gauge("cluster_nodes_failing", "cluster_members_failing", "Nodes that are suspected or failed."),
        .gauge("cluster_slots_owned", "slots_owned", "Slots that this node owns."),
        .gauge("cluster_slots_uncovered", "slots_uncovered", "Slots without a reachable primary."),
        .gauge("migrations_running", "slot_migrations_running", "Slot migrations from or to this node."),
        .counter(
            "migrations_completed_total", "slot_migrations_completed", "Slot migrations that succeeded."),
        .counter("migrations_failed_total", "slot_migrations_failed", "Slot migrations that were stopped."),
    ]

    private static let cores: [Metric] = [
        .counter("core_cpu_seconds_total", "core*.cpu_seconds", "CPU time of a core; its rate is the load."),
        .counter("core_commands_total", "core*.commands", "Commands that a core executed."),
        .counter("core_hops_total", "core*.hops", "Requests that a core sent to other cores."),
        .counter("core_hops_served_total", "core*.hops_served", "Requests executed for other cores."),
        .counter(
            "slow_turns_total", "slowturn_*.turns",
            "Turns of at least slow-turn-usecs, by their longest phase."),
        .counter(
            "slow_turn_seconds_total", "slowturn_*.usec", per: 1e6, "Time that slow turns spent in a phase."),
        .gauge("core_clients", "core*.clients", "Connections on a core."),
        .gauge("core_keys", "core*.keys", "Keys in a core's shard."),
        .gauge("core_memory_bytes", "core*.bytes", "Memory of a core's shard."),
    ]

    /// Named apart from a node's, so that a sum over nodes does not count a command twice.
    static let proxy: [Metric] = [
        .text("proxy_version_info", "coronet_version", label: "version", "The version of Coronet."),
        .gauge("proxy_uptime_seconds", "uptime_in_seconds", "Time since the start."),
        .counter("proxy_cpu_user_seconds_total", "used_cpu_user", "CPU time in user mode."),
        .counter("proxy_cpu_system_seconds_total", "used_cpu_sys", "CPU time in the kernel."),
        .gauge("proxy_memory_resident_bytes", "used_memory_rss", "Resident memory of the process."),
        .gauge("proxy_clients", "connected_clients", "Open client connections."),
        .gauge("proxy_clients_max", "maxclients", "The --maxclients limit."),
        .counter("proxy_connections_total", "total_connections_received", "Connections accepted."),
        .counter("proxy_commands_total", "total_commands_processed", "Commands received."),
        .counter("proxy_redirects_total", "proxy_redirects", "MOVED and ASK replies followed."),
        .gauge("proxy_held_requests", "proxy_held_requests", "Requests that wait for a node."),
        .counter("proxy_forced_misses_total", "proxy_forced_misses", "Reads answered by --miss-after-ms."),
        .gauge(
            "proxy_overloaded_threads", "proxy_overloaded_threads", "Threads that accept connections slowly."),
        .counter(
            "proxy_overloads_total", "proxy_overloads",
            "Times that a thread has begun to accept connections slowly."),
        .gauge("proxy_primaries", "proxy_primaries", "Primaries in the slot map."),
        .gauge("proxy_slots_uncovered", "proxy_slots_uncovered", "Slots without a live primary."),
    ]
}
