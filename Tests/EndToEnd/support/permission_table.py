"""Who may run what: a row for each command that Redis lacks or that can wait, and for each Memcached verb.

The requests name the keys of another user, in database 0. `access/test_permission_table.py` creates them, and fills in their names:
FRESH has a value and the tag LABEL, STALE has a stale value, MISSING has none, and LEASED is being loaded under the lease TOKEN.
LIST, ZSET and STREAM have one element each.
"""

from typing import NamedTuple

# Those in @admin that have keys or tags are given back, so that it is the keys that are checked.
_COMMANDS = "&* +@all -@admin +restore.piece +region.apply +region.merge +tag.apply"
# As in Redis, key patterns do not restrict a flush.
USERS = {
    "reads": "~* &* +@read +@connection +@transaction +eval -@admin",
    "reads-keys": f"%R~* {_COMMANDS} -flushdb",
    "writes-in-db1": f"%R~* {_COMMANDS} -flushdb db=0 (~* {_COMMANDS} db=1)",
    "other-keys": f"~mine:* {_COMMANDS} -flushdb",
    "other-db": f"~* {_COMMANDS} db=1",
    "other-db-selected": f"~* {_COMMANDS} db=1",
}
ANONYMOUS = "anonymous"
# This user selects database 1, which has keys of the same names. The others stay in database 0.
IN_DB1 = "other-db-selected"

NOBODY = frozenset()
EVERYBODY = frozenset(USERS)
WRITERS = frozenset({IN_DB1})
READERS = WRITERS | {"reads", "reads-keys", "writes-in-db1"}
# LEASE.GET needs both kinds of access to its key.
LEASE_READERS = WRITERS | {"reads"}
# For a command that names no key, and is in neither @read nor @connection.
KEYLESS = EVERYBODY - {"reads"}


class Row(NamedTuple):
    request: str
    # The others get NOPERM.
    allowed: frozenset
    # A pattern for the whole reply to an allowed user in database 0.
    reply: bytes = rb".*"


def _lease(state: bytes, value: bytes = rb"\$-1", token: bytes = rb"\$-1") -> bytes:
    """A reply of LEASE.GET without a lease. The token 0 stands for none."""
    return rb"\*3\r\n\$\d\r\n%s\r\n%s\r\n%s\r\n" % (state, value, token)


_VALUE = rb"\$6\r\nsecret"
_NO_WIN = rb"(\$\d+\r\n)?VA 6 X( Z)?\r\nsecret\r\n(\r\n)?"

