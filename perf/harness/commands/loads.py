"""A load for every data command, or the reason why it has none. `requests` explains the placeholders."""

from collections.abc import Iterable
from dataclasses import replace
from typing import Any

from .requests import REFILL, Load, command_names

DATA_CATEGORIES = {
    *("@string", "@bitmap", "@hash", "@list", "@set", "@sortedset", "@stream", "@hyperloglog", "@geo"),
    *("@keyspace", "@scripting", "@transaction", "@pubsub"),
}
LEFT_OUT = {
    "no peer has it, and it needs a token from an earlier reply": "cas lease.set lease.extend lease.release",
    "internal to the Memcached protocol, which the scenario `headline-memcached` measures": "mcread mcalter mcstore mcflush",
    "needs a second node": "migrate restore-asking trimslots",
    "no peer has it; see `perf/tags`": "tag.invalidate tag.invalidateprefix",
    "waits for the disk": "waitaof",
    "needs cluster mode": "clusterscan cluster|flushslot",
    "needs an LFU eviction policy; otherwise the same as OBJECT IDLETIME": "object|freq",
    "administration, which applications do not repeat": (
        "flushall flushdb swapdb script|flush script|kill function|delete function|dump function|flush function|kill "
        "function|list function|load function|restore function|stats lease.void script|show hotkeys|count memory|sample"
    ),
}

LIBRARY = """#!lua name=perf
redis.register_function('bump', function(keys) return redis.call('INCR', keys[1]) end)
redis.register_function('bump_two', function(keys) redis.call('INCR', keys[1]) return redis.call('INCR', keys[2]) end)
redis.register_function{function_name='read', callback=function(keys) return redis.call('GET', keys[1]) end, flags={'no-writes'}}
"""
READ = "return redis.call('GET', KEYS[1])"
BUMP = "return redis.call('INCR', KEYS[1])"
BUMP_TWO = "redis.call('INCR', KEYS[1]) return redis.call('INCR', KEYS[2])"
COMPUTED = "redis.call('INCR', KEYS[1]) return redis.call('INCR', ARGV[1] .. ':count')"
CALLS = "for i = 1, ARGV[1] / 5 do redis.call('HGET', KEYS[1], ARGV[2]) end return 1"
COMPUTED_CALLS = "for i = 1, ARGV[1] / 5 do redis.call('GET', ARGV[2] .. i) end return 1"
JSON = "return #cjson.encode(cjson.decode(redis.call('GET', KEYS[1])))"


def _on(data: str, *loads: str | tuple[str, str] | Load, **shared: Any) -> list[Load]:
    """Each load is a template, a template and what restores it, or a `Load`. If `shared` has a label, it follows each name."""
    made = [each if isinstance(each, Load) else Load(each) if isinstance(each, str) else Load(each[0], restore=each[1]) for each in loads]
    note = shared.pop("label", "")
    return [replace(each, data=data, label=f"{each.name} ({note})" if note else each.label, **shared) for each in made]


STRINGS = [
    *_on(
        "string",
        *("GET {key}", "SET {key} {value}", "SET {key} {value} EX 1000", "SET {key} {value} GET", "GETSET {key} {value}"),
        *("SETEX {key} 1000 {value}", "PSETEX {key} 1000000 {value}", "GETEX {key} EX 1000", "STRLEN {key}"),
        *("GETRANGE {key} 10 49", "SUBSTR {key} 0 -1", "SETRANGE {key} {index} abcdefgh", "DIGEST {key}", "SET {key} {value} IFEQ {value}"),
        ("SETNX {new} {value}", "DEL {new}"),
        ("SET {new} {value} NX PX 100000", "DEL {new}"),
        ("APPEND {key} abcdefgh", REFILL),
        ("GETDEL {key}", REFILL),
        ("DELEX {key} IFEQ {value}", REFILL),
        ("DELIFEQ {key} {value}", REFILL),
        Load("TAG.SET {key} {value} TAGS products category:7", for_peers="SET {key} {value}"),
        Load("GETS {key}", for_peers="GET {key}"),
        Load("LEASE.GET {key} 1000", for_peers="GET {key}"),
    ),
    *_on("number", "INCR {key}", "DECR {key}", "INCRBY {key} 7", "DECRBY {key} 7", "INCRBYFLOAT {key} 0.25", is_sized=False),
    *_on("number", "INCREX {key} UBOUND 1000000000000 EX 100000 ENX", is_sized=False),
    *_on("short string", "LCS {key} {other}"),
    *_on("512 KiB", "GET {key}", label="512 KiB, unpipelined", pipeline=1, is_sized=False),
    *_on("", "GET {new}", label="miss", is_sized=False),
    *_on("", "MGET *keys", "MSET *pairs", "MSETEX {fifth} *pairs EX 1000", "EXISTS *keys", "TOUCH *keys", prepare="MSET *pairs"),
    *_on("", ("DEL *keys", "MSET *pairs"), ("UNLINK *keys", "MSET *pairs"), prepare="MSET *pairs"),
    *_on("", ("MSETNX *pairs", "DEL *keys")),
]

