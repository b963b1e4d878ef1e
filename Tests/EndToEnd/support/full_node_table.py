"""What a full node that may not evict does with each command, subcommand and Memcached verb.

`memory/test_full_node.py` creates the keys and fills in their names. OTHER is missing, and may be on another core than the rest.
"""

SETUP = """SET STRING 1 EX 100000; RPUSH LIST 1 2; SADD SET 1 2; ZADD ZSET 1 a 2 b; HSET HASH f 1 g 2; HEXPIRE HASH 100000 FIELDS 1 g;
    PFADD HLL a; GEOADD GEO 1 1 a 2 2 b; XADD STREAM 1 f v; XADD STREAM 2 f v; XGROUP CREATE STREAM g 0;
    XREADGROUP GROUP g c COUNT 1 STREAMS STREAM >"""

REFUSED = """APPEND STRING x; DECR STRING; DECRBY STRING 1; GETSET STRING x; INCR STRING; INCRBY STRING 1; INCRBYFLOAT STRING 1;
    INCREX STRING; MSET STRING 1 OTHER 2; MSETEX 2 STRING 1 OTHER 2 EX 100; MSETNX OTHER 1; PSETEX STRING 100000 x; SET STRING x;
    SETEX STRING 100 x; SETNX OTHER x; SETRANGE STRING 0 x; SETBIT STRING 0 1; BITFIELD STRING SET u8 0 1; BITFIELD STRING GET u8 0;
    BITOP OR OTHER STRING; CAS STRING 1 x; COPY STRING OTHER; RESTORE OTHER 0 x; RESTORE-ASKING OTHER 0 x; RESTORE.PIECE OTHER PROBE;
    LINSERT LIST BEFORE 1 x; LMOVE LIST OTHER LEFT LEFT; BLMOVE LIST OTHER LEFT LEFT 0; RPOPLPUSH LIST OTHER; BRPOPLPUSH LIST OTHER 0;
    LPUSH LIST x; LPUSHX LIST x; RPUSH LIST x; RPUSHX LIST x; LSET LIST 0 x; SORT LIST; SORT LIST STORE OTHER;
    SADD SET x; SDIFFSTORE OTHER SET; SINTERSTORE OTHER SET; SUNIONSTORE OTHER SET;
    ZADD ZSET 1 x; ZINCRBY ZSET 1 a; ZDIFFSTORE OTHER 1 ZSET; ZINTERSTORE OTHER 1 ZSET; ZUNIONSTORE OTHER 1 ZSET;
    ZRANGESTORE OTHER ZSET 0 -1;
    HSET HASH f x; HMSET HASH f x; HSETNX HASH n x; HINCRBY HASH f 1; HINCRBYFLOAT HASH f 1; HSETEX HASH EX 100 FIELDS 1 f x;
    PFADD HLL b; PFMERGE OTHER HLL; GEOADD GEO 3 3 c; GEORADIUS GEO 1 1 1 km; GEORADIUSBYMEMBER GEO a 1 km;
    GEOSEARCHSTORE OTHER GEO FROMMEMBER a BYRADIUS 1 km; XADD STREAM 3 f v; XSETID STREAM 5; XIDMPRECORD STREAM p m 1-0;
    XGROUP CREATE STREAM h 0; XGROUP CREATECONSUMER STREAM g d; LEASE.SET OTHER 1 x; TAG.SET STRING x TAGS t; MCSTORE OTHER add 0_0_1 x;
    REGION.APPLY STRING APPEND STRING x; REGION.MERGE STRING x; FUNCTION LOAD x; FUNCTION RESTORE x"""

