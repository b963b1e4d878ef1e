import Hooks
import Reactor
import Service

// What only Coronet has. Tools find fields of Redis by searching the text, so no name here may contain one of theirs.
extension InfoText {
    mutating func writeCoronet() {
        field("coronet_version", coronetVersion)
        field("kernel_interface", report.cores.first?.ringFeatures?.description ?? "simulated")
        field("cores", report.cores.count)
        if !report.facts.corePorts.isEmpty {
            field("core_ports", report.facts.corePorts.map(String.init).joined(separator: ","))
        }
        field("keys", report.databases.reduce(0) { $0 + $1.keys })
        field("shard_bytes", report.sum(\.usedBytes))
        field("shard_bytes_committed", report.sum(\.committedBytes))
        field("shard_bytes_bookkeeping", report.sum(\.bookkeepingBytes))
        field("shard_bytes_lent", report.sum(\.pinnedBytes))
        let buffers = Int(report.settings.receiveBuffers) * Int(report.settings.receiveBufferBytes)
        field("receive_buffer_bytes", buffers * report.cores.count)
        field(
            "eviction_milliseconds", UInt64(Cycles.micros(report.sum(\.counters.evictionCycles)) / 1000))
        field("longest_turn_usec", UInt64(Cycles.micros(report.largest(\.counters.longestTurnCycles))))
        if let times = TurnTimes.summary(of: report.cores.map(\.turnTimes)) { field("turn_cpu_usec", times) }
        if report.settings.slowTurnMicros > 0 { writeSlowTurns() }
        field("hops", report.sum(\.counters.hops))
        field("hop_batches", report.sum(\.counters.hopBatchesServed))
        field("core_messages", report.sum(\.counters.messagesSent))
        field("multi_shard_calls", report.sum(\.counters.multiShardCalls))
        field("hand_overs", report.sum(\.counters.handOvers))
        field("connections_migrated", report.sum(\.counters.connectionsMigrated))
        field("requests_delayed_by_calls", report.sum(\.counters.requestsDelayedByCalls))
        field("wakes_sent", report.sum(\.counters.wakesSent))
        field("wakes_received", report.sum(\.counters.wakeUps))
        append(report.features.caching)
        if let method = report.features.aofCommitMethod { field("log_commit_method", method) }
        field("monitors", report.sum(\.monitors))
        field("protocol_errors", report.sum(\.counters.protocolErrors))
        field("accepts_failed", report.sum(\.counters.acceptsFailed))
        field("closed_for_input_limit", report.sum(\.counters.queryBufferLimitDisconnections))
        field("closed_for_output_limit", report.sum(\.counters.outputLimitDisconnections))
        field("closed_for_stalling", report.sum(\.counters.stallDisconnections))
        field("buffer_waiters", report.sum(\.clientsAwaitingRoom))
        field("buffer_waits", report.sum(\.counters.bufferWaits))
        field("overloaded_cores", report.cores.count(where: \.isOverloaded))
        field("overloads", report.sum(\.counters.overloads))
        writeTLS()
        writeFailover()
        writeRings()
    }

    private mutating func writeSlowTurns() {
        for phase in TurnPhase.allCases {
            let sum = SlowTurns.sum(of: phase.rawValue, on: report.cores.map(\.slowTurns))
            field(
                "slowturn_\(phase.name)",
                "turns=\(sum.turns),usec=\(sum.nanos / 1000),longest_usec=\(sum.longestNanos / 1000)")
        }
    }

    private mutating func writeRings() {
        field("ring_turns", report.sum(\.ring.turns))
        field("ring_enters", report.sum(\.ring.enters))
        field("ring_coalesced_waits", report.sum(\.ring.coalescedWaits))
        field("ring_overflows", report.sum(\.ring.overflows))
        field("ring_completions_dropped", report.sum(\.ring.completionsDropped))
        field("ring_stale_completions", report.sum(\.ring.staleCompletions))
        field("ring_starvations", report.sum(\.ring.starvations))
        field("ring_rearms", report.sum(\.ring.rearms))
        field("ring_short_sends", report.sum(\.ring.shortSends))
        field("ring_fixed_writes", report.sum(\.ring.fixedWrites))
        field("ring_registered_sockets", report.sum(\.ring.registeredSockets))
        field("ring_direct_receive_bytes", report.sum(\.ring.directBytes))
        field("ring_bundled_buffers", report.sum(\.ring.bundledBuffers))
        field("ring_zero_copy_sends", report.sum(\.ring.zeroCopySends))
        field("ring_zero_copy_copied", report.sum(\.ring.zeroCopySendsCopied))
        field("ring_refused", report.sum(\.ring.connectionsRefused))
        field("ring_wakes_failed", report.sum(\.ring.wakesFailed))
    }

    /// One line a core.
    mutating func writeCores() {
        for core in report.cores {
            let keys = core.databases.reduce(0) { $0 + $1.keys }
            let cpu = FixedText.seconds(micros: core.processorTime.system + core.processorTime.user)
            let parts: [(String, String)] = [
                ("cpu_seconds", cpu), ("clients", "\(core.clients)"), ("keys", "\(keys)"),
                ("bytes", "\(core.usedBytes)"), ("commands", "\(core.counters.commands)"),
                ("ops_per_sec", FixedText.decimals(core.rates.commands, 0)),
                ("hops", "\(core.counters.hops)"),
                ("hops_served", "\(core.counters.hopsServed)"), ("turns", "\(core.ring.turns)"),
                ("enters", "\(core.ring.enters)"), ("wakes_sent", "\(core.counters.wakesSent)"),
                ("wakes_received", "\(core.counters.wakeUps)"), ("starvations", "\(core.ring.starvations)"),
                ("overflows", "\(core.ring.overflows)"),
            ]
            field("core\(core.core)", parts.map { "\($0.0)=\($0.1)" }.joined(separator: ","))
        }
    }
}