COMMANDS = [
    Row("GET FRESH", READERS, _VALUE + rb"\r\n"),
    Row("GET MISSING", READERS, rb"\$-1\r\n"),
    Row("MGET FRESH MISSING", READERS, rb"\*2\r\n%s\r\n\$-1\r\n" % _VALUE),
    Row("GETS FRESH", READERS, rb".*secret.*"),
    Row("CAS FRESH 1 x", WRITERS),
    Row("DELIFEQ FRESH secret", WRITERS),

    Row("LEASE.GET FRESH 600000", LEASE_READERS, _lease(b"hit", _VALUE)),
    Row("LEASE.GET FRESH 600000 REFRESH", LEASE_READERS, _lease(b"refresh", _VALUE, b":0")),
    Row("LEASE.GET FRESH 600000 PEEK", LEASE_READERS),
    Row("LEASE.GET STALE 600000", LEASE_READERS, _lease(b"stale", _VALUE)),
    Row("LEASE.GET MISSING 600000", LEASE_READERS, _lease(b"load", token=b":0")),
    Row("LEASE.GET MISSING 600000 WAIT 600000", LEASE_READERS, _lease(b"load", token=b":0")),
    Row("LEASE.GET LEASED 600000", LEASE_READERS, _lease(b"busy")),
    Row("LEASE.SET LEASED TOKEN x", WRITERS),
    Row("LEASE.EXTEND LEASED TOKEN 100000", WRITERS),
    Row("LEASE.RELEASE LEASED TOKEN", WRITERS),
    Row("LEASE.VOID", WRITERS | {"other-keys"}, rb"\+OK\r\n"),

    Row("TAG.SET FRESH x TAGS mine:tag", WRITERS),
    Row("TAG.INVALIDATE LABEL", WRITERS),
    Row("TAG.INVALIDATE mine:tag LABEL SOFT", WRITERS),
    Row("TAG.INVALIDATE mine:tag", WRITERS | {"other-keys"}, rb"\+OK\r\n"),
    Row("TAG.INVALIDATEPREFIX LABEL", WRITERS),
    Row("TAG.INVALIDATEPREFIX mine: ''", WRITERS),
    Row("TAG.INVALIDATEPREFIX mine:", WRITERS | {"other-keys"}, rb"\+OK\r\n"),
    Row("TAG.APPLY HARD TAGS '' LABEL", WRITERS),
    Row("TAG.APPLY SOFT PREFIXES '' ''", WRITERS),

    Row("MCREAD FRESH get", READERS, rb".*secret.*"),
    Row("MCREAD MISSING get", READERS, rb"\$0\r\n\r\n"),
    Row("MCREAD STALE mg v", READERS, _NO_WIN),
    Row("MCREAD FRESH delete", READERS, rb"-ERR syntax error.*"),
    Row("MCREAD MISSING mg N600", READERS, rb"-ERR syntax error.*"),
    Row("MCALTER FRESH delete", WRITERS),
    Row("MCSTORE FRESH set '0 0 1' x", WRITERS),
    Row("MCFLUSH 600", NOBODY),
    Row("MCFLUSH 0", NOBODY),
    Row("MCSTATS", KEYLESS),
    Row("MCSTATS metadump 0 0", KEYLESS),

    Row("RESTORE.PIECE FRESH PROBE", WRITERS),
    Row(r'RESTORE.PIECE FRESH APPLY "*2\r\n$3\r\nDEL\r\n$21\r\nFRESH\r\n"', WRITERS),
    Row(r'RESTORE.PIECE mine:key APPLY "*2\r\n$3\r\nDEL\r\n$21\r\nFRESH\r\n"', WRITERS | {"other-keys"}, rb"-ERR not a write to that.*"),
    Row("REGION.APPLY FRESH APPEND FRESH x", WRITERS),
    Row("REGION.MERGE FRESH x", WRITERS),
    Row("REGION HELLO x x x x x x x x", NOBODY),
    Row("REGION ACTIVATE x 1", NOBODY),
    Row("REGION HELP", KEYLESS),

    Row("HOTKEYS", KEYLESS - {"other-db", IN_DB1, "writes-in-db1"}),
    Row("HOTKEYS COUNT 10", KEYLESS - {"other-db", IN_DB1, "writes-in-db1"}),
    Row("MEMORY CURVE", KEYLESS),
    Row("MEMORY SAMPLE 100 VALUES 1000", KEYLESS),
    Row("CLUSTERSCAN 0", EVERYBODY - {"other-db"}),
    Row("CLUSTER FLUSHSLOT 0", NOBODY),
    Row("CLUSTER MIGRATESLOTS SLOTSRANGE 0 0 NODE x", NOBODY),
    Row("CLUSTER GETSLOTMIGRATIONS", NOBODY),
    Row("CLUSTER CANCELSLOTMIGRATIONS", NOBODY),
    Row("CLUSTER SYNCSLOTS x", NOBODY),
    Row("COMMANDLOG GET 10 slow", NOBODY),
    Row("COMMANDLOG LEN slow", NOBODY),
    Row("COMMANDLOG RESET slow", NOBODY),
    Row("COMMANDLOG HELP", KEYLESS),
    Row("CLIENT CAPA x", EVERYBODY),
    Row("CLIENT IMPORT-SOURCE OFF", EVERYBODY),
    Row("SCRIPT SHOW x", KEYLESS),

    Row("BLPOP LIST 0", WRITERS),
    Row("BRPOP LIST 0", WRITERS),
    Row("BLMPOP 0 1 LIST LEFT", WRITERS),
    Row("BLMOVE LIST MISSING LEFT LEFT 0", WRITERS),
    Row("BRPOPLPUSH LIST MISSING 0", WRITERS),
    Row("BZPOPMIN ZSET 0", WRITERS),
    Row("BZPOPMAX ZSET 0", WRITERS),
    Row("BZMPOP 0 1 ZSET MIN", WRITERS),
    Row("XREAD STREAMS STREAM 0", READERS, rb".*secret.*"),
    # As in Redis, it is in @write but needs only read access to its keys.
    Row("XREADGROUP GROUP none me STREAMS STREAM >", READERS - {"reads"}, rb"-NOGROUP.*"),
    Row("WAIT 0 0", EVERYBODY, rb":0\r\n"),
    Row("WAITAOF 0 0 0", EVERYBODY, rb"\*2\r\n:0\r\n:0\r\n"),
]

# Each request that waits, and the write that ends its wait. The keys are those above, but LIST, ZSET and STREAM are empty.
_SET, _PUSH, _ADD, _APPEND = "SET LEASED later", "RPUSH LIST later", "ZADD ZSET 1 later", "XADD STREAM * field later"
WAITS = {
    "GET LEASED": _SET,
    "MGET LEASED": _SET,
    "MCREAD LEASED get": _SET,
    "LEASE.GET LEASED 600000 WAIT 600000": _SET,
    "BLPOP LIST 0": _PUSH,
    "BRPOP LIST 0": _PUSH,
    "BLMPOP 0 1 LIST LEFT": _PUSH,
    "BLMOVE LIST MISSING LEFT LEFT 0": _PUSH,
    "BRPOPLPUSH LIST MISSING 0": _PUSH,
    "BZPOPMIN ZSET 0": _ADD,
    "BZPOPMAX ZSET 0": _ADD,
    "BZMPOP 0 1 ZSET MIN": _ADD,
    "XREAD BLOCK 0 STREAMS STREAM $": _APPEND,
    "XREADGROUP GROUP group me BLOCK 0 STREAMS STREAM >": _APPEND,
}
# They wait for no key, and Redis does not check them again.
WAITS_FOR_COPIES = {"wait", "waitaof"}

