import Keyspace
import Wire

/// MEMORY SAMPLE count [VALUES bytes]: what `coronet keys` reads.
package struct KeySample: Sendable {
    package struct Key: Sendable {
        /// Nil if the user may not read the key.
        let name: [UInt8]?
        let database: Int
        let bytes: Int
        /// -1 without a deadline.
        let millisLeft: Int64
        let weight: Double
        /// The beginning of a plain string that could be compressed; empty once the reply has enough of them.
        var value: [UInt8]?
    }

    private let count: Int
    /// For the values of all cores together; nil if none are asked for.
    private var valueBytes: Int?

    private static var countMax: Int { 1000 }
    /// Longer names are cut.
    private static var nameBytesMax: Int { 256 }
    private static var valueBytesMax: Int { 16 << 10 }
    private static var allValueBytesMax: Int { 1 << 20 }

    /// Nil if an error has been written.
    package init?(_ arguments: Arguments, reply: inout ReplyWriter) {
        guard let count = Decimal.parse(arguments[2]), count >= 1, count <= Self.countMax else {
            reply.error("ERR count must be between 1 and \(Self.countMax)")
            return nil
        }
        self.count = Int(count)
        guard arguments.count > 3 else { return }
        guard arguments.count == 5, arguments[3].spells("values") else {
            reply.error("ERR syntax error")
            return nil
        }
        guard let bytes = Decimal.parse(arguments[4]), bytes >= 0, bytes <= Self.allValueBytesMax else {
            reply.error("ERR VALUES must be between 0 and \(Self.allValueBytesMax)")
            return nil
        }
        valueBytes = Int(bytes)
    }

    /// One core's keys.
    /// - Parameter lengths: of the values that the node would compress.
    package func take(
        from shard: borrowing Shard, amongCores coreCount: Int, lengths: ClosedRange<Int>, at now: UnixMillis,
        revealing mayRead: (RawSpan, _ database: Int) -> Bool,
        revealingValue mayGet: (RawSpan, _ database: Int) -> Bool
    ) -> [Key] {
        var (keys, bytesLeft) = ([Key](), (valueBytes ?? 0) / coreCount)
        shard.sampleKeys(count, seed: .random(in: 1 ... .max), at: now) { id, database, weight in
            let key = shard.key(of: id)
            let name =
                mayRead(key, database.number)
                ? key.extracting(0..<min(key.byteCount, Self.nameBytesMax)).copied() : nil
            var value: [UInt8]?
            if valueBytes != nil, shard.kind(of: id) == .string, !shard.isCompressed(id),
                lengths.contains(shard.valueLength(of: id)), mayGet(key, database.number)
            {
                value =
                    bytesLeft > 0 ? shard.value(of: id).extracting(first: Self.valueBytesMax).copied() : []
                bytesLeft -= value?.count ?? 0
            }
            keys.append(
                Key(
                    name: name, database: database.number, bytes: shard.bytes(of: id),
                    millisLeft: shard.expiry(of: id).map { max(0, $0.rawValue - now.rawValue) } ?? -1,
                    weight: weight, value: value))
        }
        return keys
    }

    package func write(_ cores: [[Key]], to reply: inout ReplyWriter) {
        reply.array(cores.reduce(0) { $0 + $1.count })
        for key in cores.joined() {
            reply.array(valueBytes == nil ? 5 : 6)
            if let name = key.name { reply.bulk(name.span.raw) } else { reply.null() }
            reply.integer(key.database)
            reply.integer(key.bytes)
            reply.integer(key.millisLeft)
            reply.double(key.weight)
            guard valueBytes != nil else { continue }
            if let value = key.value { reply.bulk(value.span.raw) } else { reply.null() }
        }
    }
}