# Each of them succeeds.
RUN = """GET STRING; GETS STRING; MGET STRING OTHER; GETDEL STRING; GETEX STRING EX 100; GETRANGE STRING 0 1;
    SUBSTR STRING 0 1; STRLEN STRING;
    LCS STRING OTHER; DIGEST STRING; DELEX STRING IFEQ 1; DELIFEQ STRING 1; BITCOUNT STRING; BITPOS STRING 1; GETBIT STRING 0;
    BITFIELD_RO STRING GET u8 0; DEL STRING OTHER; UNLINK STRING OTHER; DUMP HASH; EXISTS STRING OTHER; TOUCH STRING OTHER; TYPE STRING;
    EXPIRE LIST 100; PEXPIRE LIST 100000; EXPIREAT LIST 4000000000; PEXPIREAT LIST 4000000000000; PERSIST STRING; TTL STRING; PTTL STRING;
    EXPIRETIME STRING; PEXPIRETIME STRING; RENAME STRING OTHER; RENAMENX STRING OTHER; MOVE STRING 1; OBJECT ENCODING HASH;
    OBJECT IDLETIME HASH; OBJECT REFCOUNT HASH; MEMORY USAGE HASH; KEYS *; SCAN 0; RANDOMKEY; DBSIZE; FLUSHDB; FLUSHALL; SWAPDB 0 1;
    LINDEX LIST 0; LLEN LIST; LPOS LIST 1; LRANGE LIST 0 -1; LPOP LIST; RPOP LIST; LMPOP 2 OTHER LIST LEFT; LREM LIST 0 1; LTRIM LIST 0 0;
    BLPOP OTHER LIST 0; BRPOP LIST 0; BLMPOP 0 1 LIST LEFT; SORT_RO LIST;
    SCARD SET; SISMEMBER SET 1; SMISMEMBER SET 1; SMEMBERS SET; SSCAN SET 0; SRANDMEMBER SET; SPOP SET; SREM SET 1; SMOVE SET OTHER 1;
    SDIFF SET OTHER; SINTER SET OTHER; SUNION SET OTHER; SINTERCARD 2 SET OTHER;
    ZCARD ZSET; ZCOUNT ZSET 0 9; ZLEXCOUNT ZSET - +; ZSCORE ZSET a; ZMSCORE ZSET a; ZRANK ZSET a; ZREVRANK ZSET a; ZRANDMEMBER ZSET;
    ZRANGE ZSET 0 -1; ZREVRANGE ZSET 0 -1; ZRANGEBYLEX ZSET - +; ZREVRANGEBYLEX ZSET + -; ZRANGEBYSCORE ZSET 0 9; ZREVRANGEBYSCORE ZSET 9 0;
    ZSCAN ZSET 0; ZDIFF 2 ZSET OTHER; ZINTER 2 ZSET OTHER; ZUNION 2 ZSET OTHER; ZINTERCARD 2 ZSET OTHER; ZREM ZSET a; ZPOPMIN ZSET;
    ZPOPMAX ZSET; ZMPOP 2 OTHER ZSET MIN; BZPOPMIN ZSET 0; BZPOPMAX ZSET 0; BZMPOP 0 1 ZSET MIN; ZREMRANGEBYLEX ZSET - +;
    ZREMRANGEBYRANK ZSET 0 0; ZREMRANGEBYSCORE ZSET 0 1;
    HGET HASH f; HMGET HASH f; HGETALL HASH; HKEYS HASH; HVALS HASH; HLEN HASH; HEXISTS HASH f; HSTRLEN HASH f;
    HSCAN HASH 0; HRANDFIELD HASH;
    HDEL HASH f; HGETDEL HASH FIELDS 1 f; HGETEX HASH EX 100 FIELDS 2 f g; HEXPIRE HASH 100 FIELDS 1 f; HPEXPIRE HASH 100000 FIELDS 1 f;
    HEXPIREAT HASH 4000000000 FIELDS 1 f; HPEXPIREAT HASH 4000000000000 FIELDS 1 f; HPERSIST HASH FIELDS 1 g; HTTL HASH FIELDS 1 g;
    HPTTL HASH FIELDS 1 g; HEXPIRETIME HASH FIELDS 1 g; HPEXPIRETIME HASH FIELDS 1 g;
    PFCOUNT HLL OTHER; GEODIST GEO a b; GEOHASH GEO a; GEOPOS GEO a; GEORADIUS_RO GEO 1 1 1 km; GEORADIUSBYMEMBER_RO GEO a 1 km;
    GEOSEARCH GEO FROMMEMBER a BYRADIUS 1 km;
    XLEN STREAM; XRANGE STREAM - +; XREVRANGE STREAM + -; XREAD STREAMS STREAM 0; XREADGROUP GROUP g c STREAMS STREAM >; XPENDING STREAM g;
    XACK STREAM g 1; XACKDEL STREAM g IDS 1 1; XNACK STREAM g FAIL IDS 1 1; XCLAIM STREAM g d 0 1; XAUTOCLAIM STREAM g d 0 0; XDEL STREAM 1;
    XDELEX STREAM IDS 1 1; XTRIM STREAM MAXLEN 1; XCFGSET STREAM IDMP-MAXSIZE 10; XINFO STREAM STREAM; XINFO GROUPS STREAM;
    XINFO CONSUMERS STREAM g; XGROUP SETID STREAM g $; XGROUP DELCONSUMER STREAM g c; XGROUP DESTROY STREAM g;
    LEASE.GET STRING 100000; LEASE.GET OTHER 100000; LEASE.RELEASE OTHER 1;
    LEASE.EXTEND OTHER 1 100000; LEASE.VOID; TAG.INVALIDATE t; TAG.INVALIDATEPREFIX t;
    MCREAD STRING get; MCALTER STRING delete; PUBLISH channel x; SPUBLISH channel x"""

