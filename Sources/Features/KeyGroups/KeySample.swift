import Keyspace
import Wire

/// MEMORY SAMPLE count: what `coronet keys` reads.
package struct KeySample: Sendable {
    package struct Key: Sendable {
        /// Nil if the user may not read the key.
        let name: [UInt8]?
        let database: Int
        let bytes: Int
        /// -1 without a deadline.
        let millisLeft: Int64
        let weight: Double
    }

    private let count: Int

    private static var countMax: Int { 1000 }
    /// Longer names are cut.
    private static var nameBytesMax: Int { 256 }

    /// Nil if an error has been written.
    package init?(_ arguments: Arguments, reply: inout ReplyWriter) {
        guard let count = Decimal.parse(arguments[2]), count >= 1, count <= Self.countMax else {
            reply.error("ERR count must be between 1 and \(Self.countMax)")
            return nil
        }
        self.count = Int(count)
    }

    /// One core's keys.
    package func take(from shard: borrowing Shard, at now: UnixMillis, revealing mayRead: (RawSpan) -> Bool)
        -> [Key]
    {
        var keys: [Key] = []
        shard.sampleKeys(count, seed: .random(in: 1 ... .max), at: now) { id, database, weight in
            let key = shard.key(of: id)
            let name = mayRead(key) ? key.extracting(0..<min(key.byteCount, Self.nameBytesMax)).copied() : nil
            keys.append(
                Key(
                    name: name, database: database.number, bytes: shard.bytes(of: id),
                    millisLeft: shard.expiry(of: id).map { max(0, $0.rawValue - now.rawValue) } ?? -1,
                    weight: weight))
        }
        return keys
    }

    package static func write(_ cores: [[Key]], to reply: inout ReplyWriter) {
        reply.array(cores.reduce(0) { $0 + $1.count })
        for key in cores.joined() {
            reply.array(5)
            if let name = key.name { reply.bulk(name.span.raw) } else { reply.null() }
            reply.integer(key.database)
            reply.integer(key.bytes)
            reply.integer(key.millisLeft)
            reply.double(key.weight)
        }
    }
}
