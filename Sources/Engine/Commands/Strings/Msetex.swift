import Keyspace
import Wire

/// MSETEX count key value ... [NX | XX] [EX | PX | EXAT | PXAT time | KEEPTTL]
///
/// All keys or none: each shard says whether it has room before any of them writes. Journaled as one SET for each key.
struct Msetex: SpanningCommand {
    private let keys: StrideTo<Int>
    private let condition: SetOptions.Condition
    private let expiry: ExpiryChange
    private let expires: Bool
    /// If all keys lay on one shard.
    private let bytesNeeded: Int

    init(_ call: borrowing Call, version: RESPVersion) throws(CommandError) {
        guard let count = Decimal.parse(call.arguments[1]), count > 0, count <= Int32.max else {
            throw .message("ERR invalid numkeys value")
        }
        let end = 2 + 2 * Int(count)
        guard end <= call.arguments.count else { throw .message("ERR wrong number of key-value pairs") }
        let options = try SetOptions(call.arguments, from: end, of: .msetex)
        keys = stride(from: 2, to: end, by: 2)
        var bytes = 0
        for index in 2..<end { bytes += call.arguments[index].byteCount + 32 }
        bytesNeeded = bytes
        condition = options.condition
        expiry = try options.expiryChange(call)
        expires = options.expiry != .none && options.expiry != .keep
    }

    /// Whether the key exists.
    func read(_ call: borrowing Call, key index: Int, on shard: inout Shard, journal: inout Records)
        throws(CommandError) -> Bool
    {
        guard shard.admits(bytes: bytesNeeded) else { throw .outOfMemory }
        return shard.find(call, key: index, .alter) != nil
    }

    mutating func decide(_ call: borrowing Call, _ pieces: Pieces<Bool>, reply: inout ReplyWriter)
        throws(CommandError) -> Decision
    {
        let exists = try pieces.all()
        guard condition == .always || exists.allSatisfy({ $0 == (condition == .present) }) else {
            reply.integer(0)
            return .done
        }
        reply.integer(1)
        var writes: [KeyWrite] = []
        for index in keys {
            let write = KeyWrite.replacing(index, of: call) {
                [expiry, expires] call, shard throws(CommandError) in
                let (key, value) = (call.arguments[index], call.arguments[index + 1])
                let isStored = shard.usingReserve { shard in
                    shard.store(
                        key, shard.hash(key), in: call.database, value: value, encoding: .natural(for: value),
                        expiry: expiry, at: call.now, touching: call.touches) != nil
                }
                guard isStored else { throw .outOfMemory }
                shard.notify("set", .string, call, key: index)
                if expires { shard.notify("expire", .generic, call, key: index) }
            }
            writes.append(write)
        }
        return .write(writes)
    }
}
