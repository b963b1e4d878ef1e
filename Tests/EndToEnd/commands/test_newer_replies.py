"""What Redis 7.2 to 8.8 and Valkey 9 added to data commands and scripts, compared with those servers."""

import random
import struct

import pytest

from support import peers, settings
from support.oracle import agree
from support.resp import encode, parse, words
from support.waiting import wait_for


@pytest.fixture
def redis8(shared):
    server = shared.get(binary=peers.redis8())
    with server.connect() as connection:
        connection.pipeline([("FLUSHALL",), ("FUNCTION", "FLUSH")])
    return server


def assert_equal_replies(node, peer, commands, protocol=2):
    with node.connect(protocol=protocol, timeout=60) as ours, peer.connect(protocol=protocol) as theirs:
        replies = zip(commands, ours.pipeline(commands), theirs.pipeline(commands), strict=True)
        different = [each for each in replies if not agree(*each, peer.binary)]
    assert not different, "\n".join(map(repr, different[:10]))


def parsed(text):
    return [words(part) for line in text.strip().splitlines() for part in line.split(" ; ")]


LINES = """
    ZADD z 0.1 a 2 b ; ZRANK z b WITHSCORE ; ZREVRANK z a withscore ; ZRANK z c WITHSCORE ; ZRANK none c WITHSCORE ; ZRANK z a x
    ZRANK z a WITHSCORE x ; ZSCAN z 0 NOVALUES ; SCAN 0 NOVALUES ; BITPOS none 1 x ; BITCOUNT z a b ; LREM z -9223372036854775808 a
    XREAD STREAMS s + ; XADD s 1 f 1 ; XADD s 2 f 2 ; XADD s 3 f 3 ; XADD t 1 f 1 ; XREAD COUNT 5 STREAMS s t none + + + ; XDEL s 3
    XREAD STREAMS s + ; XSETID s 2 ; XREAD STREAMS s t + ; XREAD STREAMS s > ; XGROUP CREATE s g 0 ENTRIESREAD 99 ; XINFO GROUPS s
    XREADGROUP GROUP g c STREAMS s + ; XREADGROUP GROUP g c STREAMS s $ ; XTRIM t MAXLEN 0 ; XREAD STREAMS t +
    XREADGROUP GROUP g c COUNT 1 CLAIM 100000 STREAMS s > ; XREADGROUP GROUP g c CLAIM 0 STREAMS s 0 ; XNACK s g FAIL IDS 1 1
    XPENDING s g ; XPENDING s g - + 9 ; XINFO GROUPS s ; XADD s IDMP "" i * f v ; XADD s IDMP p "" * f v ; XADD s IDMPAUTO "" * f v
    XIDMPRECORD s "" i 1 ; XIDMPRECORD s p "" 1 ; GEOADD g 13.361389 38.115556 p 0 0 o ; GEOPOS g p o
    EVAL "return {redis.call('blpop', 'none', 0), redis.call('bzpopmin', 'z', 0), redis.call('wait', 1, 0)}" 0
    EVAL "local j = cjson.new() j.encode_max_depth(1) return {pcall(j.encode, {{}}) or 0, cjson.encode({{1}}), j.new().decode('[2]')}" 0
    EVAL "return cjson.new().encode(type)" 0 ; EVAL "local j = cjson.new() return {j.encode(1), j.encode('a')}" 0
    EVAL "rawset(_G, 'x', 1)" 0 ; EVAL "setmetatable(_G, {})" 0 ; EVAL "setmetatable(redis, {})" 0 ; EVAL "table.insert(redis, 1)" 0
    EVAL "getmetatable(_G).__index = 1" 0 ; EVAL "return _G[{}]" 0 ; EVAL "error(true)" 0 ; EVAL "redis.log(9, 'x')" 0
    EVAL "return setmetatable({}, {__index = {1}})[1]" 0
"""
REGISTRATIONS = [
    "('f')", "({}, type)", "('f', 5)", "{function_name={}}", "{callback=type}", "{function_name='f'}", "{callback=5}", "{description={}}",
    "{flags='x'}", "{[true]=1}", "{1}", "{other=1}", "{function_name='f', callback=function() end, flags={'x'}}",
    "('f', function() end) redis.call('ping')", "{FUNCTION_NAME='f', Callback=function() redis.register_function('g', type) end}",
]