BITMAPS = [
    *_on(
        "string",
        *("GETBIT {key} {index}", "SETBIT {key} {index} 1", "BITCOUNT {key}", "BITFIELD_RO {key} GET u16 {index}"),
        *("BITFIELD {key} INCRBY u16 {index} 1 GET u8 0", "BITOP AND {new} {key} {other}", "BITOP XOR {new} {key} {other}"),
        "BITOP NOT {new} {key}",
        Load("BITOP DIFF {new} {key} {other}", without="valkey"),
    ),
    *_on("zeros", "BITPOS {key} 1"),
    *_on(
        "hll",
        *("PFADD {key} {member}", "PFCOUNT {key}", "PFCOUNT {key} {other}", "PFMERGE {new} {key} {other}"),
        ("PFADD {key} {fresh}", REFILL),
        ("PFADD {key} {fresh}; PFCOUNT {key}", REFILL),
    ),
]

WHOLE_KEYS = (
    *("COPY {key} {new} REPLACE", "DUMP {key}", "RESTORE {new} 0 {payload} REPLACE"),
    ("DEL {key}", REFILL),
    ("RENAME {key} {new}; RENAME {new} {key}", REFILL),
)
KEYS = [
    *(load for data in ("string", "hash", "list", "set", "zset", "stream") for load in _on(data, *WHOLE_KEYS, label=data)),
    *_on("hash", ("UNLINK {key}", REFILL), "MEMORY USAGE {key}", label="hash"),
    *_on("hash", ("MOVE {key} 2; SELECT 2; MOVE {key} 0; SELECT 0", REFILL), label="hash"),
    *_on(
        "string",
        *("EXISTS {key}", "TYPE {key}", "TOUCH {key}", "OBJECT ENCODING {key}", "OBJECT IDLETIME {key}", "OBJECT REFCOUNT {key}"),
        *("EXPIRE {key} 1000", "PEXPIRE {key} 1000000", "EXPIREAT {key} {future}", "PEXPIREAT {key} {future}000"),
        "RENAMENX {key} {new}; RENAMENX {new} {key}",
        ("DEL {key} {other}", REFILL),
        is_sized=False,
    ),
    *_on(
        "string",
        *("TTL {key}", "PTTL {key}", "EXPIRETIME {key}", "PEXPIRETIME {key}"),
        ("PERSIST {key}", "EXPIRE {key} 1000"),
        prepare="EXPIRE {key} 1000",
        is_sized=False,
    ),
    *_on("keyspace", "DBSIZE", "RANDOMKEY", "SCAN 0 COUNT 10", "SCAN 0 MATCH member:0000* COUNT {n}", "KEYS member:0000*"),
]

FIELD = "FIELDS 1 {member}"
HASHES = [
    *_on(
        "hash",
        *("HGET {key} {member}", "HEXISTS {key} {member}", "HSTRLEN {key} {member}", "HLEN {key}", "HMGET {key} *members"),
        *("HGETALL {key}", "HKEYS {key}", "HVALS {key}", "HRANDFIELD {key}", "HRANDFIELD {key} 5 WITHVALUES", "HSCAN {key} 0 COUNT {n}"),
        *("HSET {key} {member} 12345", "HMSET {key} *fields", "HINCRBY {key} {member} 1", "HINCRBYFLOAT {key} {member} 0.25"),
        ("HSET {key} {fresh} 1", "HDEL {key} {fresh}"),
        ("HSET {new} *fields", "DEL {new}"),
        ("HSETNX {key} {fresh} 1", "HDEL {key} {fresh}"),
        ("HDEL {key} {member}", "HSET {key} {member} 1"),
        ("HGETDEL {key} " + FIELD, "HSET {key} {member} 1"),
    ),
    *_on(
        "expiring hash",
        *(f"{name} {{key}} {FIELD}" for name in ("HTTL", "HPTTL", "HEXPIRETIME", "HPEXPIRETIME")),
        *("HEXPIRE {key} 1000 " + FIELD, "HPEXPIRE {key} 1000000 " + FIELD, "HGETEX {key} EX 1000 " + FIELD),
        *("HEXPIREAT {key} {future} " + FIELD, "HPEXPIREAT {key} {future}000 " + FIELD, "HSETEX {key} EX 1000 " + FIELD + " 1"),
        ("HPERSIST {key} " + FIELD, "HEXPIRE {key} 1000 " + FIELD),
    ),
]

