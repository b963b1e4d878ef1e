import Durability
import Keyspace
import Wire

// Values of every type, summed as redis-server sums them: a list in order, the others in any.
extension DataDigest {
    package mutating func mixValue(of id: EntryID, in shard: borrowing Shard) {
        let (kind, isExpiring) = (shard.kind(of: id), shard.expiry(of: id) != nil)
        if kind == .string { return mixValue(shard.value(of: id).copied(), isExpiring: isExpiring) }
        mix([0, 0, 0, kind.rawValue])
        let view = shard.view(of: id)
        view.forEach { element in
            switch kind {
            case .list, .string: mix(element.key.copied())
            case .stream: mixStreamEntry(element, of: view)
            case .set: add(element.key.copied())
            case .sortedSet, .hash:
                var value = ByteBuffer()
                if kind == .hash {
                    value.append(element.value)
                } else {
                    FloatText.append(element.score, to: &value)
                }
                var pair = DataDigest()
                pair.mix(element.key.copied())
                pair.mix(value.bytes.copied())
                if view.deadline(of: element) != nil { pair.add(Array("!!hexpire!!".utf8)) }
                add(pair.bytes)
            }
        }
        if isExpiring { add(Array("!!expire!!".utf8)) }
    }

    /// Consumer groups are left out: they hold times that differ between a primary and its replicas.
    private mutating func mixStreamEntry(_ element: Element, of stream: CollectionView) {
        guard StreamKey.isEntry(element.key) else { return }
        let id = element.streamID
        mix(Array("\(id.millis).\(id.sequence)".utf8))
        StreamFields.forEach(in: element.value, sharing: stream.sharedNames) { name, value in
            mix(name.copied())
            mix(value.copied())
        }
    }

    mutating func addKey(_ id: EntryID, in shard: borrowing Shard) {
        if shard.kind(of: id) == .string {
            let isExpiring = shard.expiry(of: id) != nil
            return addKey(shard.key(of: id).copied(), shard.value(of: id).copied(), isExpiring: isExpiring)
        }
        var digest = DataDigest()
        digest.mix(shard.key(of: id).copied())
        digest.mixValue(of: id, in: shard)
        add(digest.bytes)
    }
}
