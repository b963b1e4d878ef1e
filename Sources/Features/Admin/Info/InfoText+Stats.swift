import Access
import CommandSpecs
import Reactor
import Service

extension InfoText {
    mutating func writeStats() {
        field("total_connections_received", report.sum(\.counters.connectionsAccepted))
        field("total_commands_processed", report.sum(\.counters.commands))
        field("instantaneous_ops_per_sec", Int(report.sum(\.rates.commands).rounded()))
        field("total_net_input_bytes", report.sum(\.counters.bytesReceived))
        field("total_net_output_bytes", report.sum(\.counters.bytesSent))
        field("total_net_repl_input_bytes", report.features.replicationTraffic.input)
        field("total_net_repl_output_bytes", report.features.replicationTraffic.output)
        field("instantaneous_input_kbps", FixedText.decimals(report.sum(\.rates.input) / 1024, 2))
        field("instantaneous_output_kbps", FixedText.decimals(report.sum(\.rates.output) / 1024, 2))
        field(
            "instantaneous_input_repl_kbps",
            FixedText.decimals(report.features.replicationBytesPerSecond.input / 1024, 2))
        field(
            "instantaneous_output_repl_kbps",
            FixedText.decimals(report.features.replicationBytesPerSecond.output / 1024, 2))
        field("rejected_connections", report.sum(\.counters.connectionsRejected))
        field("sync_full", report.features.syncCounts.full)
        field("sync_partial_ok", report.features.syncCounts.partialAccepted)
        field("sync_partial_err", report.features.syncCounts.partialRefused)
        field("expired_subkeys", report.sum(\.expiredFields))
        field("expired_keys", report.sum(\.expired))
        let expiring = report.databases.reduce(0) { $0 + $1.expiring }
        field(
            "expired_stale_perc",
            FixedText.decimals(report.sum(\.expiredUnremoved) * 100 / Double(max(1, expiring)), 2))
        field("expired_time_cap_reached_count", report.sum(\.expirySlicesCutShort))
        field(
            "expire_cycle_cpu_milliseconds", UInt64(Cycles.micros(report.sum(\.counters.expireCycles)) / 1000)
        )
        field("evicted_keys", report.sum(\.evicted))
        field("evicted_clients", report.sum(\.counters.clientsEvicted))
        field("evicted_scripts", report.features.evictedScripts)
        // Each core times it; whoever saw most of it saw it best.
        field("total_eviction_exceeded_time", report.largest(\.exceededMillis))
        field("current_eviction_exceeded_time", report.largest(\.exceededMillisNow))
        field("keyspace_hits", report.sum(\.hits))
        field("keyspace_misses", report.sum(\.misses))
        field("pubsub_channels", report.features.subscribedNames.channels)
        field("pubsub_patterns", report.features.subscribedNames.patterns)
        field("pubsubshard_channels", report.features.subscribedNames.shardChannels)
        zeros("latest_fork_usec", "total_forks")
        field("migrate_cached_sockets", report.sum(\.idleMigrationLinks))
        zeros("slave_expires_tracked_keys")
        writeCompaction()
        append(report.features.tracking)
        field("unexpected_error_replies", report.sum(\.primaryCommandFailures))
        field("total_error_replies", report.sum(\.counters.errorReplies))
        // RESTORE checks every payload in full.
        field("dump_payload_sanitizations", report.sum(\.restoreCalls))
        field("total_reads_processed", report.sum(\.counters.receives))
        field("total_writes_processed", report.sum(\.counters.sends))
        zeros("io_threaded_reads_processed", "io_threaded_writes_processed")
        field(
            "client_query_buffer_limit_disconnections", report.sum(\.counters.queryBufferLimitDisconnections))
        field("client_output_buffer_limit_disconnections", report.sum(\.counters.outputLimitDisconnections))
        zeros("reply_buffer_shrinks", "reply_buffer_expands")
        writeEventLoop(commandCycles: report.sum(\.commandCycles))
        field("acl_access_denied_auth", report.facts.denials[.auth] ?? 0)
        field("acl_access_denied_cmd", report.facts.denials[.command] ?? 0)
        field("acl_access_denied_key", report.facts.denials[.key] ?? 0)
        field("acl_access_denied_channel", report.facts.denials[.channel] ?? 0)
        field("acl_access_denied_tls_cert", report.facts.denials[.certificate] ?? 0)
        field("acl_access_denied_db", report.facts.denials[.database] ?? 0)
    }

    /// The turns of all cores, in microseconds.
    private mutating func writeEventLoop(commandCycles: UInt64) {
        let (turns, cycles) = (report.sum(\.turnRates.turns), report.sum(\.turnRates.cycles))
        field("eventloop_cycles", report.sum(\.counters.turns))
        field("eventloop_duration_sum", UInt64(Cycles.micros(report.sum(\.counters.turnCycles))))
        field("eventloop_duration_cmd_sum", UInt64(Cycles.micros(commandCycles)))
        field("instantaneous_eventloop_cycles_per_sec", UInt64(turns))
        field(
            "instantaneous_eventloop_duration_usec",
            turns > 0 ? UInt64(Cycles.micros(UInt64(cycles / turns))) : 0)
    }

    /// What moved and what lay well, by blocks (entries and segments of tables) and by keys.
    private mutating func writeCompaction() {
        let (keys, left) = (report.sum(\.compaction.keysMoved), report.sum(\.compaction.keysLeft))
        field("active_defrag_hits", keys + report.sum(\.compaction.segmentsMoved))
        field("active_defrag_misses", left + report.sum(\.compaction.segmentsLeft))
        field("active_defrag_key_hits", keys)
        field("active_defrag_key_misses", left)
        field("total_active_defrag_time", report.largest(\.compactionMillis))
        field("current_active_defrag_time", report.largest(\.compactionMillisNow))
    }

    mutating func writeCommands() {
        let rows = report.commands
        for index in StatIndex.all {
            let row = rows[Int(index.rawValue)]
            guard row.calls > 0 || row.rejected > 0 || row.failed > 0, let spec = index.spec else { continue }
            let micros = Cycles.micros(row.cycles)
            let each = row.calls > 0 ? micros / Double(row.calls) : 0
            field(
                "cmdstat_\(spec.name)",
                "calls=\(row.calls),usec=\(UInt64(micros)),usec_per_call=\(FixedText.decimals(each, 2))"
                    + ",rejected_calls=\(row.rejected),failed_calls=\(row.failed)")
        }
    }

    mutating func writeRequests() {
        let histogram = report.requests.histogram
        field("request_latency_count", histogram.total)
        guard !histogram.isEmpty else { return }
        let values = [50, 99, 99.9].map {
            "p\(FixedText.shortest($0))=\(FixedText.decimals(histogram.micros(atPercentile: $0), 3))"
        }
        field("request_latency_percentiles_usec", values.joined(separator: ","))
        field(
            "request_latency_histogram_usec",
            histogram.cumulative.map { "\($0.micros)=\($0.calls)" }.joined(separator: ","))
    }

    mutating func writeLatencies() {
        let rows = report.latencies
        let percentiles = report.settings.latencyPercentiles
        for index in StatIndex.all {
            let histogram = rows[Int(index.rawValue)]
            guard !histogram.isEmpty, let spec = index.spec else { continue }
            let values = percentiles.map { percentile in
                "p\(FixedText.shortest(percentile))="
                    + FixedText.decimals(histogram.micros(atPercentile: percentile), 3)
            }
            field("latency_percentiles_usec_\(spec.name)", values.joined(separator: ","))
        }
    }
}