PUSH = "RPUSH {key} {member}"
MOVE_BACK = "LMOVE {other} {key} LEFT RIGHT"
LISTS = [
    *_on(
        "list",
        *("LLEN {key}", "LINDEX {key} {index}", "LSET {key} {index} {member}", "LPOS {key} {member}"),
        *("LRANGE {key} 0 9", "LRANGE {key} 0 -1", "LMOVE {key} {key} LEFT RIGHT", "SORT_RO {key} ALPHA LIMIT 0 10"),
        *((f"{name} {{key}} {{fresh}}", "LPOP {key}") for name in ("LPUSH", "LPUSHX")),
        *((f"{name} {{key}} {{fresh}}", "RPOP {key}") for name in ("RPUSH", "RPUSHX")),
        ("RPUSH {new} *members", "DEL {new}"),
        *((pop, "LPUSH {key} {member}") for pop in ("LPOP {key}", "BLPOP {key} 1", "LTRIM {key} 1 -1")),
        *((pop, PUSH) for pop in ("RPOP {key}", "BRPOP {new} {key} 1", "LMPOP 2 {new} {key} RIGHT", "BLMPOP 1 1 {key} RIGHT")),
        ("LPOP {key} {fifth}", REFILL),
        *((move, MOVE_BACK) for move in ("RPOPLPUSH {key} {other}", "BRPOPLPUSH {key} {other} 1")),
        *((move, MOVE_BACK) for move in ("LMOVE {key} {other} RIGHT LEFT", "BLMOVE {key} {other} RIGHT LEFT 1")),
        ("LINSERT {key} BEFORE {member} {fresh}", "LREM {key} 1 {fresh}"),
        ("LREM {key} 1 {member}", REFILL),
    ),
    *_on("numbers", "SORT {key}", "SORT {key} LIMIT 0 10", "SORT {key} STORE {new}", "SORT {key} BY weight:* GET name:* LIMIT 0 10"),
    Load("LPUSH {new} job", consumer="BRPOP *keys {new} 0", pipeline=1, label="LPUSH to a client in BRPOP *keys"),
]

SETS = [
    *_on(
        "set",
        *("SCARD {key}", "SISMEMBER {key} {member}", "SMISMEMBER {key} *members", "SMEMBERS {key}", "SSCAN {key} 0 COUNT {n}"),
        *("SRANDMEMBER {key}", "SRANDMEMBER {key} 5"),
        *(f"{name} {{key}} {{other}}" for name in ("SINTER", "SUNION", "SDIFF", "SINTERCARD 2")),
        *(f"{name} {{new}} {{key}} {{other}}" for name in ("SINTERSTORE", "SUNIONSTORE", "SDIFFSTORE")),
        *("SINTER {key} {small}", "SDIFF {small} {key}", "SINTERSTORE {new} {key} {small}", "SINTERCARD 2 {key} {other} LIMIT 3"),
        ("SADD {key} {fresh}", "SREM {key} {fresh}"),
        ("SADD {new} *members", "DEL {new}"),
        ("SREM {key} {member}", "SADD {key} {member}"),
        ("SMOVE {key} {other} {member}", "SMOVE {other} {key} {member}"),
        ("SPOP {key}", REFILL),
    ),
    *_on(
        "integer set",
        *("SISMEMBER {key} {index}", "SMEMBERS {key}", "SINTER {key} {other}"),
        ("SREM {key} {index}", "SADD {key} {index}"),
        label="integers",
    ),
]

