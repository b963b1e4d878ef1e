import Commands
import Durability
import Hooks
import Keyspace
import Wire

/// What one core has made of its keys of a MIGRATE. Keys are given by their argument index.
package struct SerializedKeys: Sendable {
    /// A RESTORE for each of `found`.
    var commands: [UInt8] = []
    var found: [Int] = []
    /// Left out for their size.
    var large: [Int] = []
    var withFieldTTLs: [Int] = []
}

/// Keys of a MIGRATE, and what their cores do with them while they are locked.
package struct KeySelection: Sendable {
    package let transfer: UInt64
    let origin: CoreID
    package let request: RequestCopy
    package let database: DatabaseIndex
    /// For each core, the argument indices of its keys.
    package internal(set) var byCore: [[Int]]
    let replaces: Bool
    let isCluster: Bool
    var dialect = RDBDialect.redis

    func serialize(_ indices: [Int], leavesLarge: Bool, on shard: inout Shard, at now: UnixMillis)
        -> SerializedKeys
    {
        var keys = SerializedKeys()
        var writer = ReplyWriter()
        for index in indices {
            let dump = RequestCopy(bytes: request.bytes, ranges: [request.ranges[0], request.ranges[index]])
            let arguments = dump.arguments
            let hash = shard.hash(arguments[1])
            guard let entry = shard.find(arguments[1], hash, in: database, at: now, .peek) else { continue }
            if leavesLarge, KeyReader.isLarge(entry, in: shard) {
                keys.large.append(index)
                continue
            }
            writer.array(replaces ? 5 : 4)
            writer.bulk((isCluster ? "RESTORE-ASKING" : "RESTORE") as StaticString)
            writer.bulk(arguments[1])
            writer.bulk(integer: shard.expiry(of: entry).map { max(1, $0.rawValue - now.rawValue) } ?? 0)
            if shard.kind(of: entry) == .hash, shard.view(of: entry).deadlineCount > 0 {
                keys.withFieldTTLs.append(index)
                DumpPayload.writeBulk(to: &writer) {
                    DumpPayload.append(shard.view(of: entry), in: dialect, compressing: true, to: &$0)
                }
            } else {
                Executor.execute(
                    Call(.dump, arguments, hash: hash, database: database, now: now), on: &shard,
                    reply: &writer)
            }
            if replaces { writer.bulk("REPLACE" as StaticString) }
            keys.found.append(index)
        }
        keys.commands = writer.buffer.bytes.copied()
        return keys
    }

    func delete(_ indices: [Int], from shard: inout Shard, effects: inout EffectLog, at now: UnixMillis) {
        let arguments = request.arguments
        if effects.isOn { effects.noteRemovals(of: &shard, at: now) }
        for index in indices {
            guard let entry = shard.locate(arguments[index], shard.hash(arguments[index]), in: database)
            else { continue }
            shard.remove(entry, in: database)
            shard.notify("del", .generic, key: arguments[index], in: database.number)
            if effects.isOn { effects.remove(arguments[index], in: database, at: now) }
        }
    }
}