@pytest.mark.parametrize("protocol", [2, 3])
def test_replies_and_errors(node, redis8, protocol):
    # Redis has no `type` while it loads a library.
    codes = [f"#!lua name=l\nlocal type = function() end redis.register_function{rest}" for rest in REGISTRATIONS]
    commands = [*parsed(LINES), *(("FUNCTION", "LOAD", code) for code in codes), ("FCALL", "f", 0), ("FUNCTION", "FLUSH")]
    assert_equal_replies(node, redis8, commands, protocol)


def test_additions_of_valkey(node, start):
    commands = parsed("""
        ZADD z 1 a 2 b ; ZSCAN z 0 NOSCORES ; ZSCAN z 0 NOSCORES MATCH b ; SCRIPT SHOW x ; SCRIPT LOAD "return 1"
        SCRIPT SHOW e0e1f9fabfc9d4800c877a703b823ac0578ff8db ; SCRIPT SHOW e0e1f9fabfc9d4800c877a703b823ac0578ff8dc
    """)
    assert_equal_replies(node, start(binary=peers.valkey9()), commands)


def doubles(count):
    chance = random.Random(settings.seed())
    anywhere = struct.unpack(f"{count}d", chance.randbytes(8 * count))
    everyday = (round(chance.uniform(-1, 1), chance.randint(1, 17)) * 10.0 ** chance.randint(-9, 25) for _ in range(count))
    edges = [5e-324, 2.2250738585072014e-308, 1.7976931348623157e308, *(2.0**power for power in range(-1074, 1024, 7))]
    return [number for number in [*anywhere, *everyday, *edges, *(10.0**power for power in range(-30, 30))] if number == number]


def test_scores_have_the_digits_of_redis(node1, redis8):
    numbers = doubles(settings.by_tier(2000, 100_000))
    commands = [command for number in numbers for command in [("ZADD", "z", number, "m"), ("ZSCORE", "z", "m")]]
    assert_equal_replies(node1, redis8, commands)


def test_lua_numbers_are_the_shortest_that_read_back(node1, redis8):
    script = "local n = tonumber(ARGV[1]) return {redis.call('ECHO', n), {double = n}}"
    fixed = ["0.1", "-2.5", "1e17", "5e18", "1e22", "1.5e-7", "0.000001", "0.00012345678", "12345.678901234567", "1e400", "-0.0", "5e-324"]
    assert_equal_replies(node1, redis8, [("EVAL", script, 0, text) for text in fixed])
    numbers = doubles(300)
    with node1.connect() as connection:
        for number, reply in zip(numbers, connection.pipeline([("EVAL", script, 0, number) for number in numbers]), strict=True):
            assert [float(text) for text in parse(reply)] == [number] * 2


@pytest.mark.parametrize("protocol", [2, 3])
def test_increx(node, redis8, protocol):
    chance = random.Random(settings.seed() + protocol)
    numbers = [0, 1, -1, 3, 7, -20, 50, 2**63 - 1, -(2**63), "0.1", "-2.5", "1e30", "inf", "x"]

    def option():
        return chance.choice([
            *([name, chance.choice(numbers)] for name in ("BYINT", "BYFLOAT", "LBOUND", "UBOUND")), ["SATURATE"], ["SATURATE"], ["ENX"],
            chance.choice([["PERSIST"], ["EXAT", 4 * 10**9 + chance.randrange(9)], ["PXAT", 1], ["EX", 0], ["BYINT"]]),
        ])

    commands = []
    for _ in range(settings.by_tier(600, 20_000)):
        key = chance.choice("ab")
        if chance.random() < 0.3:
            commands += [("SET", key, chance.choice(numbers), "KEEPTTL")]
        commands += [("INCREX", key, *(word for _ in range(chance.randrange(4)) for word in option())), ("GET", key), ("EXPIRETIME", key)]
    assert_equal_replies(node, redis8, commands, protocol)