ADD = "ZADD {key} {index} {member}"
POPS = ("ZPOPMIN {key}", "ZPOPMAX {key}", "BZPOPMIN {key} 1", "BZPOPMAX {new} {key} 1", "ZMPOP 2 {new} {key} MIN", "BZMPOP 1 1 {key} MIN")
SORTED_SETS = [
    *_on(
        "zset",
        *("ZCARD {key}", "ZSCORE {key} {member}", "ZMSCORE {key} *members", "ZRANK {key} {member}", "ZREVRANK {key} {member}"),
        *("ZCOUNT {key} 2 {index}", "ZRANDMEMBER {key}", "ZRANDMEMBER {key} 5 WITHSCORES", "ZSCAN {key} 0 COUNT {n}"),
        *("ZRANGE {key} 0 9", "ZRANGE {key} 0 -1 WITHSCORES", "ZREVRANGE {key} 0 9 WITHSCORES", "ZRANGESTORE {new} {key} 0 -1"),
        *("ZRANGEBYSCORE {key} {index} +inf LIMIT 0 5", "ZRANGEBYSCORE {key} -inf +inf LIMIT {index} 5"),
        *("ZREVRANGEBYSCORE {key} {index} -inf LIMIT 0 5", "ZRANGESTORE {new} {key} 0 +inf BYSCORE LIMIT 0 5"),
        *(f"{name} 2 {{key}} {{other}}" for name in ("ZINTER", "ZUNION", "ZDIFF", "ZINTERCARD")),
        *(f"{name} {{new}} 2 {{key}} {{other}}" for name in ("ZINTERSTORE", "ZUNIONSTORE", "ZDIFFSTORE")),
        *("ZINTER 2 {key} {small}", "ZDIFF 2 {small} {key}", "ZINTERCARD 2 {key} {other} LIMIT 3"),
        ("ZADD {key} {index}.5 {fresh}", "ZREM {key} {fresh}"),
        ("ZADD {new} *scored", "DEL {new}"),
        ("ZINCRBY {key} 3.5 {member}", ADD),
        ("ZREM {key} {member}", ADD),
        ("ZREMRANGEBYSCORE {key} {index} {index}", ADD),
        ("ZREMRANGEBYRANK {key} 0 {fifth}", REFILL),
    ),
    # Each round pops the members that the last one added.
    *(
        Load(pop, "zset", prepare=add, restore=add)
        for pop in POPS
        for add in ["ZADD {key} " + ("{future}" if "MAX" in pop else "-1") + " {fresh}"]
    ),
    *_on(
        "lexical zset",
        *("ZLEXCOUNT {key} - [{member}", "ZRANGEBYLEX {key} [{member} + LIMIT 0 5", "ZREVRANGEBYLEX {key} [{member} - LIMIT 0 5"),
        ("ZREMRANGEBYLEX {key} [{member} [{member}", "ZADD {key} 0 {member}"),
    ),
    *_on(
        "geo",
        *("GEOPOS {key} {member}", "GEOHASH {key} {member}", "GEODIST {key} {member} member:00000"),
        *(f"{name} {{key}} 13.5 52.5 15 km" for name in ("GEORADIUS", "GEORADIUS_RO")),
        *(f"{name} {{key}} {{member}} 15 km" for name in ("GEORADIUSBYMEMBER", "GEORADIUSBYMEMBER_RO")),
        "GEOSEARCH {key} FROMLONLAT 13.5 52.5 BYRADIUS 25 km ASC COUNT 10 WITHDIST",
        "GEOSEARCH {key} FROMLONLAT 13.5 52.5 BYRADIUS 25 km COUNT 3 ANY",
        "GEOSEARCH {key} FROMMEMBER {member} BYBOX 30 30 km",
        "GEOSEARCHSTORE {new} {key} FROMMEMBER {member} BYRADIUS 15 km",
        ("GEOADD {key} 13.4 52.6 {fresh}", "ZREM {key} {fresh}"),
    ),
]

