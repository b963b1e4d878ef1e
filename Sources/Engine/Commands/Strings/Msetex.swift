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
        return .write(writes(call))
    }

    static func runOnOneShard(
        _ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter, effects: inout EffectLog
    ) throws(CommandError) -> [KeyWrite] {
        let command = try Msetex(call, version: reply.version)
        guard shard.admits(bytes: command.bytesNeeded) else { throw .outOfMemory }
        var holds = true
        for index in command.keys where command.condition != .always {
            if (shard.find(call, key: index, .alter) != nil) != (command.condition == .present) {
                holds = false
            }
        }
        reply.integer(holds ? 1 : 0)
        guard holds else { return [] }
        // The journal records each write as it is applied.
        if effects.isOn { return command.writes(call) }
        for index in command.keys {
            shard.noteType(ofKey: index, in: call.database, of: call)
            try command.store(call, key: index, on: &shard)
        }
        return []
    }

    private func writes(_ call: borrowing Call) -> [KeyWrite] {
        var writes: [KeyWrite] = []
        for index in keys {
            writes.append(
                .replacing(index, of: call) { [self] call, shard throws(CommandError) in
                    try store(call, key: index, on: &shard)
                })
        }
        return writes
    }

    private func store(_ call: borrowing Call, key index: Int, on shard: inout Shard) throws(CommandError) {
        let (key, value) = (call.arguments[index], call.arguments[index + 1])
        let hash = shard.hash(key)
        let isStored = shard.usingReserve { shard in
            shard.store(
                key, hash, in: call.database, value: value, encoding: .natural(for: value),
                expiry: expiry, at: call.now, touching: call.touches) != nil
        }
        guard isStored else { throw .outOfMemory }
        shard.observeStore(of: key, hash, in: call.database, by: call)
        shard.notify("set", .string, call, key: index)
        if expires { shard.notify("expire", .generic, call, key: index) }
    }
}
