import ClusterProtocol
import Commands
import Hooks
import Journal
import Keyspace
import Reactor
import ReplicationProtocol
import Wire

/// One core's answer in a round of a slot migration.
private struct SlotChunk: Sendable {
    static let bytesMax = 256 << 10
    static let bucketsMax = 128

    let core: Int
    var scanCursor: UInt64?
    /// Changed keys that did not fit.
    var unsent: [[UInt8]]
    var commands: [UInt8] = []
    var commandCount = 0
    var scannedBytes = 0
    /// Keys that were left out for their size.
    var largeKeys: [(key: [UInt8], isScanned: Bool)] = []
}

// The source sends keys in rounds: core 0 asks every core for a bounded chunk. One round at a time keeps each key's states in order.
extension CoreState {
    /// Once a turn on core 0, while there is a sender.
    mutating func continueSending(_ sender: SlotSender, _ bus: ClusterBus) {
        let migrations = bus.machine.migrations
        do throws(ReplicationError) {
            let answers = try sender.takeReplies(&sender.link.input, now: replicationClock)
            if !answers.isEmpty { prepare(bus) }
            for answer in answers { migrations.received(answer) }
            try watch(sender)
            let isCurrent = try sender.readChanges(from: node.journal)
            guard sender.journalCursor != nil else { return }
            if !isCurrent { slice.hasLeftWork = true }
            guard !sender.isRoundUnderWay, migrations.wantsKeys else { return }
            sendLargeKeys(sender)
            let backlog = isCurrent ? sender.backlog : nil
            if migrations.sent(
                keys: sender.keysSent + sender.large.committedCount, bytes: sender.bytesSent, backlog: backlog
            ) {
                prepare(bus)
            } else if sender.hasRoom, sender.large.isSupported != nil, sender.large.purposes.isEmpty {
                beginRound(sender)
            }
        } catch {
            prepare(bus)
            migrations.exportFailed(error.text)
        }
    }

    private mutating func watch(_ sender: SlotSender) throws(ReplicationError) {
        if case .closed(let reason) = sender.link.state {
            throw ReplicationError("the connection to the target was lost: \(reason)")
        }
        let silence = replicationClock - sender.heardAt
        guard silence < SlotSender.silenceMillisMax else {
            throw ReplicationError("the target has not replied for \(silence) ms")
        }
        // Keeps the target's `timeout` from closing a rate-limited connection.
        if silence >= 500, sender.unanswered == 0 { send(["PING"], through: sender) }
    }

    mutating func send(_ command: [String], through sender: SlotSender) {
        var writer = ReplyWriter()
        writer.array(command.count)
        for word in command { writer.bulk(word) }
        links.send(writer.buffer.bytes, on: sender.link)
        sender.commandsSent += 1
    }

    /// Only between rounds, and a round begins only once these commands have left: a key may pass from one to the other.
    private mutating func sendLargeKeys(_ sender: SlotSender) {
        let large = sender.large
        if sender.hasRoom {
            let isLimited =
                sender.bytesPerSecond > 0
                && large.sender.map { large.scanned.contains($0.reader.key) } == true
            let before = large.output.buffer.count
            if !isLimited || instant.nanoseconds >= sender.scanResumesAt {
                large.writePieces(journalPosition: sender.journalPosition, at: now)
            }
            if isLimited { delayScan(of: sender, forBytes: large.output.buffer.count - before) }
            if let next = large.startNext() {
                if sender.bytesPerSecond > 0, large.scanned.contains(next.reader.key) {
                    next.limitPieces(toBytes: max(1024, sender.bytesPerSecond / 10))
                }
                drive(next, for: .migration)
            }
            var commands = ByteBuffer()
            swap(&commands, &large.output.buffer)
            if !commands.isEmpty { links.send(commands.bytes, on: sender.link) }
            sender.bytesSent += commands.count
            for purpose in large.purposes {
                sender.awaited.append((sender.commandsSent, purpose))
                sender.commandsSent += 1
            }
            large.purposes = []
        }
        for key in large.released { sender.noteChange(of: key) }
        large.released = []
    }

    private func delayScan(of sender: SlotSender, forBytes count: Int) {
        guard sender.bytesPerSecond > 0 else { return }
        // Up to 10 ms of lateness is made up for.
        let start = max(sender.scanResumesAt, instant.nanoseconds - min(instant.nanoseconds, 10_000_000))
        sender.scanResumesAt = start + UInt64(count * 1_000_000 / sender.bytesPerSecond) * 1000
    }

