import Commands
import Journal
import Keyspace
import Wire

// Runs the readers of this core's key senders on their keys' cores.
extension CoreState {
    /// - Parameter audience: the journal consumer that passes the key's writes to the sender. Empty if the caller holds the key's lock.
    mutating func drive(_ sender: KeySender, for audience: Journal.Audience) {
        keyTransfers.senders.append((sender, audience))
    }

    /// Once a turn, after the senders' owners have taken their pieces.
    mutating func continueKeySenders() {
        let origin = id
        for (sender, audience) in keyTransfers.senders {
            let (key, transfer) = (sender.reader.key, sender.reader.transfer)
            let core = owner(of: key.span.raw)
            if sender.state != .active { tell(core) { $0.shard.thawCollection(transfer) } }
            guard let reader = sender.beginRead() else { continue }
            tell(core) { state in
                var advanced = reader
                let outcome = state.readPiece(with: &advanced, for: audience)
                let position = state.node.journal.end
                state.tell(origin) { [advanced] state in
                    let sender = state.keyTransfers.senders.first { $0.sender.reader.transfer == transfer }?
                        .sender
                    sender?.finishRead(advanced, outcome, position: position)
                }
            }
        }
        keyTransfers.senders.removeAll { $0.sender.state != .active }
    }

    /// On the key's core. Nil while the key is locked, since it may then have writes that are not in the journal yet.
    private mutating func readPiece(with reader: inout KeyReader, for audience: Journal.Audience)
        -> KeyReader.Outcome?
    {
        let (key, isOpen, time) = (reader.key, reader.kind != nil, now)
        guard !audience.isEmpty else { return reader.read(on: &shard, at: time) }
        if reader.readsLiveKey, !ordering.locks.isIdle,
            ordering.locks.isLocked(.init(hash: shard.hash(key.span.raw).rawValue))
        {
            return nil
        }
        publishEffects()
        let outcome = reader.read(on: &shard, at: time)
        if !isOpen, reader.kind != nil {
            var marker = ReplyWriter()
            KeySender.writeMarker(of: reader, to: &marker)
            node.journal.append(marker.buffer.bytes, for: audience)
        }
        return outcome
    }
}
