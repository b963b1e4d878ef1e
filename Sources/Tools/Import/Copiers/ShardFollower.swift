import Backup
import ClusterAdmin
import Durability
import Reactor
import ReplicationProtocol
import Synchronization
import Wire

/// Copies a shard as a replica would, and applies the writes that follow.
final class ShardFollower: ShardCopier {
    /// So many copies that never catch up end the import.
    private static let copiesMax = 5
    /// How long the primary stays in the place of a replica that could not take it.
    private static let shunMillis: UInt64 = 600_000
    /// The most entries of `aheadUntil`. The source's buffer for a replica is usually full long before.
    private static let aheadKeysMax = 4_000_000

    /// How far the stream has been read; nil without a copy.
    var position: (history: String, offset: Int)?
    var streamDatabase = 0
    var writeCount = 0
    var otherDatabaseCount = 0
    var hasSeenWrite = false
    /// The target cannot invalidate tags, so it has those writes only when the deletions of their keys have come.
    var awaitsDeletions = false
    var wantsAck = false
    /// Set once the target has evicted a key. Then each write that builds on a value checks that the key is still there.
    private(set) var knowsOfEvictions = false
    /// Until then: the keys of such writes in the present batch, and in those after which the target has not been asked yet.
    var uncheckedKeys: Set<[UInt8]> = []
    private var earlierUncheckedKeys: [(keys: Set<[UInt8]>, sentAt: Instant)] = []
    private var link: Pipe?
    /// The replica to connect to next, in place of the primary.
    private var nextServer: NodeAddress?
    /// When each replica of the source is next asked whether it can take the primary's place.
    private var nextLooks: [NodeAddress: Instant] = [:]
    private var settledOffset = 0
    private var isStreaming = false
    private var nextSignOfLife = Instant.past
    private var attempts = 0
    private var aheadKeysAtSweep = 0

    override var follows: Bool { true }
    private(set) var mayEvict = true

    override func startOver() {
        super.startOver()
        position = nil
    }

    /// A source drops a replica that is silent.
    override func idle() throws {
        try super.idle()
        if SystemClock.monotonic >= nextSignOfLife { sendSignOfLife() }
    }

    /// A Redis or Valkey primary counts whoever acknowledges its offset for WAIT, and hands over to it in a FAILOVER. But it also waits for
    /// that before it shuts down.
    private var hidesOffset: Bool {
        guard let shard = context.source.withLock({ $0?.shard(with: slots) }) else { return true }
        return !shard.isCoronet && link?.address == shard.primary
            && shard.info["shutdown_in_milliseconds"] == nil
    }

    private func sendSignOfLife() {
        (nextSignOfLife, wantsAck) = (SystemClock.monotonic.advanced(byMillis: 500), false)
        let offset = "\(hidesOffset ? 0 : settledOffset)"
        let text =
            isStreaming ? "*3\r\n$8\r\nREPLCONF\r\n$3\r\nACK\r\n$\(offset.utf8.count)\r\n\(offset)\r\n" : "\n"
        // The next read of the link reports its failure, at a point where the copier can resume.
        do { try link?.send(Array(text.utf8)) } catch { link = nil }
    }

    override func copy() throws {
        while true {
            defer { (link, isStreaming) = (nil, false) }
            let pipe = try synchronize()
            noteContact()
            (isStreaming, attempts, nextLooks[pipe.address]) = (true, 0, nil)
            sendSignOfLife()
            try stream(from: pipe)
        }
    }

    /// Resumes the stream, or takes a new copy.
    private func synchronize() throws -> Pipe {
        while position == nil,
            context.copiesUnderWay.add(1, ordering: .relaxed).newValue > ImportContext.copiesMax
        {
            context.copiesUnderWay.subtract(1, ordering: .relaxed)
            try pause(until: SystemClock.monotonic.advanced(byMillis: 100))
        }
        let isCounted = position == nil
        defer { if isCounted { context.copiesUnderWay.subtract(1, ordering: .relaxed) } }
        let (pipe, knowsVersions) = try connect()
        pipe.add(["PSYNC", position?.history ?? "?", position.map { "\($0.offset + 1)" } ?? "-1"])
        try pipe.flush()
        let line = try pipe.line { try waitForSource(at: pipe.address) }
        let words = line.split(separator: " ").map(String.init)
        link = pipe
        if knowsVersions, line.hasPrefix("+") {
            // CLUSTER SETSLOT on Valkey waits for the offset of each replica from version 8 on. With GETACK, this has no reply.
            pipe.add(["REPLCONF", "version", "7.2.0", "GETACK", "*"])
            try pipe.flush()
        }
        if words[0] == "+CONTINUE", let (history, offset) = position {
            position = (words.count > 1 ? words[1] : history, offset)
            // A value that was read from a former primary may have writes that its successor never got.
            writer.doubts.formUnion(aheadUntil.filter { $0.value > offset }.keys)
            aheadUntil = [:]
            context.note("Resumed the stream of \(pipe.address).")
            return pipe
        }
        guard words.count == 3, words[0] == "+FULLRESYNC", let offset = Int(words[2]) else {
            throw LinkError("\(pipe.address) answered PSYNC with \(line.prefix(200))")
        }
        if position != nil {
            context.note("Copying again, because \(pipe.address) cannot resume its stream.")
        }
        if offset == 0, hidesOffset { try lengthenStream(of: pipe.address) }
        try takeSnapshot(from: pipe)
        (position, settledOffset) = ((words[1], offset), offset)
        return pipe
    }