ENTRY = "* sensor {member} reading 1"
STREAMS = [
    *_on(
        "stream",
        *("XLEN {key}", "XRANGE {key} - +", "XRANGE {key} {id} + COUNT 5", "XREVRANGE {key} + - COUNT 5", "XSETID {key} {future}-0"),
        *("XREAD COUNT 5 STREAMS {key} {id}", "XREAD COUNT 5 STREAMS {key} {other} {id} {id}"),
        *("XADD {key} MAXLEN {n} " + ENTRY, "XADD {key} MAXLEN ~ {n} " + ENTRY),
        Load("XADD {key} IDMP producer {fresh} MAXLEN {n} " + ENTRY, without="valkey"),
        *("XCFGSET {key} IDMP-MAXSIZE 100", "XIDMPRECORD {key} producer {id} {id}"),
        ("XADD {key} " + ENTRY, "XTRIM {key} MAXLEN {n}"),
        *((each, REFILL) for each in ("XDEL {key} {id}", "XDELEX {key} IDS 1 {id}", "XTRIM {key} MINID {id}")),
    ),
    *_on("group", ("XREADGROUP GROUP group reader COUNT 5 STREAMS {key} >", REFILL)),
    *_on(
        "pending",
        *("XPENDING {key} group", "XPENDING {key} group {id} + 5", "XREADGROUP GROUP group reader COUNT 5 STREAMS {key} {id}"),
        *("XCLAIM {key} group second 0 {id}", "XAUTOCLAIM {key} group second 0 {id} COUNT 5", "XGROUP SETID {key} group {id}"),
        *("XINFO STREAM {key}", "XINFO GROUPS {key}", "XINFO CONSUMERS {key} group"),
        Load("XREADGROUP GROUP group second COUNT 5 CLAIM 0 STREAMS {key} >", without="valkey"),
        ("XACK {key} group {id}", "XCLAIM {key} group reader 0 {id} FORCE JUSTID"),
        ("XNACK {key} group FAIL IDS 1 {id}", "XCLAIM {key} group reader 0 {id} JUSTID"),
        ("XGROUP CREATE {key} {fresh} $", "XGROUP DESTROY {key} {fresh}"),
        ("XGROUP CREATECONSUMER {key} group {fresh}", "XGROUP DELCONSUMER {key} group {fresh}"),
        ("XACKDEL {key} group IDS 1 {id}", REFILL),
        *((each, REFILL) for each in ("XGROUP DELCONSUMER {key} group reader", "XGROUP DESTROY {key} group")),
    ),
    Load(
        "XADD {new} MAXLEN 10 " + ENTRY,
        prepare="XGROUP CREATE {new} group $ MKSTREAM",
        consumer="XREADGROUP GROUP group reader BLOCK 0 NOACK STREAMS {new} >",
        pipeline=1,
        label="XADD to a client in XREADGROUP",
        is_sized=False,
    ),
]

SCRIPTS = [
    *_on(
        "number",
        Load("EVAL {script} 1 {key}", script=BUMP, label="EVAL, one key"),
        Load("EVAL_RO {script} 1 {key}", script=READ, label="EVAL_RO, one key"),
        Load("EVALSHA {sha} 1 {key}", script=BUMP, label="EVALSHA, one key"),
        Load("EVALSHA_RO {sha} 1 {key}", script=READ, label="EVALSHA_RO, one key"),
        Load("EVALSHA {sha} 0", script="return 1", label="EVALSHA, no key"),
        Load("EVALSHA {sha} 2 {key} {other}", script=BUMP_TWO, label="EVALSHA, two declared keys"),
        Load("EVALSHA {sha} 1 {key} {new}", script=COMPUTED, label="EVALSHA, a computed key"),
        Load("MULTI; EVALSHA {sha} 1 {key}; EXEC", script=BUMP, label="EVALSHA in MULTI"),
        Load("FCALL bump 1 {key}", label="FCALL, one key"),
        Load("FCALL bump_two 2 {key} {other}", label="FCALL, two declared keys"),
        Load("FCALL_RO read 1 {key}", label="FCALL_RO, one key"),
        Load("SCRIPT EXISTS {sha}", script=READ),
        Load("SCRIPT LOAD {script}", script=READ),
        *("MULTI; INCR {key}; EXPIRE {key} 1000; EXEC", "MULTI; INCR {key}; INCR {other}; EXEC", "MULTI; INCR {key}; DISCARD"),
        *("WATCH {key}; GET {key}; MULTI; SET {key} 1; EXEC", "WATCH {key}; UNWATCH"),
        is_sized=False,
    ),
    Load("EVALSHA {sha} 1 {key} {n} {member}", "hash", script=CALLS, label="EVALSHA, n / 5 calls on one key"),
    Load("EVALSHA {sha} 0 {n} {new}", script=COMPUTED_CALLS, label="EVALSHA, n / 5 computed keys"),
    Load("EVALSHA {sha} 1 {key}", "json", script=JSON, label="EVALSHA, cjson"),
    Load("WATCH *keys; UNWATCH"),
]