def test_the_error_of_a_command_in_a_script_counts_once(start):
    scripts = ["redis.call('lpush', 't', 1)", "return redis.pcall('lpush', 't', 1)", "redis.pcall('lpush', 't', 1) error('own')",
               "redis.call('nosuch')", "redis.call()", "return redis.error_reply('OWN error')", "redis.acl_check_cmd('nosuch')"]
    seen = []
    for server in start(cores=2), start(binary=settings.ORACLE):
        with server.connect() as connection:
            connection.pipeline([("CONFIG", "RESETSTAT"), ("SET", "t", "v"), *(("EVAL", script, 1, "t") for script in scripts)])
        seen.append((server.info("errorstats"), server.info("commandstats")["cmdstat_eval"].split(",")[-2:]))
    assert seen[0] == seen[1]


def test_a_script_that_declares_writes_aborts_its_transaction(start):
    script, library = "#!lua\nreturn 1", "#!lua name=l\nredis.register_function('f', function() return 1 end)"
    seen = []
    for server in start(cores=2), start(binary=settings.ORACLE):
        with server.connect() as client, server.connect() as operator:
            digest = client.ask("SCRIPT", "LOAD", script)
            client.ask("FUNCTION", "LOAD", library)
            replies = []
            for call in [("EVAL", script), ("EVALSHA", digest), ("FCALL", "f"), ("EVAL", "return 1"), ("EVAL", "#!lua flags=no-writes\n")]:
                for before, after in [(1, 1), (0, 1), (0, 0)]:
                    operator.ask("CONFIG", "SET", "min-replicas-to-write", before)
                    replies += client.pipeline([("MULTI",), (*call, 0)])
                    operator.ask("CONFIG", "SET", "min-replicas-to-write", after)
                    replies.append(client.command("EXEC"))
            seen.append(replies)
    assert seen[0] == seen[1] and seen[0][2].startswith(b"-EXECABORT")


@pytest.mark.parametrize("in_transaction", [False, True])
def test_pfcount_waits_for_a_write_pause(start, in_transaction):
    node = start(cores=2)
    with node.connect() as client, node.connect() as operator:
        if in_transaction:
            client.pipeline([("MULTI",), ("PFCOUNT", "a")])
        operator.ask("CLIENT", "PAUSE", 600_000, "WRITE")
        client.send(encode("EXEC") if in_transaction else encode("PFCOUNT", "a"))
        wait_for(lambda: node.info("clients")["blocked_clients"] == "1", "PFCOUNT does not wait")
        operator.ask("CLIENT", "UNPAUSE")
        assert parse(client.read()) == ([0] if in_transaction else 0)


def test_sort_patterns_within_the_slot_of_the_key(start):
    commands = parsed("""
        RPUSH {a}l 1 2 ; MSET {a}w1 9 {a}w2 3 ; SORT {a}l BY {a}w* GET {a}w* GET # ; SORT {a}l BY {a}w* STORE {a}s ; LRANGE {a}s 0 -1
        SORT {a}l BY w* ; SORT_RO {a}l GET {b}w* ; SORT {a}l BY {a*} ; SORT {a}l GET *{a} ; SORT {a}l BY {}{a}*
        EVAL "return redis.call('SORT', KEYS[1], 'BY', '{a}w*')" 1 {a}l
    """)
    servers = [start({"cluster-enabled": "yes"}, cores=2), start({"cluster-enabled": "yes"}, binary=peers.redis8())]
    for server in servers:
        with server.connect() as connection:
            connection.ask("CLUSTER", "ADDSLOTSRANGE", 0, 16383)
    for server in servers:
        with server.connect() as connection:
            wait_for(lambda connection=connection: b"cluster_state:ok" in connection.ask("CLUSTER", "INFO"), seconds=30)
    assert_equal_replies(*servers, commands)
