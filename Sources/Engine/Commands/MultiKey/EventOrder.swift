import Keyspace
import Wire

// The order of one command's keyspace events. A command on several shards makes them shard by shard, so it runs on borrowed shards, where
// one core has them all and can sort them.
extension CommandID {
    /// Whether it announces several keys. LMOVE does too, but visits its shards in the order of its events.
    package var announcesSeveralKeys: Bool {
        isRename || [.mset, .msetnx, .msetex, .del, .unlink, .smove].contains(self)
    }
}

extension [KeyEvent] {
    /// Puts the events from `first` on into the order in which Redis sends those of a command.
    package mutating func sort(from first: Int, asIn call: borrowing Call) {
        if call.command.isRename {
            guard let from = self[first...].firstIndex(where: { $0.name.description == "rename_from" }),
                let to = self[first..<from].firstIndex(where: { $0.name.description == "rename_to" })
            else { return }
            return insert(remove(at: from), at: to)
        }
        guard call.command.announcesSeveralKeys else { return }
        var places: [[UInt8]: Int] = [:]
        for index in call.keyIndices.reversed() { places[call.arguments[index].copied()] = index }
        self[first...].sort { places[$0.key] ?? 0 < places[$1.key] ?? 0 }
    }
}
