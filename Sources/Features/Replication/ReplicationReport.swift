import Configuration
import Hooks
import Reactor
import ReplicationProtocol
import Service
import Wire

/// What INFO and ROLE say about replication. Filled in by the first core.
package struct ReplicationReport: Sendable {
    /// The link to the primary, under the names that ROLE uses.
    package enum LinkState: String, Sendable { case connect, connecting, handshake, sync, connected }

    var now: Int64 = 0
    /// Nil in the empty report of the other cores.
    var settings: ReplicationSettings?
    package internal(set) var primary: NodeAddress?
    package internal(set) var linkState = LinkState.connect
    /// The state is `sync`, although the stream flows.
    var isCatchingUp = false
    var heardAt: Int64 = 0
    var downSince: Int64?
    var lastError = ""
    var syncFailure: SyncFailure?
    var unappliedBytes = 0
    /// Stream bytes by connection, of links that have one per core: from the primary, and to each replica by client ID.
    var flowBytes: [Int]?
    var replicaFlowBytes: [UInt64: [Int]] = [:]
    var snapshotBytes: (received: Int, total: Int?) = (0, nil)
    var roster = ReplicaRoster()
    var failoverState = "no-failover"
    var history = ReplicationHistory(id: ReplicationReport.noID)
    var offset: Int64 = 0
    var backlog: ClosedRange<Int64>?
    package internal(set) var memoryBytes = 0
    package internal(set) var syncCounts = SyncCounts()
    package internal(set) var bytesReceived = 0
    package internal(set) var bytesSent = 0
    package internal(set) var bytesPerSecond = (input: 0.0, output: 0.0)

    package init() {}

    static let noID = String(repeating: "0", count: 40)

    /// A primary's report, after its stream has grown.
    package func advanced(to newOffset: Int64) -> ReplicationReport {
        guard primary == nil, newOffset > offset else { return self }
        var report = self
        report.offset = newOffset
        report.backlog = backlog.map { $0.lowerBound...$0.upperBound + newOffset - offset }
        return report
    }

    package func writeRole(to reply: inout ReplyWriter) {
        if let primary {
            reply.array(5)
            reply.bulk("slave" as StaticString)
            reply.bulk(primary.host)
            reply.integer(Int(primary.port))
            reply.bulk(linkState.rawValue)
            return reply.integer(linkState == .connected ? offset : -1)
        }
        let online = roster.replicas.filter { $0.stage == .online }
        reply.array(3)
        reply.bulk("master" as StaticString)
        reply.integer(offset)
        reply.array(online.count)
        for replica in online {
            reply.array(3)
            reply.bulk(replica.address.host)
            reply.bulk(integer: Int64(replica.address.port))
            reply.bulk(integer: replica.offset ?? 0)
        }
    }
}

extension ReplicationState {
    package func report(at instant: Instant) -> ReplicationReport {
        var report = ReplicationReport()
        guard id == .first else { return report }
        (report.now, report.settings) = (instant.millis, settings)
        // A node is reported as a primary only once it takes writes.
        report.primary = coordinator.target ?? coordinator.formerTarget
        // Sentinel passes over a replica whose link has been down for long. Catching up is no part of that time.
        report.downSince = [coordinator.downSince, coordinator.streamedAt].compactMap { $0 }.max()
        report.lastError = coordinator.lastError
        if let session = coordinator.session, !session.link.isClosed {
            report.heardAt = session.heardAt
            switch session.stage {
            case .handshake: report.linkState = session.link.state == .open ? .handshake : .connecting
            case .fullSync(let receiver):
                report.linkState = .sync
                report.snapshotBytes = (receiver.transfer.receivedBytes, receiver.transfer.totalBytes)
            case .streaming:
                (report.isCatchingUp, report.unappliedBytes) = (
                    session.isCatchingUp, session.link.input.count
                )
                report.linkState = session.isCatchingUp ? .sync : .connected
                guard let flows = session.flows else { break }
                report.unappliedBytes = Int(flows.merger.receivedOffset - journal.offset)
                report.flowBytes = flows.shared.receivedBytes
            }
        }
        if let failover = coordinator.failover {
            report.failoverState =
                failover.stage == .handingOver ? "failover-in-progress" : "waiting-for-sync"
        }
        (report.roster, report.history, report.syncCounts) = (
            shared.roster, coordinator.history, coordinator.syncCounts
        )
        if let failure = shared.syncFailure.withLock({ $0 }),
            failure.isCurrent(at: report.now, roster: report.roster, isReceiving: report.linkState == .sync)
        {
            report.syncFailure = failure
        }
        report.replicaFlowBytes = shared.flowGroups.withLock { $0 }.mapValues(\.sentBytes)
        // Sentinel ranks replicas by offset: one that has dropped its data must come last.
        report.offset = isReplica && !coordinator.hasHistory ? 0 : journal.offset
        if coordinator.hasHistory {
            (report.backlog, report.memoryBytes) = (journal.backlog, journal.memoryBytes)
        }
        report.memoryBytes += shared.spoolSpace.memoryBytes.load(ordering: .relaxed)
        report.bytesReceived = shared.bytesReceived.load(ordering: .relaxed)
        report.bytesSent = shared.bytesSent.load(ordering: .relaxed)
        report.bytesPerSecond = (coordinator.rates.perSecond.input, coordinator.rates.perSecond.output)
        return report
    }

