import Commands
import Wire

/// A form of a command. `$` and a letter stand for a key of a `Family`, `$k` for any key, and `#` for a value (see `Generator.word`).
/// A capital letter marks a key that a write only reads.
/// A leading `~` says that the elements of the reply have no order, and `?` that the reply depends on chance or on the node's layout.
struct Template: Sendable {
    let words: [String]
    let command: CommandID
    let isUnordered: Bool
    let isChecked: Bool
    let writes: Bool
    let blocks: Bool
    /// It concerns keys that it does not name.
    let isForWholeShards: Bool

    init(_ text: String) {
        (isUnordered, isChecked) = (text.hasPrefix("~"), !text.hasPrefix("?"))
        words = text.drop { "~?".contains($0) }.split(separator: " ").map(String.init)
        let name = Array(words[0].utf8)
        guard let found = CommandTable.find(name.span.raw) else {
            preconditionFailure("no such command: \(text)")
        }
        let profile = CommandTable.profile(of: found)
        (command, writes) = (found, profile.flags.contains(.write))
        blocks = profile.flags.contains(.blocking) && found != .xread && found != .xreadgroup
        isForWholeShards = words.contains("BY") || !words.contains { $0.hasPrefix("$") }
    }

    var families: [Family] {
        words.compactMap { $0.hasPrefix("$") ? Family(rawValue: $0.dropFirst().lowercased()) : nil }
    }
}

/// Keys that are meant for one type. Their names begin with this letter.
enum Family: String, CaseIterable, Sendable {
    case string = "s"
    case list = "l"
    case hash = "h"
    case set = "t"
    case sortedSet = "z"
    case stream = "x"
    case hyperLogLog = "p"
    case geo = "g"
}

extension Template {
    private static func list(_ text: String) -> [Template] {
        text.split { $0 == "\n" || $0 == ";" }.map { Template(String($0.drop { $0 == " " })) }
    }

    /// What most applications send. Each seed has about half of these.
    static let common = list(
        """
        GET $s; GET $s; SET $s #v; SET $s #v PX #ms; SET $s #v NX PX #ms; SET $s #v PXAT #at; APPEND $s #m; PEXPIRE $k #ms
        MGET $s $s; MGET $s $s $s $k; MSET $s #v $s #v; MSET $s #v $s #v $s #v; DEL $k $k; EXISTS $k $k $k; RENAME $s $s
        SETRANGE $s #big #m; MSETNX $s #v $s #v; PTTL $k
        """)