    /// A primary whose stream is empty would take the offset 0 for that of a replica which has caught up. A WAIT that blocks adds a
    /// request for acknowledgements to the stream. If it is refused, the primary's next PING does that.
    private func lengthenStream(of primary: NodeAddress) throws {
        _ = try options.source[0].makeClient().request(["WAIT", "1000", "1"], on: primary)
    }

    /// To a replica where there is one. After a failure the next server of the shard has its turn.
    private func connect() throws -> (pipe: Pipe, knowsVersions: Bool) {
        let shard = try currentShard()
        let servers = shard.replicas + [shard.primary]
        let address = nextServer.take() ?? servers[attempts % servers.count]
        attempts += 1
        let pipe = try Pipe(to: address, of: options.source[0], timeoutSeconds: options.timeoutSeconds)
        let wait = { [self] in try waitForSource(at: address) }
        if address != shard.primary,
            infoFields(of: try pipe.run(["INFO", "replication"], nil, wait).text)["master_replid"]
                != shard.history
        {
            throw LinkError("\(address) does not follow \(shard.primary)")
        }
        // Valkey sends the TTLs of hash fields only to that version. Servers that do not know an option refuse it, and go on.
        // Sentinel would keep port 0 as a replica that is down, and ignores -1.
        let isWatched = try address == shard.primary && pipe.isWatchedBySentinel(shard, wait)
        let capabilities = ["capa", "eof", "capa", "psync2", "capa", "import"]
        for option in [["listening-port", isWatched ? "-1" : "0"], ["version", "9.0.0"], capabilities] {
            pipe.add(["REPLCONF"] + option)
        }
        var replies: [Reply] = []
        try pipe.exchange(3, wait) { replies.append($0) }
        return (pipe, replies[1].text == "OK" && !shard.isCoronet)
    }

    /// A replica that can go on with the stream, for a follower that is connected to the primary.
    private func replicaToReturnTo(from server: NodeAddress) throws -> NodeAddress? {
        let (shard, now) = (try currentShard(), SystemClock.monotonic)
        guard server == shard.primary, let (history, offset) = position else { return nil }
        return shard.replicas.first { replica in
            guard now >= nextLooks[replica] ?? .past else { return false }
            // One that cannot be reached from here would hold up the stream at each look.
            nextLooks[replica] = now.advanced(byMillis: Self.shunMillis)
            guard
                let text = try? options.source[0].makeClient(timeoutSeconds: 1).run(
                    ["INFO", "replication"], on: replica)
            else { return false }
            nextLooks[replica] = now.advanced(byMillis: 1000)
            let fields = infoFields(of: text)
            guard fields["master_replid"] == history, fields["master_link_status"] == "up",
                let first = Int(fields["repl_backlog_first_byte_offset"] ?? ""),
                let last = Int(fields["master_repl_offset"] ?? ""),
                let size = Int(fields["repl_backlog_size"] ?? "")
            else { return false }
            return first > 0 && first <= offset + 1 && offset <= last && last - offset <= size / 2
        }
    }

