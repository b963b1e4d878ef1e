import Commands
import Hooks
import Journal
import Keyspace
import Wire

/// Asks the core of a large key for its next piece.
package struct PieceRead: Sendable {
    let reader: KeyReader
    let audience: Journal.Audience
    let origin: CoreID

    /// The key, if it must not be read while it is locked: it may then have writes that are not in the journal yet.
    package var keyToCheck: [UInt8]? { reader.readsLiveKey ? reader.key : nil }
}

// Runs the readers of this core's key senders on their keys' cores.
extension MigrationState {
    /// - Parameter audience: the journal consumer that passes the key's writes to the sender. Empty if the caller holds the key's lock.
    package mutating func drive(_ sender: KeySender, for audience: Journal.Audience) {
        senders.append((sender, audience))
    }

    mutating func continueSenders() {
        for (sender, audience) in senders {
            let key = sender.reader.key
            let keyCore = owner(of: key.span.raw)
            if sender.state != .active {
                actions.append(.send(.thaw(transfer: sender.reader.transfer), to: keyCore))
            }
            guard let reader = sender.beginRead() else { continue }
            actions.append(
                .send(.read(PieceRead(reader: reader, audience: audience, origin: core)), to: keyCore))
        }
        senders.removeAll { $0.sender.state != .active }
    }

    /// On the key's core. A locked key is not read, and its sender asks again.
    package mutating func read(
        _ piece: PieceRead, isLocked: Bool, on shard: inout Shard, journal: Journal, at now: UnixMillis
    ) {
        var reader = piece.reader
        let outcome: KeyReader.Outcome? = isLocked ? nil : reader.read(on: &shard, at: now)
        if !piece.audience.isEmpty, piece.reader.kind == nil, reader.kind != nil {
            var marker = ReplyWriter()
            KeySender.writeMarker(of: reader, to: &marker)
            journal.append(marker.buffer.bytes, for: piece.audience)
        }
        actions.append(.send(.pieceRead(reader, outcome, journalPosition: journal.end), to: piece.origin))
    }
}
