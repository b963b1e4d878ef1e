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
    private var link: Pipe?
    private var settledOffset = 0
    private var isStreaming = false
    private var nextSignOfLife = Instant.past
    private var attempts = 0
    private var aheadKeysAtSweep = 0

    override var follows: Bool { true }

    override func startOver() {
        super.startOver()
        position = nil
    }

    /// A source drops a replica that is silent.
    override func idle() throws {
        try super.idle()
        if SystemClock.monotonic >= nextSignOfLife { sendSignOfLife() }
    }

    private func sendSignOfLife() {
        (nextSignOfLife, wantsAck) = (SystemClock.monotonic.advanced(byMillis: 500), false)
        let offset = "\(settledOffset)"
        let text =
            isStreaming ? "*3\r\n$8\r\nREPLCONF\r\n$3\r\nACK\r\n$\(offset.utf8.count)\r\n\(offset)\r\n" : "\n"
        // The next read of the link reports its failure, at a point where the copier can resume.
        do { try link?.send(Array(text.utf8)) } catch { link = nil }
    }

    override func copy() throws {
        defer { (link, isStreaming) = (nil, false) }
        let pipe = try synchronize()
        noteContact()
        (isStreaming, attempts) = (true, 0)
        sendSignOfLife()
        try stream(from: pipe)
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
        let pipe = try connect()
        pipe.add(["PSYNC", position?.history ?? "?", position.map { "\($0.offset + 1)" } ?? "-1"])
        try pipe.flush()
        let line = try pipe.line { try waitForSource(at: pipe.address) }
        let words = line.split(separator: " ").map(String.init)
        link = pipe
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
        try takeSnapshot(from: pipe)
        (position, settledOffset) = ((words[1], offset), offset)
        return pipe
    }

    /// To a replica where there is one. After a failure the next server of the shard has its turn.
    private func connect() throws -> Pipe {
        let shard = try currentShard()
        let servers = shard.replicas + [shard.primary]
        let address = servers[attempts % servers.count]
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
        for option in [["listening-port", "0"], ["version", "9.0.0"], ["capa", "eof", "capa", "psync2"]] {
            pipe.add(["REPLCONF"] + option)
        }
        try pipe.exchange(3, wait) { _ in }
        return pipe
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

    private func stream(from pipe: Pipe) throws {
        var reader = CommandReader()
        var silentSeconds = 0
        while true {
            let used = try pipe.input.withBytes { bytes in
                try reader.read(bytes) { arguments, whole in
                    guard let (history, offset) = position else { return }
                    try apply(arguments, whole, endingAt: offset + whole.byteCount)
                    position = (history, offset + whole.byteCount)
                }
            }
            pipe.input.removePrefix(used)
            try publish(isSettled: try settle())
            if wantsAck { sendSignOfLife() }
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

    private func publish(isSettled: Bool) throws {
        guard let position else { return }
        if isSettled { settledOffset = position.offset }
        let hasWritten = exchange(&hasSeenWrite, with: false)
        update {
            ($0.writeCount, $0.otherDatabaseCount) = (writeCount, otherDatabaseCount)
            if isSettled { $0.position = position }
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
