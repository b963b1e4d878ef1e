"""Lists, sets and sorted sets at sizes on both sides of each change of encoding or algorithm: every result equals redis-server's."""

import random

import pytest

from support.resp import ErrorReply

SIZES = [0, 1, 7, 9, 40, 128, 129, 600, 2500]
TAGS = pytest.mark.parametrize("tags", ["aa", "ab"], ids=["one core", "two cores"])


def name(number, style):
    if style == "numbers":
        return b"%d" % ((number - 200) * 37)
    # Some names are too long for a leaf of a tree, and one is empty.
    return b"member:%d" % number * (30 if style == "mixed" and number % 11 == 1 else min(number, 1))


@pytest.fixture
def both(node, redis):
    """Runs commands on both servers, compares the replies and returns the last one."""
    with node.connect() as ours, redis.connect() as theirs:

        def run(*commands):
            for command in commands:
                got, wanted = ours.ask(*command), theirs.ask(*command)
                if command[0] in ("SINTER", "SUNION", "SDIFF", "SMEMBERS", "SPOP", "SRANDMEMBER"):
                    got, wanted = sorted(got), sorted(wanted)
                is_equal = got == wanted
                assert is_equal and not isinstance(wanted, ErrorReply), command[:12]
            return wanted

        run(("FLUSHALL",))
        yield run


def fill(chance, key, size, style, scored):
    names = [name(number, style) for number in chance.sample(range(2 * size + 5), size)]
    words = [word for member in names for word in (chance.randrange(-40, 40) / 4 + 0.125, member)] if scored else names
    return [("DEL", key), *([("ZADD" if scored else "SADD", key, *words)] if size else [])]


@pytest.mark.quick("1core-mixed-one core", "2cores-*-two cores")
@TAGS
@pytest.mark.parametrize("style", ["numbers", "words", "mixed"])
def test_set_operations(both, tags, style):
    chance = random.Random(style)
    keys, out = [f"{{{tags[number % 2]}}}{number}" for number in range(3)], f"{{{tags[1]}}}out"
    for _ in range(8):
        for key in keys:
            both(*fill(chance, key, chance.choice(SIZES), style, scored=False))
        sources = chance.choices(keys, k=chance.randint(1, 4))
        for command in ("SINTER", "SUNION", "SDIFF"):
            both((command, *sources), (command + "STORE", out, *sources), ("SMEMBERS", out))
            both(("SMISMEMBER", out, "x", "-0", *(name(number, style) for number in range(0, 1200, 7))))
        both(*(("SINTERCARD", len(sources), *sources, "LIMIT", limit) for limit in (0, 1, 5, 200)))
        both(*(("SMOVE", keys[0], chance.choice(keys), name(number, style)) for number in range(6)))
        both(("SRANDMEMBER", keys[0], 9999), ("SPOP", keys[1], 9999), ("EXISTS", keys[1]))


@pytest.mark.each_value_once("2cores-mixed-two cores")
@TAGS
@pytest.mark.parametrize("style", ["words", "mixed"])
def test_sorted_set_operations(both, tags, style):
    chance = random.Random(style)
    keys, out = [f"{{{tags[number % 2]}}}{number}" for number in range(3)], f"{{{tags[1]}}}out"
    for _ in range(8):
        for key in keys:
            both(*fill(chance, key, chance.choice(SIZES), style, scored=chance.random() < 0.8))
        sources = chance.sample(keys, chance.randint(1, 3))
        counted = (len(sources), *sources)
        options = ("WEIGHTS", *chance.choices([1, 2, 0.5], k=len(sources)), "AGGREGATE", chance.choice(["SUM", "MIN", "MAX"]))
        for command, more in (("ZINTER", options), ("ZUNION", options), ("ZDIFF", ())):
            both((command, *counted, *more, "WITHSCORES"), (command + "STORE", out, *counted, *more))
            # The stored trees can be searched and changed.
            both(*(("ZRANK", out, name(number, style)) for number in range(0, 300, 23)))
            both(("ZADD", out, 0, "new"), ("ZREMRANGEBYSCORE", out, 1, 2), ("ZRANGE", out, 0, -1, "WITHSCORES"))
        both(*(("ZINTERCARD", *counted, "LIMIT", limit) for limit in (0, 1, 200)))