    /// The rest of the command table.
    static let rare = list(
        """
        DECR $s; DECRBY $s #n; GETDEL $s; GETEX $s PX #ms; GETEX $s PERSIST; GETRANGE $s 0 #n; GETSET $s #v; INCR $s; INCRBY $s #n
        INCRBYFLOAT $s 1.5; PSETEX $s #ms #v; SETEX $s 1 #v; SETNX $s #v; STRLEN $s; SUBSTR $s 0 #n; SET $s #n KEEPTTL GET; ?GETS $s
        BITCOUNT $s; BITFIELD $s INCRBY u8 #big 1; BITFIELD_RO $s GET u8 0; BITOP OR $s $S $S; BITPOS $s 1; GETBIT $s #n
        SETBIT $s #bits 1; COPY $K $k REPLACE; COPY $K $k DB #db; ?DUMP $k; MOVE $k #db; ?OBJECT ENCODING $k; ?MEMORY USAGE $k
        RENAME $k $k; RENAMENX $k $k; RESTORE $s #ms #dump REPLACE; TOUCH $k $k; TYPE $k; UNLINK $k $k $k; DEL $k; ?LCS $p $p LEN
        EXPIRE $k 1; EXPIREAT $k #second; EXPIRETIME $k; PERSIST $k; PEXPIREAT $k #at; PEXPIRETIME $k; TTL $k; PEXPIRE $k 0
        DELEX $s IFNE #m; DELIFEQ $s #n; DIGEST $s; MSETEX 2 $s #v $s #v PX #ms; INCREX $s PX #ms; ?LEASE.GET $s #ms PEEK
        MCREAD $s get; MCALTER $s delete; TAG.SET $s #v TAGS #m; TAG.SET $s #v PX #ms TAGS #m #m
        ~KEYS *{*; ?DBSIZE; ?SCAN 0; ?RANDOMKEY; FLUSHALL; FLUSHDB; SWAPDB 0 1; ?TAG.INVALIDATE #m; ?TAG.INVALIDATEPREFIX #m
        HDEL $h #m; HEXISTS $h #m; HGET $h #m; ~HGETALL $h; HINCRBY $h #m #n; HINCRBYFLOAT $h #m 1.5; ~HKEYS $h; ?HLEN $h
        HMGET $h #m #m; HMSET $h #m #v; ?HRANDFIELD $h; ?HSCAN $h 0; HSET $h #m #v; HSET $h #m #n; HSETNX $h #m #v; HSTRLEN $h #m
        ~HVALS $h; HGETDEL $h FIELDS 1 #m; HEXPIRETIME $h FIELDS 1 #m; HPERSIST $h FIELDS 1 #m; HPEXPIRETIME $h FIELDS 1 #m
        HPTTL $h FIELDS 1 #m; HTTL $h FIELDS 1 #m; HEXPIRE $h 1000000 FIELDS 1 #m; HEXPIREAT $h 4000000000 FIELDS 1 #m
        HPEXPIRE $h #field FIELDS 1 #m; HPEXPIREAT $h 4000000000000 FIELDS 1 #m; HGETEX $h PX #field FIELDS 1 #m
        HSETEX $h PX #field FIELDS 1 #m #v
        LINDEX $l 0; LINSERT $l BEFORE #m #v; LLEN $l; LMOVE $l $l LEFT RIGHT; LMPOP 2 $l $l LEFT; LPOP $l; LPOS $l #m; LPUSH $l #v
        LPUSHX $l #v; LRANGE $l 0 -1; LREM $l 0 #m; LSET $l 0 #v; LTRIM $l 0 #n; RPOP $l; RPOPLPUSH $l $l; RPUSH $l #m #v; RPUSH $l #v
        RPUSHX $l #v; BLMOVE $l $l LEFT RIGHT #wait; BLMPOP #wait 2 $l $l LEFT; BLPOP $l $l #wait; BRPOP $l #wait; BRPOPLPUSH $l $l #wait
        SORT $L ALPHA STORE $l; SORT_RO $l ALPHA; SORT $t BY nosuch* ALPHA LIMIT 0 0
        SADD $t #m #m; SADD $t #v; SCARD $t; ~SDIFF $t $t; SDIFFSTORE $t $T $T; ~SINTER $t $t; SINTERCARD 2 $t $t; SINTERSTORE $t $T $T
        SISMEMBER $t #m; ~SMEMBERS $t; SMISMEMBER $t #m #m; SMOVE $t $t #m; SPOP $t; ?SRANDMEMBER $t; SREM $t #m; ?SSCAN $t 0
        ~SUNION $t $t $t; SUNIONSTORE $t $T $T
        ZADD $z #n #m #n #m; ZADD $z #n #v; ZCARD $z; ZCOUNT $z 0 #n; ZDIFF 2 $z $z; ZDIFFSTORE $z 2 $Z $Z; ZINCRBY $z #n #m
        ZINTER 2 $z $z; ZINTERCARD 2 $z $z; ZINTERSTORE $z 2 $Z $Z; ?ZLEXCOUNT $z - +; ZMPOP 2 $z $z MIN; ZMSCORE $z #m #m; ZPOPMAX $z
        ZPOPMIN $z; ?ZRANDMEMBER $z; ZRANGE $z 0 -1; ?ZRANGEBYLEX $z - +; ZRANGEBYSCORE $z 0 #n; ZRANGESTORE $z $Z 0 -1; ZRANK $z #m
        ZREM $z #m; ZREMRANGEBYLEX $z - +; ZREMRANGEBYRANK $z 0 0; ZREMRANGEBYSCORE $z 0 2; ZREVRANGE $z 0 -1; ?ZREVRANGEBYLEX $z + -
        ZREVRANGEBYSCORE $z #n 0; ZREVRANK $z #m; ?ZSCAN $z 0; ZSCORE $z #m; ZUNION 2 $z $z; ZUNIONSTORE $z 2 $Z $Z
        BZMPOP #wait 2 $z $z MIN; BZPOPMAX $z $z #wait; BZPOPMIN $z #wait
        XADD $x * f #v; XADD $x MAXLEN 3 * f #m; XADD $x #id f #m; XDEL $x #id; XLEN $x; XRANGE $x - +; XREVRANGE $x + -; XTRIM $x MAXLEN 1
        XREAD STREAMS $x $x 0 0; XGROUP CREATE $x g 0 MKSTREAM; XREADGROUP GROUP g #m COUNT 1 STREAMS $x >; XACK $x g #id
        XCLAIM $x g #m 0 #id; XAUTOCLAIM $x g #m 0 0; XPENDING $x g; ?XINFO GROUPS $x; XSETID $x #id; XACKDEL $x g IDS 1 #id
        XDELEX $x IDS 1 #id; XNACK $x g FAIL IDS 1 #id; XCFGSET $x IDMP-MAXSIZE #n
        PFADD $p #m; ?PFCOUNT $p $p; PFMERGE $p $P $P
        GEOADD $g #n #n #m; GEODIST $g #m #m; GEOHASH $g #m; GEOPOS $g #m; GEORADIUS $G 5 5 500 km ASC STORE $g
        ~GEORADIUS_RO $g 5 5 500 km; ~GEORADIUSBYMEMBER $g #m 500 km; ~GEORADIUSBYMEMBER_RO $g #m 500 km
        ~GEOSEARCH $g FROMLONLAT 5 5 BYRADIUS 500 km; GEOSEARCHSTORE $g $G FROMLONLAT 5 5 BYRADIUS 500 km
        """)

