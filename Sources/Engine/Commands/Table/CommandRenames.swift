import Wire

/// The effect of `rename-command`: the names by which clients call commands. Fixed once the node has started.
package struct CommandRenames: Sendable {
    /// Why a command cannot be renamed.
    package enum Failure: Error {
        case unknownCommand, nameTaken
    }

    /// Commands that clients cannot call by their original name.
    package private(set) var hidden: Set<CommandID> = []
    /// New names, in lower case.
    private var aliases: [[UInt8]: CommandID] = [:]
    private var aliasLengthMax = 0

    /// No command is renamed.
    package init() {}

    /// Gives the command that is now called `old` another name; an empty one disables it.
    package mutating func rename(_ old: String, to new: String) throws(Failure) {
        let (oldName, newName) = (Self.lowercased(Array(old.utf8)), Self.lowercased(Array(new.utf8)))
        guard let command = find(oldName.span.raw) else {
            // A misspelt name must not leave a command enabled unnoticed.
            guard Self.otherRedisCommands.contains(Substring(old.lowercased())) else { throw .unknownCommand }
            return
        }
        guard newName == oldName || find(newName.span.raw) == nil else { throw .nameTaken }
        hidden.insert(command)
        aliases[oldName] = nil
        if !newName.isEmpty { aliases[newName] = command }
        aliasLengthMax = max(aliasLengthMax, newName.count)
    }

    /// The command that a client calls by this name, in any letter case.
    package func find(_ name: RawSpan) -> CommandID? {
        if let command = CommandTable.find(name), !hidden.contains(command) { return command }
        return name.byteCount <= aliasLengthMax ? aliases[Self.lowercased(name.copied())] : nil
    }

    /// The commands that clients can call by some name.
    var enabledSpecs: [CommandSpec] {
        CommandTable.specs.filter { !hidden.contains($0.id) || aliases.values.contains($0.id) }
    }

    private static func lowercased(_ name: [UInt8]) -> [UInt8] {
        name.map { $0 &- UInt8(ascii: "A") < 26 ? $0 | 0x20 : $0 }
    }

    /// Redis commands that a configuration may rename even where the command table lacks them.
    private static let otherRedisCommands = Set(
        """
        acl blmove blmpop blpop brpop brpoplpush bzmpop bzpopmax bzpopmin eval eval_ro evalsha evalsha_ro failover
        fcall fcall_ro geoadd geodist geohash geopos georadius georadius_ro georadiusbymember georadiusbymember_ro
        geosearch geosearchstore hdel hexists hexpire hexpireat hexpiretime hget hgetall hgetdel hgetex hincrby
        hincrbyfloat hkeys hlen hmget hmset hpersist hpexpire hpexpireat hpexpiretime hpttl hrandfield hscan hset
        hsetex hsetnx hstrlen httl hvals lindex linsert llen lmove lmpop lpop lpos lpush lpushx lrange lrem lset
        ltrim module pfadd pfcount pfdebug pfmerge pfselftest psubscribe psync publish pubsub punsubscribe
        replconf replicaof role rpop rpoplpush rpush rpushx sadd scard script sdiff sdiffstore sinter sintercard
        sinterstore sismember slaveof smembers smismember smove sort sort_ro spop spublish srandmember srem sscan
        ssubscribe stralgo subscribe sunion sunionstore sunsubscribe sync unsubscribe wait xack xadd xautoclaim
        xclaim xdel xgroup xinfo xlen xpending xrange xread xreadgroup xrevrange xsetid xtrim zadd zcard zcount
        zdiff zdiffstore zincrby zinter zintercard zinterstore zlexcount zmpop zmscore zpopmax zpopmin zrandmember
        zrange zrangebylex zrangebyscore zrangestore zrank zrem zremrangebylex zremrangebyrank zremrangebyscore
        zrevrange zrevrangebylex zrevrangebyscore zrevrank zscan zscore zunion zunionstore
        """.split(whereSeparator: \.isWhitespace))
}