@pytest.mark.quick("*-5", "*-100")
@pytest.mark.parametrize("size", [5, 100, 1500])
def test_sort_with_a_limit(both, size):
    chance = random.Random(size)
    numbers = [chance.randrange(size) for _ in range(size)]
    both(("RPUSH", "list", *numbers), ("SADD", "set", *numbers), ("ZADD", "zset", *(word for n in numbers for word in (n % 7, n))))
    weights = chance.sample(range(10**6), size)
    both(("MSET", *(word for n in range(size) for word in (f"w{n}", weights[n], f"v{n + n % 2}", "v" * (n % 300)))))
    for key in ("list", "set", "zset"):
        for by in ((), ("ALPHA",), ("BY", "w*"), ("BY", "w*", "ALPHA"), *([("BY", "nosort")] if key != "set" else [])):
            for limit in ((0, -1), (0, 1), (3, 20), (size // 2, size), (2, 0)):
                options = (*by, chance.choice(["ASC", "DESC"]), "LIMIT", *limit, *chance.choice([(), ("GET", "v*", "GET", "#")]))
                both(("SORT", key, *options))
            both(("SORT", key, *by, "GET", "v*", "STORE", "out"), ("LRANGE", "out", 0, -1))


@pytest.mark.parametrize("size", [30, 5000])
def test_searching_a_list(both, size):
    chance = random.Random(size)
    elements = [b"", b"a", b"ab", b"bb", b"x" * (300 if size > 30 else 3), b"job:1", b"job:2"]
    both(("RPUSH", "list", *chance.choices(elements, k=size)))
    for element in [*elements, b"missing"]:
        for rank in (1, -1, 3, -size // 10):
            both(*(("LPOS", "list", element, "RANK", rank, "COUNT", 0, "MAXLEN", most) for most in (0, 1, size // 3)))
        both(("LINSERT", "list", "AFTER", element, "new"))
    for element in elements:
        both(("LREM", "list", chance.choice([0, size // 10, -size // 10]), element), ("LRANGE", "list", 0, -1))


@pytest.mark.parametrize("size", [20, 1500])
def test_ranges_by_name(both, size):
    chance = random.Random(size)
    both(("ZADD", "z", *(word for number in range(size) for word in (3, 2 * number))))
    for _ in range(60):
        low, high = (chance.choice("[(") + str(chance.randrange(2 * size)) for _ in range(2))
        both(("ZLEXCOUNT", "z", low, high), ("ZRANGEBYLEX", "z", low, "+", "LIMIT", 0, 2))


@pytest.mark.parametrize("style", ["numbers", "words", "mixed"])
@pytest.mark.parametrize("size, repeated", [(129, 0), (700, 0), (700, 1), (100, 100)])
def test_a_new_key_with_many_members(both, node, style, size, repeated):
    names = [name(number, style) for number in [*range(size), *range(repeated)]]
    before = int(node.info("persistence")["rdb_changes_since_last_save"])
    both(("SADD", "s", *names), ("ZADD", "z", *(word for score, member in enumerate(names) for word in (score % 9, member))))
    if not repeated:
        assert int(node.info("persistence")["rdb_changes_since_last_save"]) - before == 2 * size
    both(("SREM", "s", *names[::3]), ("SMEMBERS", "s"), ("ZREM", "z", *names[::3]), ("ZRANGE", "z", 0, -1, "WITHSCORES"))


@pytest.mark.quick("*-mixed")
@pytest.mark.parametrize("style", ["numbers", "words", "mixed"])
def test_two_keys_of_every_size(both, style):
    chance = random.Random(style)
    sizes = [0, 3, 12, 100, 140, 1300]
    for size in sizes:
        for side in "ab":
            both(*fill(chance, f"{{t}}s{side}{size}", size, style, scored=False))
            both(*fill(chance, f"{{t}}z{side}{size}", size, style, scored=True))
    for first in sizes:
        for second in sizes:
            sets = (f"{{t}}sa{first}", f"{{t}}sb{second}")
            both(("SINTER", *sets), ("SDIFFSTORE", "{t}out", *sets), ("SMEMBERS", "{t}out"))
            both(*(("SINTERCARD", 2, *sets, "LIMIT", limit) for limit in (0, 3, 30)))
            keys = (2, f"{{t}}{chance.choice('szz')}a{first}", f"{{t}}{chance.choice('szz')}b{second}")
            both(("ZINTER", *keys, "WEIGHTS", 2, 0.5, "WITHSCORES"), ("ZDIFF", *keys, "WITHSCORES"))
            both(("ZINTERSTORE", "{t}out", *keys), ("ZRANGE", "{t}out", 0, -1, "WITHSCORES"))
            both(*(("ZINTERCARD", *keys, "LIMIT", limit) for limit in (0, 3, 30)))


@pytest.mark.parametrize("size", [1, 7, 33, 700])
def test_sort_without_patterns(both, size):
    chance = random.Random(size)
    # Equal numbers in several spellings are ordered by their bytes.
    both(("RPUSH", "{t}list", *(chance.choice(["%d", "%d.0", "%de0"]) % chance.randint(-size, size) for _ in range(size))))
    for options in ((), ("DESC",), ("ALPHA",), ("ALPHA", "DESC")):
        for limit in ((0, -1), (0, 1), (5, 12), (size, 3)):
            both(("SORT", "{t}list", *options, "LIMIT", *limit), ("SORT", "{t}list", *options, "LIMIT", *limit, "STORE", "{t}out"))
            both(("LRANGE", "{t}out", 0, -1))
    both(("SORT", "{t}missing"), ("SORT", "{t}missing", "STORE", "{t}list"), ("EXISTS", "{t}list"))


@pytest.mark.parametrize("style", ["numbers", "words", "mixed"])
def test_pushing_several_elements(both, node, style):
    chance = random.Random(style)
    before = int(node.info("persistence")["rdb_changes_since_last_save"])
    counts = [6, 1, 9, 5, 40, 200, 7, 1200, 8]
    for count in counts:
        both((chance.choice(["LPUSH", "RPUSH"]), "list", *(name(chance.randrange(500), style) for _ in range(count))))
        both(("LRANGE", "list", 0, -1))
    assert int(node.info("persistence")["rdb_changes_since_last_save"]) - before == sum(counts)