    /// Jobs that store large results under few names.
    static let results = list("COPY $S $s REPLACE; BITOP OR $s $S $S; SETRANGE $s #big #m")

    /// They need no memory, so with only these no key may be evicted.
    static let reads = list(
        "GET $s; MGET $s $s $s $s; MGET $l $s $s; EXISTS $k $k; DEL $l $l; GETRANGE $s 0 -1; SET $l #v XX")

    /// The commands that `Generator` and `Simulation` send without a template.
    static let sentOtherwise: [CommandID] = [
        .multi, .exec, .watch, .eval, .publish, .subscribe, .select, .hello, .ping, .client, .config, .acl,
        .info,
        .bgsave, .bgrewriteaof, .script, .replicaof, .cluster, .wait, .waitaof, .psync, .replconf, .tagApply,
        .cas, .leaseSet,
    ]

    /// The commands that no run sends, and why.
    static let excused: [(commands: [CommandID], reason: String)] = [
        (
            [.leaseExtend, .leaseRelease, .leaseVoid], "they move or end a lease as LEASE.SET and DEL do"
        ),
        (
            [.mcstore, .mcflush, .mcstats],
            "the node knows them by the spelling that the Memcached port gives them"
        ),
        (
            [.evalRO, .evalsha, .evalshaRO, .fcall, .fcallRO, .function],
            "they differ from EVAL only in how the script is found"
        ),
        (
            [.unsubscribe, .psubscribe, .punsubscribe, .ssubscribe, .sunsubscribe, .spublish, .pubsub],
            "their messages travel as those of PUBLISH"
        ),
        (
            [
                .asking, .migrate, .restoreAsking, .restorePiece, .trimslots, .readonly, .readwrite,
                .clusterscan, .failover,
            ],
            "they need several primaries or a change of role, as in SimulatedClusterTests and SimulatedMigrationTests"
        ),
        (
            [.region, .regionApply, .regionMerge],
            "regions converge without a serial history: see SimulatedRegionTests"
        ),
        ([.sync, .slaveof, .save, .xidmprecord], "each is another form of a command that is sent"),
        (
            [
                .auth, .echo, .quit, .reset, .command, .discard, .unwatch, .debug, .lastsave, .lolwut,
                .monitor, .shutdown,
                .time, .latency, .slowlog, .role, .hotkeys, .commandlog, .module,
            ], "they use no key"
        ),
    ]
}