    private func takeSnapshot(from pipe: Pipe) throws {
        startOver()
        guard panel.status.withLock({ $0.copyCount }) < Self.copiesMax else {
            throw ImportError(
                "\(Self.copiesMax) copies of \(pipe.address) have not caught up; raise --rate, or its repl-backlog-size and "
                    + "its client-output-buffer-limit for replicas")
        }
        if needsPurge { try purge() }
        needsPurge = true
        // The stream that is lost may have changed them.
        context.hasFunctionChange.store(true, ordering: .relaxed)
        let export = try makeExport(isForRepairs: false)
        var (transfer, isCounted) = (SnapshotTransfer(), false)
        do {
            streamDatabase = try export.run(slots: slots, of: "\(pipe.address)") {
                update { ($0.keyCount, $0.expiredCount) = (export.keyCount, export.expiredCount) }
                if !writer.doubts.isEmpty { try settle() }
                let payload = try nextPayload(of: &transfer, from: pipe)
                if !exchange(&isCounted, with: true) { update { $0.copyCount += 1 } }
                noteContact()
                return payload
            }
        } catch let error as BackupError {
            throw ImportError(error.description)
        }
        while !transfer.isComplete { _ = try nextPayload(of: &transfer, from: pipe) }
        try settle()
        otherDatabaseCount += export.otherDatabaseCount
        update { ($0.keyCount, $0.expiredCount, $0.hasCopy) = (export.keyCount, export.expiredCount, true) }
    }

    /// Empty at the end of the snapshot.
    private func nextPayload(of transfer: inout SnapshotTransfer, from pipe: Pipe) throws -> [UInt8] {
        var payload: [UInt8] = []
        while !transfer.isComplete {
            do { try transfer.take(from: &pipe.input) { payload = $0.copied() } } catch {
                throw LinkError("\(pipe.address): \(error.text)")
            }
            guard payload.isEmpty, !transfer.isComplete else { break }
            try pace(byteCount: try pipe.fill { try waitForSource(at: pipe.address) })
        }
        return payload
    }

    /// Returns when it should go on with `nextServer`.
    private func stream(from pipe: Pipe) throws {
        var reader = CommandReader()
        var (silentSeconds, nextReview) = (0, Instant.past)
        while true {
            let used = try pipe.input.withBytes { bytes in
                try reader.read(bytes) { arguments, whole in
                    guard let (history, offset) = position else { return }
                    try apply(arguments, whole, endingAt: offset + whole.byteCount)
                    position = (history, offset + whole.byteCount)
                }
            }
            pipe.input.removePrefix(used)
            try followEvictions()
            try publish(isSettled: try settle())
            if wantsAck { sendSignOfLife() }
            if SystemClock.monotonic >= nextReview {
                nextReview = SystemClock.monotonic.advanced(byMillis: 500)
                nextServer = try replicaToReturnTo(from: pipe.address)
                if let nextServer {
                    // Until it has served the stream. One that refuses PSYNC is not tried again soon.
                    return nextLooks[nextServer] = SystemClock.monotonic.advanced(byMillis: Self.shunMillis)
                }
            }
            let count = try pipe.poll(idle)
            try pace(byteCount: count)
            // A replica that has lost its primary is silent, and so is an idle shard between its pings.
            silentSeconds = count > 0 ? 0 : silentSeconds + 1
            if count == 0 { try waitForSource(at: pipe.address) }
            guard silentSeconds < max(60, options.timeoutSeconds) else {
                throw LinkError("\(pipe.address): no data within \(silentSeconds) s")
            }
        }
    }

    /// The target's first eviction is noticed late. A write in between may have made a key anew, so those keys are read again.
    private func followEvictions() throws {
        guard !knowsOfEvictions else { return }
        try writer.flush()
        mayEvict = context.target.withLock { $0.mayEvict }
        if !uncheckedKeys.isEmpty {
            earlierUncheckedKeys.append((exchange(&uncheckedKeys, with: []), SystemClock.monotonic))
        }
        let safeUntil = context.unevictedAt.withLock { $0 }
        earlierUncheckedKeys.removeFirst(earlierUncheckedKeys.prefix { $0.sentAt < safeUntil }.count)
        guard context.isEvicting.load(ordering: .relaxed) else { return }
        for (keys, _) in exchange(&earlierUncheckedKeys, with: []) { writer.doubts.formUnion(keys) }
        (knowsOfEvictions, mayEvict) = (true, true)
    }

    private func publish(isSettled: Bool) throws {
        guard let position else { return }
        if isSettled { settledOffset = position.offset }
        let hasWritten = exchange(&hasSeenWrite, with: false)
        update {
            ($0.writeCount, $0.otherDatabaseCount) = (writeCount, otherDatabaseCount)
            if isSettled { ($0.position, $0.knowsOfEvictions) = (position, knowsOfEvictions) }
            if hasWritten { $0.lastWriteAt = SystemClock.monotonic }
        }
        guard aheadUntil.count > 2 * aheadKeysAtSweep || aheadUntil.count < 1000 else { return }
        aheadUntil = aheadUntil.filter { $0.value > position.offset }
        aheadKeysAtSweep = aheadUntil.count
        guard aheadUntil.count <= Self.aheadKeysMax else {
            throw CopyAgain(reason: "the import has fallen too far behind")
        }
    }
}