    /// CONFIG RESETSTAT, on the first core.
    package func resetStatistics() {
        coordinator.syncCounts = SyncCounts()
        coordinator.rates.restart()
        shared.bytesReceived.store(0, ordering: .relaxed)
        shared.bytesSent.store(0, ordering: .relaxed)
    }
}

extension ReplicationReport {
    /// The section "Replication" of INFO.
    package var infoLines: InfoLines {
        var lines = InfoLines()
        if let settings { lines.writeReplication(self, settings) }
        return lines
    }
}

extension InfoLines {
    fileprivate mutating func writeReplication(_ status: ReplicationReport, _ settings: ReplicationSettings) {
        field("role", status.primary == nil ? "master" : "slave")
        if let primary = status.primary { writeLink(to: primary, status, settings) }
        field("connected_slaves", status.roster.replicas.count)
        if settings.replicasMin > 0 {
            field(
                "min_slaves_good_slaves",
                status.roster.count(heardWithinSeconds: settings.lagSecondsMax, now: status.now))
        }
        for (number, replica) in status.roster.replicas.enumerated() {
            let offset = replica.offset ?? 0
            var parts = [
                "ip=\(replica.address.host)",
                "port=\(replica.role.hidesPort ? -1 : Int(replica.address.port))",
                "state=\(replica.stage.rawValue)", "offset=\(offset)",
                "lag=\(max(0, status.now - replica.acknowledgedAt) / 1000)",
                "lag_bytes=\(max(0, status.offset - offset))",
                "lag_ms=\(status.roster.lagMillis(of: replica, now: status.now))",
            ]
            if let bytes = status.replicaFlowBytes[replica.id] {
                parts.append("connection_bytes=\(Self.list(bytes))")
            }
            if let bytes = replica.spooledBytes { parts.append("spool_bytes=\(bytes)") }
            field("slave\(number)", parts.joined(separator: ","))
        }
        if let failure = status.syncFailure { field("last_sync_failure", Self.printable(failure.text)) }
        field("master_failover_state", status.failoverState)
        field("master_replid", status.history.id)
        field("master_replid2", status.history.previousID ?? ReplicationReport.noID)
        field("master_repl_offset", status.offset)
        field("second_repl_offset", status.history.previousID == nil ? -1 : status.history.branchOffset + 1)
        if !status.history.ancestors.isEmpty {
            field("master_repl_ancestors", HistoryPosition.text(of: status.history.ancestors))
        }
        field("repl_backlog_active", status.backlog == nil ? 0 : 1)
        field("repl_backlog_size", settings.backlogBytes)
        field("repl_backlog_first_byte_offset", status.backlog.map { $0.lowerBound + 1 } ?? 0)
        field("repl_backlog_histlen", status.backlog.map { $0.upperBound - $0.lowerBound } ?? 0)
    }

    /// For text that may quote a peer, which must not be able to add lines or subfields.
    private static func printable(_ text: String) -> String {
        let bytes = text.utf8.map { $0 < 32 || $0 > 126 || $0 == UInt8(ascii: "=") ? UInt8(ascii: "?") : $0 }
        return String(decoding: bytes, as: UTF8.self)
    }

    private static func list(_ bytes: [Int]) -> String { bytes.map { "\($0)" }.joined(separator: "/") }

    private mutating func writeLink(
        to primary: NodeAddress, _ status: ReplicationReport, _ settings: ReplicationSettings
    ) {
        let (isUp, silence) = (status.linkState == .connected, (status.now - status.heardAt) / 1000)
        field("master_host", primary.host)
        field("master_port", primary.port)
        field("master_link_status", isUp ? "up" : "down")
        field("master_last_io_seconds_ago", isUp ? silence : -1)
        field("master_sync_in_progress", status.linkState == .sync ? 1 : 0)
        field("slave_read_repl_offset", status.offset + Int64(status.unappliedBytes))
        field("slave_repl_offset", status.offset)
        if let bytes = status.flowBytes { field("master_connection_bytes", Self.list(bytes)) }
        if status.linkState == .sync {
            field("master_sync_total_bytes", status.snapshotBytes.total ?? -1)
            field("master_sync_read_bytes", status.snapshotBytes.received)
            field("master_sync_last_io_seconds_ago", silence)
            field("master_sync_catching_up", status.isCatchingUp ? 1 : 0)
        }
        if !isUp {
            field("master_link_down_since_seconds", status.downSince.map { (status.now - $0) / 1000 } ?? -1)
            field("master_link_last_error", Self.printable(status.lastError))
        }
        field("slave_priority", settings.priority)
        field("slave_read_only", settings.isReadOnly ? 1 : 0)
        field("replica_announced", settings.isAnnounced ? 1 : 0)
    }
}