# The Memcached port has only database 0, so IN_DB1 is no column there.
_HIT = rb"VALUE \S+ 0 6( \d+)?\r\nsecret\r\nEND\r\n"
TEXT = [
    Row("get FRESH", READERS, _HIT),
    Row("get MISSING", READERS, rb"END\r\n"),
    Row("gets FRESH MISSING", READERS, _HIT),
    Row("gat 600 FRESH", WRITERS),
    Row("gats 600 FRESH", WRITERS),
    Row("touch FRESH 600", WRITERS),
    *(Row(f"{verb} FRESH 0 0 1\r\nx", WRITERS) for verb in ("set", "replace", "append", "prepend")),
    Row("add MISSING 0 0 1\r\nx", WRITERS),
    Row("cas FRESH 0 0 1 1\r\nx", WRITERS),
    Row("incr FRESH 1", WRITERS),
    Row("decr FRESH 1", WRITERS),
    Row("delete FRESH", WRITERS),
    Row("delete LEASED", WRITERS),
    Row("mg FRESH v", READERS, rb"VA 6\r\nsecret\r\n"),
    Row("mg STALE v", READERS, _NO_WIN),
    Row("mg MISSING v", READERS, rb"EN\r\n"),
    Row("mg MISSING v N600", WRITERS),
    Row("mg FRESH v R600", WRITERS),
    Row("mg FRESH v T600", WRITERS),
    Row("ms FRESH 1\r\nx", WRITERS),
    Row("md FRESH I", WRITERS),
    Row("ma MISSING N600", WRITERS),
    Row("me FRESH", READERS, rb"ME .*"),
    Row("flush_all", NOBODY),
    Row("flush_all 600", NOBODY),
    Row("stats", KEYLESS),
    Row("stats cachedump 1 0", KEYLESS),
    Row("lru_crawler metadump all", KEYLESS),
]
# The port answers these itself, and they show nothing.
TEXT_FOR_ALL = ["mn", "version", "verbosity 1", "quit"]


class BinaryRow(NamedTuple):
    opcodes: tuple
    allowed: frozenset
    key: str = ""
    extras: bytes = b""
    value: bytes = b""


_EXPTIME = (600).to_bytes(4, "big")
BINARY = [
    BinaryRow((0x00, 0x09, 0x0C, 0x0D), READERS, "FRESH"),  # get
    BinaryRow((0x00, 0x09, 0x0C, 0x0D), READERS, "MISSING"),
    BinaryRow((0x01, 0x11, 0x03, 0x13), WRITERS, "FRESH", bytes(8), b"x"),  # set, replace
    BinaryRow((0x02, 0x12), WRITERS, "MISSING", bytes(8), b"x"),  # add
    BinaryRow((0x04, 0x14), WRITERS, "FRESH"),  # delete
    BinaryRow((0x05, 0x15, 0x06, 0x16), WRITERS, "MISSING", bytes(20)),  # increment, decrement
    BinaryRow((0x0E, 0x19, 0x0F, 0x1A), WRITERS, "FRESH", value=b"x"),  # append, prepend
    BinaryRow((0x1C, 0x1D, 0x1E, 0x23, 0x24), WRITERS, "FRESH", _EXPTIME),  # touch, get and touch
    BinaryRow((0x08, 0x18), NOBODY),  # flush
    BinaryRow((0x08, 0x18), NOBODY, extras=_EXPTIME),
    BinaryRow((0x10,), KEYLESS),  # stat
]
# quit, noop, version, and the steps of a login.
BINARY_FOR_ALL = [0x07, 0x17, 0x0A, 0x0B, 0x20, 0x21, 0x22]
# A refusal of these is a miss.
QUIET_RETRIEVALS = {0x09, 0x0D, 0x1E, 0x24}

TEXT_WAITS = ["get LEASED", "gets LEASED", "get MISSING LEASED", "mg LEASED v"]
BINARY_WAITS = [0x00, 0x0C]

# The commands that Redis has gained since 7.0. They need no row.
NEWER_IN_REDIS = set("""
    client|no-touch client|setinfo cluster|myshardid cluster|slot-stats delex digest hexpire hexpireat hexpiretime hgetdel hgetex
    hotkeys|get hotkeys|help hotkeys|reset hotkeys|start hotkeys|stop hpersist hpexpire hpexpireat hpexpiretime hpttl hsetex httl increx
    msetex trimslots xackdel xcfgset xdelex xidmprecord xnack
""".split())
