import Commands
import Keyspace

/// The stale keys of one target that are too large for an export. They are sent in pieces, one key at a time.
struct LargeKeyQueue {
    /// A full sync sends its large keys last, unless more than these are waiting. Then it pauses for them.
    static let waitingMax = 1024
    /// Unacknowledged pieces: up to 8 MiB, for a link with a long round trip.
    static let window = 32

    /// False once the peer has refused RESTORE.PIECE on this connection. Large keys then travel whole.
    var isSupported = true
    var waiting: ArraySlice<RegionKey> = []
    /// The waiting keys and the current one.
    var keys: Set<RegionKey> = []
    var current: (key: RegionKey, sender: KeySender)?
    /// The partial keys of failed transfers, to be deleted in the other region.
    var obsolete: [RegionKey] = []
    /// The large keys of a full sync have not all been acknowledged.
    var endsSync = false

    mutating func discard(_ name: [UInt8], in database: Int) {
        let key = RegionKey(database: database, name: name)
        if !obsolete.contains(key) { obsolete.append(key) }
    }
}

extension RegionLink {
    /// Whether the link ignores the journal.
    var hasNoTargets: Bool { targets.isEmpty }

    var isSendingLargeKey: Bool { targets.contains { $0.large.current != nil } }

    /// Sends the pieces that are ready. Returns the senders that have started, for the driver to run.
    func sendLargeKeys(journalPosition: Int64) -> [KeySender] {
        var started: [KeySender] = []
        for target in targets {
            // A piece must not overtake an earlier write to its key.
            guard let channel = target.open, target.transaction.changes.isEmpty else { continue }
            if let current = target.large.current, current.sender.state != .active { target.cancelTransfer() }
            for key in target.large.obsolete where target.slots.contains(key.slot) {
                channel.delete([key], as: .cleanup)
            }
            target.large.obsolete = []
            target.deletions.sendDue(on: channel, bySlot: target.isCluster)
            if target.hasRoom { sendPieces(to: target, on: channel, journalPosition: journalPosition) }
            if target.retryAt <= context.now, let sender = target.startTransfer() { started.append(sender) }
            if target.large.keys.isEmpty, channel.pieceCount == 0 { target.large.endsSync = false }
        }
        return started
    }

    private func sendPieces(to target: RegionTarget, on channel: RegionChannel, journalPosition: Int64) {
        guard let (key, sender) = target.large.current else { return }
        let (since, now) = (target.stale[key] ?? context.now, UnixMillis(rawValue: context.clockMillis))
        while sender.hasCommand(journalPosition: journalPosition) {
            channel.write(key, since: since, as: .piece(partialKey: sender.partialKey)) {
                sender.writeNext(to: &$0, at: now)
            }
        }
        if sender.state == .committed { target.markFresh(key) }
    }

    /// The reply to a piece, or to a write that was sent as one.
    func pieceAnswered(_ key: RegionKey, partialKey: [UInt8]?, failure: String?, by target: RegionTarget) {
        if let failure, KeySender.isUnsupported(failure) { target.large.isSupported = false }
        guard let partialKey else { return }
        let sender = target.large.current.flatMap { $0.sender.partialKey == partialKey ? $0.sender : nil }
        sender?.acknowledge()
        guard let failure else { return }
        if sender != nil { target.cancelTransfer() }
        target.large.discard(partialKey, in: key.database)
        // The old value is served until the new one is complete, unless there is no room for both.
        if failure.hasPrefix("OOM "), let channel = target.open, target.large.current?.key != key {
            channel.delete([key], as: .cleanup)
        }
    }
}
