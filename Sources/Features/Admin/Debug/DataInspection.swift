import Durability
import Keyspace
import Wire

/// DEBUG OBJECT, DIGEST and DIGEST-VALUE: questions about the data in the shards.
package struct DataInspection: Sendable {
    enum Kind: Sendable { case object, digest, digestValues }

    /// What one shard has found.
    package struct Answer: Sendable {
        /// By place in `keys`.
        fileprivate var texts: [Int: String] = [:]
        /// By database; nil for one without keys.
        fileprivate var digests: [DataDigest?] = []
    }

    let kind: Kind
    package let keys: [[UInt8]]

    /// - Parameter owned: the places in `keys` of those that belong to this shard.
    package func answer(
        from shard: inout Shard, owned: [Int], in database: DatabaseIndex, databaseCount: Int,
        at now: UnixMillis
    ) -> Answer {
        var answer = Answer()
        if kind == .digest {
            for number in 0..<databaseCount {
                answer.digests.append(Self.digest(of: DatabaseIndex(number: number), in: shard))
            }
        }
        for place in owned {
            let key = keys[place]
            let hash = shard.hash(key.span.raw)
            guard let entry = shard.locate(key.span.raw, hash, in: database) else { continue }
            if kind == .object {
                answer.texts[place] = Self.describe(entry, in: &shard, at: now)
            } else {
                var digest = DataDigest()
                digest.mixValue(of: entry, in: shard)
                answer.texts[place] = digest.text
            }
        }
        return answer
    }

    package func write(_ answers: [Answer], to reply: inout ReplyWriter) {
        let texts = keys.indices.map { place in answers.compactMap { $0.texts[place] }.first }
        switch kind {
        case .object: if let text = texts[0] { reply.status(text) } else { reply.error("ERR no such key") }
        case .digestValues:
            reply.array(texts.count)
            for text in texts { reply.status(text ?? DataDigest.zero.text) }
        case .digest:
            var sums: [DataDigest?] = []
            for number in 0..<(answers.first?.digests.count ?? 0) {
                let shares = answers.compactMap { $0.digests[number] }
                sums.append(shares.isEmpty ? nil : shares.reduce(into: DataDigest()) { $0.combine($1) })
            }
            reply.status(DataDigest.ofDatabases(sums).text)
        }
    }

    private static func describe(_ entry: EntryID, in shard: inout Shard, at now: UnixMillis) -> String {
        let idle = shard.idleSeconds(of: entry, at: now)
        let clock = (Int(now.rawValue / 1000) - idle) & 0xFF_FFFF
        return "Value at:0x\(String(entry.handle.rawValue, radix: 16)) refcount:1 "
            + "encoding:\(shard.encodingName(of: entry)) "
            + "serializedlength:\(DumpPayload.valueBytes(of: entry, in: shard)) "
            + "lru:\(clock) lru_seconds_idle:\(idle)"
    }

    /// The sum of a database's keys in this shard; nil if there are none.
    private static func digest(of database: DatabaseIndex, in shard: borrowing Shard) -> DataDigest? {
        guard shard.count(in: database) > 0 else { return nil }
        var sum = DataDigest()
        var ids: [EntryID] = []
        var cursor: UInt64 = 0
        repeat {
            ids.removeAll(keepingCapacity: true)
            cursor = shard.scan(in: database, from: cursor, into: &ids)
            for id in ids { sum.addKey(id, in: shard) }
        } while cursor != 0
        return sum
    }
}
