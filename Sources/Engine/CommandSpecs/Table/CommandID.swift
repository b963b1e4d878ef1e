/// Every command a client can name, family by family. The raw value indexes `CommandTable.specs`.
@usableFromInline package enum CommandID: UInt16, CaseIterable, BitwiseCopyable, Sendable {
    // Strings
    case append, decr, decrby, get, getdel, getex, getrange, getset, incr, incrby, incrbyfloat, lcs,
        mget, mset, msetnx, psetex, set, setex, setnx, setrange, strlen, substr
    // Versions
    case cas, gets
    // Bitmaps
    case bitcount, bitfield, bitfieldRO, bitop, bitpos, getbit, setbit
    // Keys
    case copy, del, dump, exists, keys, move, object, randomkey, rename, renamenx, restore, restoreAsking,
        scan, touch, type, unlink
    // Expiry
    case expire, expireat, expiretime, persist, pexpire, pexpireat, pexpiretime, pttl, ttl
    // Databases
    case dbsize, flushall, flushdb, swapdb
    // Connection
    case asking, auth, echo, hello, ping, quit, readonly, readwrite, reset, select, client, command
    // Transactions
    case discard, exec, multi, unwatch, watch
    // Server
    case bgsave, config, debug, info, lastsave, lolwut, memory, monitor, save, shutdown, time, latency,
        slowlog
    case bgrewriteaof, waitaof
    // Cluster
    case cluster, function
    // Replication
    case replicaof, slaveof, psync, sync, replconf, role, wait, failover
    // Publish/subscribe
    case subscribe, unsubscribe, psubscribe, punsubscribe, ssubscribe, sunsubscribe, publish, spublish, pubsub
    // Migration
    case migrate

    // Memcached
    case leaseVoid
    case mcread, mcalter, mcstore, mcflush, mcstats
    // Leases and hot keys
    case leaseGet, leaseSet, leaseExtend, leaseRelease, hotkeys
    // Access control
    case acl
    // Scripts
    case eval, evalRO, evalsha, evalshaRO, fcall, fcallRO, script
    // Hashes
    case hdel, hexists, hget, hgetall, hincrby, hincrbyfloat, hkeys, hlen, hmget, hmset, hrandfield, hscan,
        hset, hsetnx, hstrlen, hvals, hexpire, hexpireat, hexpiretime, hpersist, hpexpire, hpexpireat,
        hpexpiretime, hpttl, httl
    // Lists
    case blmove, blmpop, blpop, brpop, brpoplpush, lindex, linsert, llen, lmove, lmpop, lpop, lpos, lpush,
        lpushx, lrange, lrem, lset, ltrim, rpop, rpoplpush, rpush, rpushx
    // Sets
    case sadd, scard, sdiff, sdiffstore, sinter, sintercard, sinterstore, sismember, smembers, smismember,
        smove, spop, srandmember, srem, sscan, sunion, sunionstore
    // Sorted sets
    case bzmpop, bzpopmax, bzpopmin, zadd, zcard, zcount, zdiff, zdiffstore, zincrby, zinter, zintercard,
        zinterstore, zlexcount, zmpop, zmscore, zpopmax, zpopmin, zrandmember, zrange, zrangebylex,
        zrangebyscore, zrangestore, zrank, zrem, zremrangebylex, zremrangebyrank, zremrangebyscore, zrevrange,
        zrevrangebylex, zrevrangebyscore, zrevrank, zscan, zscore, zunion, zunionstore
    // Sorting
    case sort, sortRO
    // Streams
    case xack, xadd, xautoclaim, xclaim, xdel, xgroup, xinfo, xlen, xpending, xrange, xread, xreadgroup,
        xrevrange, xsetid, xtrim
    // HyperLogLog
    case pfadd, pfcount, pfmerge
    // Regions
    case region, regionApply, regionMerge, restorePiece
    // Geospatial indexes
    case geoadd, geodist, geohash, geopos, georadius, georadiusRO, georadiusbymember, georadiusbymemberRO,
        geosearch, geosearchstore
    // Redis 8 and Valkey 9
    case delex, delifeq, digest, msetex, hgetdel, hgetex, hsetex, xackdel, xdelex, xnack, trimslots
    case increx, xcfgset, xidmprecord
    // Administration in Redis 8 and Valkey 9
    case clusterscan, commandlog, module

    // Tags
    case tagSet, tagInvalidate, tagInvalidatePrefix, tagApply

    /// Gives a key another name.
    package var isRename: Bool { self == .rename || self == .renamenx }
}