    private mutating func beginRound(_ sender: SlotSender) {
        let changes = sender.takeChanges()
        let mayScan =
            sender.isScanning && instant.nanoseconds >= sender.scanResumesAt
            && sender.large.scanned.count < LargeKeyTracker.scannedMax
        guard mayScan || !changes.isEmpty else { return }
        var chunks = (0..<coreCount).map {
            SlotChunk(core: $0, scanCursor: sender.scanCursors[$0], unsent: [])
        }
        for key in changes { chunks[owner(of: key.span.raw).index].unsent.append(key) }
        // Under a rate limit a round scans about 50 ms worth of keys.
        let share = sender.bytesPerSecond > 0 ? sender.bytesPerSecond / 20 / coreCount + 1 : .max
        let (job, slots, scanBytes) = (sender.job, sender.slots, mayScan ? min(share, SlotChunk.bytesMax) : 0)
        let tracked = sender.large.isSupported == true ? sender.large.stages : nil
        sender.isRoundUnderWay = true
        collectFromCores { [chunks] state in
            state.fill(chunks[state.id.index], from: slots, scanBytes: scanBytes, tracked: tracked)
        } then: { state, chunks in
            if let sender = state.slotSender(of: job) { state.endRound(sender, chunks) }
        }
    }

    private mutating func endRound(_ sender: SlotSender, _ chunks: [SlotChunk]) {
        sender.isRoundUnderWay = false
        for chunk in chunks {
            let commands = chunk.commands
            if !commands.isEmpty { links.send(commands.span.raw, on: sender.link) }
            sender.scanCursors[chunk.core] = chunk.scanCursor
            sender.commandsSent += chunk.commandCount
            sender.keysSent += chunk.commandCount
            sender.bytesSent += commands.count
            for key in chunk.unsent { sender.noteChange(of: key) }
            for (key, isScanned) in chunk.largeKeys { sender.large.add(key, isScanned: isScanned) }
            delayScan(of: sender, forBytes: chunk.scannedBytes)
        }
    }

    /// On any core. A key that a transaction holds is read as it is: the transaction's journal entry has it sent again.
    /// - Parameter tracked: the large keys that are known already. Nil if the target needs every key whole.
    private mutating func fill(
        _ request: SlotChunk, from slots: SlotSet, scanBytes: Int, tracked: [[UInt8]: LargeKeyTracker.Stage]?
    ) -> SlotChunk {
        let database = DatabaseIndex(rawValue: 0)
        var chunk = request
        var batch = EffectLog.batch(isOn: true)
        var entries: [EntryID] = []
        var name = ByteBuffer()
        for _ in 0..<SlotChunk.bucketsMax {
            guard let cursor = chunk.scanCursor, batch.count < scanBytes else { break }
            entries.removeAll(keepingCapacity: true)
            let next = shard.scan(in: database, from: cursor, into: &entries)
            chunk.scanCursor = next == 0 ? nil : next
            for entry in entries where slots.contains(Int(Slot.of(key: shard.key(of: entry)).rawValue)) {
                name.removeAll()
                name.append(shard.key(of: entry))
                if leavesOut(name.bytes, isScanned: true, tracked, &chunk) { continue }
                batch.restate(name.bytes, shard.hash(name.bytes), in: database, at: now, on: &shard)
            }
        }
        chunk.scannedBytes = batch.count
        while batch.count - chunk.scannedBytes < SlotChunk.bytesMax, let key = chunk.unsent.popLast() {
            if leavesOut(key.span.raw, isScanned: false, tracked, &chunk) { continue }
            let before = batch.count
            batch.restate(key.span.raw, shard.hash(key.span.raw), in: database, at: now, on: &shard)
            if batch.count == before { batch.remove(key.span.raw, in: database, at: now) }
        }
        chunk.commands = batch.writer.buffer.bytes.copied()
        chunk.commandCount = batch.commandCount
        return chunk
    }

    private mutating func leavesOut(
        _ key: RawSpan, isScanned: Bool, _ tracked: [[UInt8]: LargeKeyTracker.Stage]?,
        _ chunk: inout SlotChunk
    ) -> Bool {
        guard let tracked else { return false }
        if !tracked.isEmpty, tracked[key.copied()] != nil { return true }
        guard let id = shard.find(key, shard.hash(key), in: DatabaseIndex(rawValue: 0), at: now, .peek),
            KeyReader.isLarge(id, in: shard)
        else { return false }
        chunk.largeKeys.append((key.copied(), isScanned))
        return true
    }
}
