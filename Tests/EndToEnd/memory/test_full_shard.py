"""One core reaches `shard-reserve` while the node is far below `maxmemory`."""

import random

import pytest

from support import settings
from support.slots import keys_on_each_core
from support.waiting import wait_for

pytestmark = pytest.mark.memory_limited

FULL = b"-OOM no room in the shard"
MIB = 1 << 20
# A huge page cannot be used while it is being prepared, and one is all that so small a shard keeps free.
LIMITS = {"shard-reserve": "16mb", "huge-pages": "no", "maxmemory": "1gb", "maxmemory-policy": "allkeys-lru"}
FORMS = {
    "alone": lambda words: [words],
    "transaction": lambda words: [("MULTI",), words, ("EXEC",)],
    "script": lambda words: [("EVAL", "return redis.call(unpack(ARGV))", 2, *words[1:3], *words)],
}


@pytest.mark.quick("alone")
@pytest.mark.parametrize("form", FORMS)
def test_values_from_another_core_evict_older_keys(start, form):
    server = start(LIMITS, cores=2)
    source, tag = keys_on_each_core(2, 1)
    chance = random.Random(form)
    with server.connect() as connection:
        for name, *options in [("RENAME",), ("RENAMENX",), ("COPY",), ("LMOVE", "LEFT", "LEFT")]:
            connection.ask("FLUSHALL")
            value = chance.randbytes(chance.randrange(30_000, 200_000))
            for number in range(24 * MIB // len(value)):
                target = b"{%s}%04d" % (tag, number)
                move = FORMS[form]((name, source, target, *options))
                replies = connection.pipeline([("DEL", source), ("RPUSH", source, value), *move])
                assert b"-" not in b"".join(replies).replace(value, b""), (name, number)
            assert connection.ask("DBSIZE") * len(value) > 10 * MIB


def _store(connection, command, size, total):
    """Writes `total` bytes in values of one size, and repeats the writes that are refused."""
    keys = [f"{command}:{size}:{number:05}" for number in range(total // size)]
    depth = MIB // 4 // size

    def store_the_rest():
        while keys:
            replies = connection.pipeline([(command, key, "v" * size) for key in keys[:depth]])
            assert all(reply.startswith((b"+OK", b":", FULL)) for reply in replies)
            refused = [key for key, reply in zip(keys[:depth], replies, strict=True) if reply.startswith(FULL)]
            keys[:depth] = refused
            if refused:
                return False
        return True

    wait_for(store_the_rest, f"the shard makes no room for {size} bytes", seconds=40, every=0.02)


@pytest.mark.quick("0")
@pytest.mark.parametrize("seed", range(2))
def test_values_of_a_new_size_replace_the_old_ones(start, seed):
    server = start(LIMITS, cores=1)
    chance = random.Random(seed)
    with server.connect() as connection:
        for least in chance.sample([1000, 3000, 100_000], 3):
            _store(connection, "SET", chance.randrange(least, 2 * least), 20 * MIB)
            assert int(server.info("memory")["used_memory"]) > 7 * MIB


@pytest.mark.parametrize("command", ["SET", "RPUSH"])
def test_a_policy_takes_effect_in_a_shard_that_is_already_full(start, command):
    server = start({**LIMITS, "maxmemory-policy": "noeviction"}, cores=1)
    with server.connect() as connection:
        replies = connection.pipeline([(command, f"old:{number}", "v" * 20_000) for number in range(1000)])
        assert replies[-1].startswith(FULL)
        assert int(server.info("stats")["evicted_keys"]) == 0
        connection.ask("CONFIG", "SET", "maxmemory-policy", "allkeys-lru")
        _store(connection, command, 20_000, 4 * MIB)
        assert int(server.info("memory")["used_memory"]) > 11 * MIB


def test_no_key_goes_for_a_value_that_may_never_fit(start):
    server = start(LIMITS, cores=1)
    with server.connect() as connection:
        _store(connection, "SET", 20_000, 12 * MIB)
        for size in (8 * MIB, 20 * MIB):
            for words in [("SET", "large", "v" * size), ("SETRANGE", "large", size, "v"), ("RPUSH", "large", "v" * size)]:
                assert connection.command(*words).startswith(FULL)
        assert int(server.info("stats")["evicted_keys"]) == 0


@pytest.mark.medium
@pytest.mark.parametrize("seed", range(settings.by_tier(1, 8)))
def test_four_times_the_share_holds_any_change_of_sizes(start, seed):
    server = start({**LIMITS, "maxmemory": "32mb", "shard-reserve": "128mb"}, cores=1)
    chance = random.Random(seed)
    with server.connect() as connection:
        for least in [2000, *chance.sample([20_000, 200_000, 1_000_000], 3)]:
            for batch in range(30):
                writes = [("SET", f"{least}:{batch}:{n}", bytes(chance.randrange(least, 2 * least))) for n in range(MIB // least)]
                assert set(connection.pipeline(writes)) == {b"+OK\r\n"}


@pytest.mark.quick("10805")
@pytest.mark.parametrize("size", [8000, *random.Random(1).sample(range(2000, 60_000), settings.by_tier(1, 8))])
def test_refusals_end_after_the_values_have_grown(start, size):
    server = start(LIMITS, cores=1)
    names = (f"large:{number}" for number in range(10**9))
    with server.connect() as connection:
        for first in range(0, 16 * MIB // 200, 200):
            connection.pipeline([("SET", number, "v" * 200) for number in range(first, first + 200)])

        def takes_all():
            return {connection.command("SET", next(names), "v" * size) for _ in range(8 * MIB // size)} == {b"+OK\r\n"}

        wait_for(takes_all, "writes are still refused", seconds=60)


@pytest.mark.medium
@pytest.mark.parametrize("size", [41_508, *random.Random(2).sample(range(15_000, 45_000), settings.by_tier(1, 12))])
def test_a_refusal_makes_room_for_many_writes(start, size):
    server = start(LIMITS, cores=1)
    names, wanted = (f"large:{number}" for number in range(10**9)), 96 * MIB // size
    runs = []
    with server.connect() as connection:
        for first in range(0, 16 * MIB // 200, 200):
            connection.pipeline([("SET", number, "v" * 200) for number in range(first, first + 200)])

        def write_until_refused():
            taken, left = 0, wanted - sum(runs)
            while taken < left and (reply := connection.command("SET", next(names), "v" * size)) == b"+OK\r\n":
                taken += 1
            assert taken == left or reply.startswith(FULL)
            if taken:
                runs.append(taken)
            return taken == left

        wait_for(write_until_refused, "writes are still refused", seconds=60, every=0.0002)
        assert wanted / len(runs) > 8
        assert int(server.info("memory")["used_memory"]) > 7 * MIB


@pytest.mark.medium
def test_large_values_replace_small_ones_at_the_tightest_default(start):
    server = start({**LIMITS, "maxmemory": "128mb", "shard-reserve": "240mb"}, cores=1)
    chance, names = random.Random(1), (f"page:{number}" for number in range(10**9))
    with server.connect() as connection:
        for batch in range(130):
            connection.pipeline([("SET", f"row:{batch}:{n}", bytes(chance.randrange(2000, 8000))) for n in range(250)])

        def takes_all():
            return {connection.command("SET", next(names), bytes(chance.randrange(MIB, 2 * MIB))) for _ in range(90)} == {b"+OK\r\n"}

        wait_for(takes_all, "writes are still refused", seconds=60)
        assert int(server.info("memory")["used_memory"]) > 112 * MIB


def test_reads_evict_nothing_from_a_shard_that_was_loaded_full(start):
    server = start({**LIMITS, "maxmemory-policy": "noeviction"}, cores=2)
    tag, _ = keys_on_each_core(2, 1)
    with server.connect() as connection:
        replies = connection.pipeline([("SET", b"{%s}%d" % (tag, number), "v" * 20_000) for number in range(1000)])
        assert replies[-1].startswith(FULL)
        connection.ask("SAVE")
    server.kill()
    server.directives.append(("maxmemory-policy", "allkeys-lru"))
    server.start()
    key = b"{%s}0" % tag
    with server.connect() as connection:
        # The turn that ends the load may evict for what it has loaded.
        connection.ask("DBSIZE")
        loaded = connection.ask("DBSIZE")
        assert loaded * 20_000 > 14 * MIB
        for words in [("GET", key), ("KEYS", "none*"), ("EVAL_RO", "return redis.call('GET', ARGV[1])", 0, key)] * 10:
            connection.ask(*words)
        assert connection.ask("DBSIZE") == loaded
