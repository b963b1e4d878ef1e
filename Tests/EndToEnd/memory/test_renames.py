"""A value that is renamed between cores counts once against every memory limit."""

import random

import pytest

from support import settings
from support.key_groups import groups
from support.replication import ask, assert_copies, follow, with_cores
from support.routing import Client
from support.waiting import wait_for

MB = 1 << 20
# A transaction with so many commands between cores borrows the shards, as a script does.
COPIES = [("COPY", f"page:idle{n}", f"page:idle{n + 1}") for n in range(60)]
RENAMES = {
    "pipeline": lambda old, new: [("RENAME", old, new)],
    "if absent": lambda old, new: [("RENAMENX", old, new)],
    "transaction": lambda old, new: [("MULTI",), ("RENAME", old, new), ("EXEC",)],
    "long transaction": lambda old, new: [("MULTI",), *COPIES, ("RENAME", old, new), ("EXEC",)],
    "script": lambda old, new: [("EVAL", "return redis.call('RENAME', KEYS[1], KEYS[2])", 2, old, new)],
}


def run_all(server, commands):
    with Client(server) as client:
        return client.run_all(commands)


def leave_room(node, room, is_group):
    """Sets a limit, and returns it."""
    most = int(groups(node)["pages"]["bytes"] if is_group else node.info()["used_memory"]) + room
    assert ask(node, "CONFIG", "SET", *(("key-group", f"pages page: max {most}") if is_group else ("maxmemory", most))) == b"OK"
    return most


@pytest.mark.quick("group-transaction-2")
@pytest.mark.each_value_once("group-pipeline-2", "group-transaction-2", "node-long transaction-2", "group-script-8")
@pytest.mark.parametrize("count", [2, 8])
@pytest.mark.parametrize("form", RENAMES)
@pytest.mark.parametrize("is_group", [False, True], ids=["node", "group"])
def test_renaming_under_a_limit_evicts_nothing(start, is_group, form, count):
    node = start(with_cores(count, **{"maxmemory-policy": "allkeys-lru", "key-group": "pages page:"}))
    dice = random.Random(settings.seed())
    sizes = {f"page:{n}": size for n, size in enumerate([0, 100, 30_000, 8 * MB] * 3)}
    run_all(node, [("SET", key, bytes(size)) for key, size in sizes.items()] + [("SET", f"page:idle{n}", "v") for n in range(1000)])
    most = leave_room(node, 6 * MB, is_group)
    commands = []
    for n in range(100, 200):
        old, new = dice.choice(list(sizes)), f"page:{n}"
        sizes[new] = sizes.pop(old)
        commands += RENAMES[form](old, new)
    run_all(node, commands)
    assert groups(node)["pages"]["evicted"] == 0
    assert run_all(node, [("STRLEN", key) for key in sizes]) == list(sizes.values())
    run_all(node, [("SET", f"page:new{n}", bytes(100_000)) for n in range(100)])
    wait_for(lambda: groups(node)["pages"]["bytes"] <= most)


@pytest.mark.quick("node-RENAME-transaction-2")
@pytest.mark.each_value_once("node-RENAME-transaction-2", "group-RENAME-script-2", "node-RPOPLPUSH-script-8")
@pytest.mark.parametrize("count", [2, 8])
@pytest.mark.parametrize("name, form", [("RENAME", "transaction"), ("RENAME", "script"), ("RPOPLPUSH", "script")])
@pytest.mark.parametrize("is_group", [False, True], ids=["node", "group"])
def test_many_values_that_move_at_once_evict_nothing(start, is_group, name, form, count):
    node = start(with_cores(count, **{"maxmemory-policy": "allkeys-lru", "key-group": "pages page:"}))
    run_all(node, [("RPUSH", f"page:{{a}}{n}", bytes(100_000)) for n in range(200)])
    leave_room(node, 8 * MB, is_group)
    script = "for i = 1, #KEYS, 2 do redis.call(ARGV[1], KEYS[i], KEYS[i + 1]); collectgarbage() end"
    with Client(node) as client:
        for old, new in ["ab", "ba"] * 3:
            pairs = [(f"page:{{{old}}}{n}", f"page:{{{new}}}{n}") for n in range(200)]
            if form == "script":
                client.run("EVAL", script, 400, *[key for pair in pairs for key in pair], name)
            else:
                client.run_all([("MULTI",), *[(name, *pair) for pair in pairs], ("EXEC",)])
    assert ask(node, "DBSIZE") == 200


@pytest.mark.quick("2")
@pytest.mark.parametrize("count", [2, 8])
def test_commands_keep_their_order_around_the_rename_of_a_large_value(start, count):
    """Such a rename leaves the borrowed shards to their owners. A node of one core without a limit is the model."""
    node, model, replica = start(with_cores(count, **{"key-group": "pages page:"})), start(with_cores(1)), start(with_cores(2))
    follow(replica, node)
    dice = random.Random(settings.seed())
    keys = [f"page:{n}" for n in range(6)]
    # The six values fit beside these, but a second copy of one soon takes the group above 95 %.
    run_all(node, [("SET", f"page:ballast{n}", bytes(10_000)) for n in range(1000)])
    leave_room(node, 800_000, is_group=True)
    script = "redis.call('APPEND', {0}, 's'); redis.call('RENAME', {0}, {1}); return redis.call('APPEND', {1}, 't')"

    def command(with_scripts):
        one, other = dice.choices(keys, k=2)
        scripts = [("EVAL", script.format(f"{table}[1]", f"{table}[2]"), named, one, other) for table, named in (("KEYS", 2), ("ARGV", 0))]
        return dice.choice([
            ("RENAME", one, other), ("RENAMENX", one, other), ("SETRANGE", one, 90_000, "x"), ("APPEND", one, "a"), ("STRLEN", one),
            ("EXISTS", one, other), ("COPY", one, other, "REPLACE"), *scripts * with_scripts])

    for _ in range(150):
        with_scripts = dice.randrange(2)
        commands = [command(with_scripts) for _ in range(12)]
        if dice.randrange(4):
            commands = [("MULTI",), *COPIES * dice.randrange(2), *commands, ("EXEC",)]
        with node.connect() as tested, model.connect() as expected:
            assert tested.pipeline(commands) == expected.pipeline(commands)
    assert_copies(node, replica)
