import Wire

// Which function runs each data command. Those that `Executor.dispatch` calls directly have no line here.
extension CommandBody {
    /// Called once for each command, so it is not worth optimising.
    @_optimize(none)
    static func of(_ command: CommandID) -> CommandBody? {
        let body = CommandBody()
        return switch command {
        // Databases
        case .trimslots: body.runs(Keys.trimslots)

        // Geospatial indexes
        case .geoadd: body.runs(Geo.geoadd)
        case .geodist: body.runs(Geo.geodist)
        case .geohash, .geopos: body.runs(Geo.geopos)
        case .georadius, .georadiusbymember, .geosearchstore: body.spans(GeoSearch.self)
        case .georadiusRO, .georadiusbymemberRO, .geosearch: body.runs(GeoSearch.run).spans(GeoSearch.self)

        // Hashes
        case .hdel: body.runs(Hashes.hdel)
        case .hexists: body.runs(Hashes.hexists)
        case .hget: body.runs(Hashes.hget)
        case .hgetall, .hkeys, .hvals: body.runs(Hashes.hgetall)
        case .hincrby: body.runs(Hashes.hincrby)
        case .hincrbyfloat: body.runs(Hashes.hincrbyfloat)
        case .hlen: body.runs(Hashes.hlen)
        case .hmget: body.runs(Hashes.hmget)
        case .hmset, .hset: body.runs(Hashes.hset)
        case .hrandfield: body.runs(Hashes.hrandfield)
        case .hscan: body.runs(Hashes.hscan)
        case .hsetnx: body.runs(Hashes.hsetnx)
        case .hstrlen: body.runs(Hashes.hstrlen)
        case .hexpire, .hexpireat, .hpexpire, .hpexpireat: body.runs(Hashes.hexpire)
        case .hpersist: body.runs(Hashes.hpersist)
        case .httl, .hpttl, .hexpiretime, .hpexpiretime: body.runs(Hashes.httl)
        case .hgetdel: body.runs(Hashes.hgetdel)
        case .hgetex: body.runs(Hashes.hgetex)
        case .hsetex: body.runs(Hashes.hsetex)

        // HyperLogLog
        case .pfadd: body.runs(HyperLogLog.pfadd)
        case .pfcount: body.runs(HyperLogLog.pfcount).spans(HyperLogLogUnion.self)
        case .pfmerge: body.runs(HyperLogLog.pfmerge).spans(HyperLogLogUnion.self)

        // Leases
        case .leaseGet: body.runs(Leases.get)
        case .leaseSet: body.runs(Leases.set)
        case .leaseExtend: body.runs(Leases.extend)
        case .leaseRelease: body.runs(Leases.release)
        case .leaseVoid: body.runs(Leases.voidAll)

        // Lists
        case .blmove, .brpoplpush, .lmove, .rpoplpush: body.runs(ListMove.run).spans(ListMove.self)
        case .blmpop, .blpop, .brpop, .lmpop: body.runs(FirstPop.run).spans(FirstPop.self)
        case .lindex: body.runs(Lists.lindex)
        case .linsert: body.runs(Lists.linsert)
        case .llen: body.runs(Lists.llen)
        case .lpop, .rpop: body.runs(Lists.pop)
        case .lpos: body.runs(Lists.lpos)
        case .lpush, .lpushx, .rpush, .rpushx: body.runs(Lists.push)
        case .lrange: body.runs(Lists.lrange)
        case .lrem: body.runs(Lists.lrem)
        case .lset: body.runs(Lists.lset)
        case .ltrim: body.runs(Lists.ltrim)

        // Regions and transfers
        case .regionApply, .regionMerge: body.runs(RegionWriter.refuse)
        case .restorePiece: body.runsCommands(KeyReceiver.execute)

        // Sets
        case .sadd: body.runs(Sets.sadd)
        case .scard: body.runs(Sets.scard)
        case .sdiff, .sdiffstore, .sinter, .sintercard, .sinterstore, .sunion, .sunionstore:
            body.spans(SetAlgebra.self)
        case .sismember, .smismember: body.runs(Sets.sismember)
        case .smembers: body.runs(Sets.smembers)
        case .smove: body.spans(SetMove.self)
        case .spop: body.runs(Sets.spop)
        case .srandmember: body.runs(Sets.srandmember)
        case .srem: body.runs(Sets.remove)
        case .sscan: body.runs(Sets.sscan)

        // SORT
        case .sort, .sortRO: body.spans(Sort.self)

        // Sorted sets
        case .bzmpop, .bzpopmax, .bzpopmin, .zmpop: body.runs(FirstPop.run).spans(FirstPop.self)
        case .zadd, .zincrby: body.runs(SortedSets.zadd)
        case .zcard: body.runs(SortedSets.zcard)
        case .zcount, .zlexcount: body.runs(SortedSets.zcount)
        case .zdiff, .zdiffstore, .zinter, .zintercard, .zinterstore, .zunion, .zunionstore:
            body.spans(SetAlgebra.self)
        case .zmscore, .zscore: body.runs(SortedSets.zscore)
        case .zpopmax, .zpopmin: body.runs(SortedSets.zpop)
        case .zrandmember: body.runs(SortedSets.zrandmember)
        case .zrange, .zrangebylex, .zrangebyscore, .zrevrange, .zrevrangebylex, .zrevrangebyscore:
            body.runs(SortedRange.run)
        case .zrangestore: body.spans(SortedRange.self)
        case .zrank, .zrevrank: body.runs(SortedSets.zrank)
        case .zrem: body.runs(Sets.remove)
        case .zremrangebylex, .zremrangebyrank, .zremrangebyscore: body.runs(SortedSets.zremrange)
        case .zscan: body.runs(SortedSets.zscan)

        // Streams
        case .xack: body.runs(Streams.xack)
        case .xadd: body.runs(Streams.xadd)
        case .xautoclaim: body.runs(Streams.xautoclaim)
        case .xclaim: body.runs(Streams.xclaim)
        case .xdel: body.runs(Streams.xdel)
        case .xlen: body.runs(Streams.xlen)
        case .xpending: body.runs(Streams.xpending)
        case .xrange, .xrevrange: body.runs(Streams.xrange)
        case .xread, .xreadgroup:
            body.runs(StreamRead.run).spans(StreamRead.self).blocks(when: StreamRead.blocks)
        case .xsetid: body.runs(Streams.xsetid)
        case .xtrim: body.runs(Streams.xtrim)
        case .xackdel, .xdelex: body.runs(Streams.xdelex)
        case .xnack: body.runs(Streams.xnack)
        case .xcfgset: body.runs(Streams.xcfgset)
        case .xidmprecord: body.runs(Streams.xidmprecord)
        case .xgroup: body.runs(Streams.xgroup)
        case .xinfo: body.runs(Streams.xinfo)

        // Strings
        case .delex: body.runs(Strings.delex)
        case .delifeq: body.runs(Strings.delifeq)
        case .digest: body.runs(Strings.digest)
        case .msetex: body.spans(Msetex.self)
        case .increx: body.runs(Strings.increx)

        // Tags
        case .tagSet: body.runs(Tags.set)
        case .tagInvalidate, .tagInvalidatePrefix, .tagApply: body.runs(Tags.invalidate)

        default: nil
        }
    }

    /// The function that runs it on one shard.
    private func runs(_ run: @escaping Run) -> CommandBody { with { $0.run = run } }

    /// A function that says what is journaled in the command's place.
    private func runs(_ run: @escaping RunAndRecord) -> CommandBody { with { $0.runAndRecord = run } }

    /// A function that runs other commands, which are journaled in its place.
    private func runsCommands(_ run: @escaping RunCommands) -> CommandBody { with { $0.runCommands = run } }

    /// How it runs with keys on several cores; on one core too, unless `runs` names a function.
    private func spans(_ command: any SpanningCommand.Type) -> CommandBody { with { $0.spanning = command } }

    /// Which requests may block, if not all do.
    private func blocks(when test: @escaping @Sendable (borrowing Arguments) -> Bool) -> CommandBody {
        with { $0.blocks = test }
    }

    private func with(_ change: (inout CommandBody) -> Void) -> CommandBody {
        var copy = self
        change(&copy)
        return copy
    }
}