# They store nothing. Each is sent with made-up arguments, and may answer with any error but OOM.
RUN_WITHOUT_DATA = """acl|cat acl|deluser acl|dryrun acl|genpass acl|getuser acl|help acl|list acl|load acl|log acl|save acl|setuser
    acl|users acl|whoami asking auth client|caching client|capa client|getname client|getredir client|help client|id client|import-source
    client|info client|kill client|list client|no-evict client|no-touch client|pause client|reply client|setinfo client|setname
    client|tracking client|trackinginfo client|unblock client|unpause clusterscan cluster|addslots cluster|addslotsrange cluster|bumpepoch
    cluster|cancelslotmigrations cluster|count-failure-reports cluster|countkeysinslot cluster|delslots cluster|delslotsrange
    cluster|failover cluster|flushslot cluster|flushslots cluster|forget cluster|getkeysinslot cluster|getslotmigrations cluster|help
    cluster|info cluster|keyslot cluster|links cluster|meet cluster|migrateslots cluster|myid cluster|myshardid cluster|nodes
    cluster|replicas cluster|replicate cluster|reset cluster|saveconfig cluster|set-config-epoch cluster|setslot cluster|shards
    cluster|slaves cluster|slot-stats cluster|slots cluster|syncslots commandlog|get commandlog|help commandlog|len commandlog|reset
    command|count command|docs command|getkeys command|getkeysandflags command|help command|info command|list config|get config|help
    config|resetstat config|rewrite config|set debug discard echo eval eval_ro evalsha evalsha_ro exec failover fcall fcall_ro
    function|delete function|dump function|flush function|help function|kill function|list function|stats hello hotkeys|count hotkeys|get
    hotkeys|help hotkeys|reset hotkeys|start hotkeys|stop info lastsave latency|doctor latency|graph latency|help latency|histogram
    latency|history latency|latest latency|reset lolwut mcflush mcstats memory|curve memory|doctor memory|help memory|purge memory|sample
    memory|stats migrate module|help module|list multi object|freq object|help ping psubscribe pubsub|channels pubsub|help pubsub|numpat
    pubsub|numsub pubsub|shardchannels pubsub|shardnumsub punsubscribe quit readonly readwrite region|activate region|hello region|help
    replconf replicaof reset role save script|exists script|flush script|help script|kill script|load script|show select slaveof slowlog|get
    slowlog|help slowlog|len slowlog|reset ssubscribe subscribe sunsubscribe tag.apply time trimslots unsubscribe unwatch wait waitaof watch
    xgroup|help xinfo|help"""
# The same, but they start a job or end the node, so they are only queued in a transaction.
ONLY_QUEUED = "bgrewriteaof bgsave monitor psync shutdown sync"

# ITEM has the value 10, and ABSENT none. Each request has the start of its reply, and what ITEM holds afterwards.
MEMCACHED = [
    ("get ITEM", "VALUE", "10"), ("gets ITEM", "VALUE", "10"), ("gat 100 ITEM", "VALUE", "10"), ("gats 100 ITEM", "VALUE", "10"),
    ("get ABSENT", "END", "10"), ("touch ITEM 100", "TOUCHED", "10"), ("delete ITEM", "DELETED", None),
    ("incr ITEM 1", "11", "11"), ("decr ITEM 0", "10", "10"), ("incr ABSENT 1", "NOT_FOUND", "10"),
    ("set ITEM 0 0 2\r\n20", "SERVER_ERROR", None), ("add ABSENT 0 0 2\r\n20", "SERVER_ERROR", "10"),
    ("replace ITEM 0 0 2\r\n20", "SERVER_ERROR", "10"), ("append ITEM 0 0 2\r\n20", "SERVER_ERROR", "10"),
    ("prepend ITEM 0 0 2\r\n20", "SERVER_ERROR", "10"), ("cas ITEM 0 0 2 1\r\n20", "SERVER_ERROR", "10"),
    ("mg ITEM v", "VA 2", "10"), ("mg ITEM v T100", "VA 2", "10"), ("mg ITEM v N100", "VA 2", "10"), ("mg ABSENT v N100", "EN", "10"),
    ("ms ITEM 2\r\n20", "SERVER_ERROR", None), ("md ITEM", "HD", None), ("md ITEM I", "HD", "10"), ("me ITEM", "ME", "10"),
    ("ma ITEM", "HD", "11"), ("ma ITEM N100", "HD", "11"), ("ma ABSENT", "NF", "10"), ("ma ABSENT N100", "SERVER_ERROR", "10"),
    ("version", "VERSION", "10"), ("verbosity 0", "OK", "10"), ("stats", "STAT", "10"), ("flush_all", "OK", None),
]


def rows(text):
    return [line.split() for line in text.split(";")]
