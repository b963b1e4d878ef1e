"""An import from memcached with leftovers on other servers, stale items and odd keys."""

import pytest

from support.cluster import admin
from support.importing import endpoint, event, run
from support.memcached import Reference, converse, packet, say
from support.relay import Relay
from support.replication import ask
from support.resp import Connection

BINARY_SET = 0x01


@pytest.fixture
def pool():
    with Reference() as first, Reference() as second, Reference() as third:
        yield first, second, third


def import_from(servers, target, *options):
    urls = (word for each in servers for word in ("--from", f"memcached://{endpoint(each)}"))
    return admin("import", endpoint(target), *urls, "--yes", "--json", *options)


def test_keys_on_which_servers_disagree_are_left_out_and_counted(start, pool):
    target = start(cores=2)
    # A key's flags and value on each server.
    items = {
        "single": [None, "0 a", None], "agreed": ["0 a", None, "0 a"],
        "value": ["0 a", "0 b", None], "flags": [None, "1 a", "2 a"], "majority": ["0 a", "0 b", "0 a"]}
    for key, copies in items.items():
        for server, copy in zip(pool, copies, strict=True):
            if copy:
                assert say(server, f"set {key} {copy[0]} 0 1", copy[2]) == ["STORED"]
    output = import_from(pool, target, "--verify", "all")
    assert sorted(run(target, "KEYS *")[0]) == [b"agreed", b"single"]
    assert event(output, "done")["conflicting"] == 3


def test_a_disagreement_does_not_delete_what_a_client_has_written_to_the_target(start, pool):
    target = start()
    for number, server in enumerate(pool):
        say(server, "set price 0 0 1", number)
    run(target, "SET price fresh")
    import_from(pool, target)
    assert run(target, "GET price") == [b"fresh"]


def test_the_plan_warns_that_a_second_run_brings_back_deleted_keys(start, pool):
    def warnings():
        return event(import_from(pool, target, "--dry-run", "--max-ttl", 1000), "plan")["warnings"]

    target = start()
    assert not any("delete" in text for text in warnings())
    run(target, "SET page 1")
    assert any("delete" in text for text in warnings())


def test_a_stale_item_keeps_its_refresh_token(start, pool):
    assert say(pool[0], "set page 0 0 1", "x", "md page I") == ["STORED", "HD"]
    import_from(pool, start(), "--verify", "all")
    assert set(say(pool[0], "mg page")[0].split()) == {"HD", "W", "X"}


def test_a_key_with_spaces_is_copied_or_counted_if_mg_cannot_name_it(start, pool):
    target, keys = start(), [b"two words", b"plain", b"too long for base64 " * 12]
    with Connection(pool[0].memcached) as connection:
        stored = converse(connection, *(packet(BINARY_SET, key, bytes(8), b"value") for key in keys))
    assert [each.status for each in stored] == [0, 0, 0]
    done = event(import_from(pool, target, "--verify", "all"), "done")
    assert ask(target, "MGET", *keys) == [b"value", b"value", None]
    assert done["unreadable"] == 1 and "left out" in done["message"]


class ConfirmingRelay(Relay):
    """Makes an older memcached answer as 1.6.43 does, with a line `OK` before a listing."""

    def note_request(self, client, data):
        if b"lru_crawler metadump" in data:
            client.sendall(b"OK\r\n")


@pytest.mark.parametrize("count", [0, 3])
def test_a_listing_may_begin_with_ok(start, count):
    target = start()
    with Reference() as source, ConfirmingRelay(source) as relay:
        for number in range(count):
            assert say(source, f"set page{number} 0 0 1", "x") == ["STORED"]
        version = [int(part) for part in say(source, "version")[0].split()[1].split(".")]
        import_from([source if version >= [1, 6, 43] else relay], target)
    assert run(target, "DBSIZE") == [count]