CHANNELS = [
    Load("PUBLISH news {fresh}", subscribe="SUBSCRIBE news", label="PUBLISH to n / 10 subscribers"),
    Load("SPUBLISH news {fresh}", subscribe="SSUBSCRIBE news", label="SPUBLISH to n / 10 subscribers"),
    Load("PUBLISH news {fresh}", subscribe="PSUBSCRIBE new? *patterns", label="PUBLISH to n / 10 subscribers of n / 5 patterns"),
    Load("PUBLISH news {value}", label="PUBLISH to nobody"),
    *_on(
        "",
        *(f"{kind}SUBSCRIBE {{new}}; {kind}UNSUBSCRIBE {{new}}" for kind in ("", "P", "S")),
        *("PUBSUB CHANNELS", "PUBSUB NUMSUB news", "PUBSUB NUMPAT", "PUBSUB SHARDCHANNELS", "PUBSUB SHARDNUMSUB news"),
        is_sized=False,
    ),
]

TRACKING = [
    Load("GET {key}", "string", tracking="ON", label="Tracked GET"),
    Load("GET {key}; SET {key} {value}", "string", tracking="ON", label="Tracked GET; SET"),
    Load("CLIENT CACHING YES; MULTI; PTTL {key}; GET {key}; EXEC", "string", tracking="ON OPTIN", label="Tracked PTTL and GET in MULTI"),
    Load("SET {new} 1", listening="ON BCAST", label="SET with n / 10 BCAST listeners"),
    Load("SET {new} 1", listening="ON BCAST", pipeline=1, label="SET with n / 10 BCAST listeners, unpipelined"),
    Load("SET {new} 1", listening="ON BCAST REDIRECT {self}", label="SET with n / 10 BCAST listeners with REDIRECT"),
    Load("EVALSHA {sha} 1 {key} {new}", "number", script=COMPUTED, listening="ON BCAST", label="EVALSHA with n / 10 BCAST listeners"),
    Load("SET {key} {value}", tracking="ON BCAST", label="SET by BCAST listeners"),
    Load("SET {key} {value}", tracking="ON BCAST NOLOOP PREFIX key:", label="SET by BCAST listeners with NOLOOP"),
    Load("SET {new} 1", tracking="ON BCAST", pipeline=1, is_sized=False, label="SET by BCAST listeners, unpipelined"),
]

# What one connection carries when a client multiplexes an application's requests. The keys of an operation's commands differ.
MIXES = {
    "GET, MGET, SET": "GET {key}; MGET {other} {small}; SET {new} 1",
    "GET, SET, UNLINK": "GET {key}; SET {new} 1; UNLINK a{key} b{other} c{small}",
    "SET, MSET": "SET {key} 1; MSET {new} 1 {new2} 2",
    "SET, PUBLISH, MULTI": "SET {key} 1; PUBLISH news {fresh}; MULTI; INCR {new}; INCR {new2}; EXEC",
    "ten kinds": (
        "GET {key}; MGET {other} {small}; SET {new} 1; UNLINK a{key} b{other}; HSET h{key} field 1; EXISTS c{key} d{other}; "
        "MSET e{key} 1 f{other} 2; PUBLISH news {fresh}; MULTI; INCR g{key}; EXPIRE g{key} 1000; EXEC; EVALSHA {sha} 1 {new2}"
    ),
}
MIXED = [
    Load(template, "number", label=f"{name}, {order}", script=BUMP, is_sized=False, is_sorted=order == "sorted by kind")
    for name, template in MIXES.items()
    for order in ("mixed", "sorted by kind")
]

FAMILIES = {
    "Strings": STRINGS,
    "Bitmaps, HyperLogLog": BITMAPS,
    "Keys": KEYS,
    "Hashes": HASHES,
    "Lists, SORT": LISTS,
    "Sets": SETS,
    "Sorted sets, geo": SORTED_SETS,
    "Streams": STREAMS,
    "Scripts, transactions": SCRIPTS,
    "Pub/Sub": CHANNELS,
    "Client-side caching": TRACKING,
    "Mixed pipelines": MIXED,
}
LOADS = [load for family in FAMILIES.values() for load in family]


def table(reply: list[Any]) -> dict[str, set[str]]:
    """The ACL categories of each command and subcommand in a reply to COMMAND."""
    return {entry[0].decode(): {name.decode() for name in entry[6]} for command in reply for entry in command[9] or [command]}


def uncovered(commands: dict[str, set[str]], loads: Iterable[Load] = LOADS) -> list[str]:
    """The data commands that have neither a load nor a reason."""
    covered = {name for load in loads for name in command_names(load.template)} | set(" ".join(LEFT_OUT.values()).split())
    return sorted(
        name for name, categories in commands.items() if categories & DATA_CATEGORIES and name not in covered and not name.endswith("|help")
    )
