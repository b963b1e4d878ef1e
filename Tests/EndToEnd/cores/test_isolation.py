"""A command with one key waits while a transaction or script holds that key, also on the core that owns it."""

import contextlib

import pytest

from support.resp import encode, parse
from support.slots import keys_on_each_core

OTHERS = 12
SCRIPT = """redis.call('SET', KEYS[1], 'inside')
    for _ = 1, 8 do redis.call('COPY', KEYS[1], KEYS[2], 'REPLACE') end
    return {redis.call('GETSET', KEYS[1], 'outside')}"""


def transaction(key, far):
    """Each COPY needs the other core, so the key's owner takes turns in the middle of it."""
    return [("MULTI",), ("SET", key, "inside"), *[("COPY", key, far, "REPLACE")] * 8, ("GETSET", key, "outside"), ("EXEC",)]


@pytest.mark.parametrize("holder", [transaction, lambda key, far: [("EVAL", SCRIPT, 2, key, far)]], ids=["transaction", "script"])
def test_others_neither_see_nor_change_a_held_key(start, holder):
    server = start({"connection-migration": "no"}, cores=2)
    keys = keys_on_each_core(2, 2)
    with contextlib.ExitStack() as stack:
        # So many that some are on each core.
        mine, *others = (stack.enter_context(server.connect(timeout=60)) for _ in range(1 + OTHERS))
        for key, far in [(keys[0], keys[1]), (keys[3], keys[2])] * 100:
            commands = holder(key, far)
            mine.send(b"".join(encode(*command) for command in commands))
            for other in others:
                other.send(encode("GETSET", key, "other"))
            assert parse(mine.read_many(len(commands))[-1])[-1] == b"inside"
            assert b"inside" not in [parse(other.read()) for other in others]
