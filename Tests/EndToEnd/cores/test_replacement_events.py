"""The events `overwritten` and `type_changed` of random writes across cores, compared with a model."""

import random
from collections import Counter

import pytest

from support.replication import with_cores
from support.resp import parse

KEYS = [f"key:{number}" for number in range(12)]
SCRIPT = "return redis.call(unpack(ARGV))"
WAYS = {
    "alone": lambda write, keys: [write],
    "transaction": lambda write, keys: [("MULTI",), write, ("EXEC",)],
    "locking transaction": lambda write, keys: [("MULTI",), ("DBSIZE",), write, ("EXEC",)],
    "script": lambda write, keys: [("EVAL", SCRIPT, len(keys), *keys, *write)],
    "script with computed keys": lambda write, keys: [("EVAL", SCRIPT, 0, *write)],
}


def next_events(listener, count):
    """An event too many comes first the next time."""
    events = (parse(frame) for frame in listener.read_many(count))
    return Counter((channel.decode().split(":")[1], key.decode()) for _, _, channel, key in events)


@pytest.mark.quick("alone-2", "transaction-8", "script-2")
@pytest.mark.parametrize("count", [2, 8])
@pytest.mark.parametrize("way", WAYS)
def test_only_a_key_that_existed_is_overwritten(start, way, count):
    node = start(with_cores(count, **{"notify-keyspace-events": "Eoc"}))
    chance = random.Random(count)
    with node.connect() as client, node.connect() as listener:
        listener.ask("PSUBSCRIBE", "__keyevent@0__:*")
        for _ in range(60):
            kinds = {key: chance.choice([None, None, "SET", "RPUSH"]) for key in KEYS}
            client.pipeline([("DEL", *KEYS), *[(kind, key, "old") for key, kind in kinds.items() if kind]])
            keys = chance.sample(KEYS, chance.randint(1, 6))
            pairs = [word for key in keys for word in (key, "v" * chance.choice([0, 5, 5, 70_000]))]
            write = chance.choice([("MSET", *pairs), ("MSETEX", len(keys), *pairs, "EX", 1000)])
            client.pipeline(WAYS[way](write, keys))
            expected = Counter(("overwritten", key) for key in keys if kinds[key])
            expected.update(("type_changed", key) for key in keys if kinds[key] == "RPUSH")
            assert next_events(listener, expected.total()) == expected, (write[0], keys, kinds)
