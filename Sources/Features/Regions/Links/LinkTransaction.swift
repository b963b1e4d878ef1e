import CacheTables
import Wire

/// The writes that a passive region has to apply in one step, while they are being collected for one of its primaries.
///
/// It begins with a transaction of the journal. If a key of that is stale, its part can only come with the key's whole value, which
/// includes later transactions. So all later writes join, until no such key is `awaited` any more.
struct LinkTransaction {
    enum Change {
        case write(RegionKey, since: Int64, RegionChannel.WriteKind, bytes: Range<Int>)
        case invalidation(TagInvalidation, database: Int)
    }

    /// What has been collected is sent at each of these limits, so that a peer that lags still makes progress.
    static let countMax = RegionTarget.windowCount / 2
    static let bytesMax = RegionTarget.windowBytes / 2
    static let millisMax: Int64 = 1000

    var changes: [Change] = []
    /// The writes' commands.
    var bytes: [UInt8] = []
    /// When the first change was added.
    var began: Int64 = 0
    /// Stale keys that lack their part of a transaction.
    var awaited: Set<RegionKey> = []

    var isOpen: Bool { !changes.isEmpty || !awaited.isEmpty }
    var isFull: Bool { changes.count >= Self.countMax || bytes.count >= Self.bytesMax }

    mutating func add(_ change: Change, now: Int64) {
        if changes.isEmpty { began = now }
        changes.append(change)
    }
}

extension RegionTarget {
    /// Sends a write, at once or with the transaction that it belongs to.
    func write(
        _ key: RegionKey, since: Int64, as kind: RegionChannel.WriteKind, isInTransaction: Bool,
        on channel: RegionChannel, now: Int64, _ command: (inout ReplyWriter) -> Void
    ) {
        guard admits(key) else { return }
        deletions.sendDue(on: channel, bySlot: isCluster)
        // A transaction cannot hold a piece.
        if case .piece = kind {
            sendCollected()
        } else if takesTransactions, isInTransaction || transaction.isOpen {
            var writer = ReplyWriter()
            command(&writer)
            let start = transaction.bytes.count
            transaction.bytes += writer.buffer.bytes.copied()
            transaction.add(.write(key, since: since, kind, bytes: start..<transaction.bytes.count), now: now)
            if transaction.isFull {
                transaction.awaited = []
                sendCollected()
            }
            return
        }
        channel.write(key, since: since, as: kind, command)
    }

    /// Between two transactions of the journal: sends what has been collected, if it is complete or has waited too long.
    func sendTransaction(now: Int64) {
        guard !transaction.changes.isEmpty else { return }
        if now - transaction.began >= LinkTransaction.millisMax { transaction.awaited = [] }
        if transaction.awaited.isEmpty { sendCollected() }
    }

    /// A cluster takes a transaction only for one slot.
    func sendCollected() {
        guard let channel = open, !transaction.changes.isEmpty else { return }
        let (changes, bytes) = (transaction.changes, transaction.bytes)
        (transaction.changes, transaction.bytes) = ([], [])
        func send(_ change: LinkTransaction.Change) {
            switch change {
            case .write(let key, let since, let kind, let range):
                channel.write(key, since: since, as: kind) { $0.raw(bytes.span.raw.extracting(range)) }
            case .invalidation(let invalidation, let database): channel.send(invalidation, in: database)
            }
        }
        // A full peer refuses the whole transaction, and may need deletions to get room.
        if lacksRoom { deletions.send(on: channel, bySlot: isCluster) }
        let parts =
            isCluster
            ? Dictionary(grouping: changes, by: \.key?.slot).sorted { $0.key ?? 0 < $1.key ?? 0 }.map(\.value)
            : [changes]
        for part in parts {
            if part.count == 1 { send(part[0]) } else { channel.transaction { part.forEach(send) } }
        }
    }

    /// A write to the key has failed, so the renames of it that are under way, or still being collected, may move a wrong value.
    func doubtRenames(of key: RegionKey, now: Int64) {
        channel?.doubtRenames(of: key)
        var doubtful: Set = [key]
        for case .write(let old, let since, .rename(let name), _) in transaction.changes
        where doubtful.contains(old) {
            doubtful.insert(name)
            markStale(name, since: since, now: now)
        }
    }
}

extension LinkTransaction.Change {
    fileprivate var key: RegionKey? { if case .write(let key, _, _, _) = self { key } else { nil } }
}

extension RegionLink {
    /// The reply to MULTI, or to a command behind it.
    func queued(failure: String?, by target: RegionTarget, on channel: RegionChannel) {
        guard let failure, channel.queuingFailure == nil else { return }
        channel.queuingFailure = failure
        if failure.hasPrefix("FENCED ") { target.resync(target.slots, now: context.now) }
        if failure.hasPrefix("OOM ") { target.lacksRoom = true }
        // A full peer closes the connection itself, so that no later transaction gets ahead of this one.
        if failure.hasPrefix("FENCED ") || failure.hasPrefix("OOM ") { failed(channel, reason: failure) }
    }

    /// The reply to EXEC. If the peer has refused the transaction, each of its writes has failed for that reason.
    func committed(_ count: Int, _ reply: Reply, by target: RegionTarget, on channel: RegionChannel) {
        if let replies = reply.items, replies.count == count {
            target.lacksRoom = false
            for reply in replies { received(reply, on: channel) }
            return
        }
        let refusal = reply.failure?.trimmingPrefix("EXECABORT Transaction discarded because of: ")
        queued(failure: refusal.map(String.init), by: target, on: channel)
        guard let reason = channel.queuingFailure.take() else {
            return failed(channel, reason: "malformed EXEC reply")
        }
        for _ in 0..<count where !channel.isClosed {
            guard case .write(let key, _, _, _) = channel.unanswered.first else {
                return failed(channel, reason: reason)
            }
            received(.error(Array(reason.utf8)), on: channel)
            target.awaitValue(of: key)
        }
    }
}
