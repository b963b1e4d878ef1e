"""A TTL counts from when its request runs, whatever waits beside it and whatever has waited before."""

import pytest

from support import settings
from support.replication import advance_clocks
from support.resp import encode
from support.slots import keys_on_each_core
from support.waiting import wait_for

pytestmark = pytest.mark.skipif(settings.is_redis(settings.CORONET), reason="Redis cannot move its clock")

A, B = keys_on_each_core(2, 1)
HOUR = 3_600_000
SLOW = """#!lua name=slow
redis.register_function('slow', function(keys) while true do redis.call('GET', keys[1]) end end)"""
LOCKS = {
    "command": [("SET", B, 1, "NX", "PX", HOUR)],
    "transaction": [("MULTI",), ("SET", B, 1), ("PEXPIRE", B, HOUR), ("EXEC",)],
    "script": [("EVAL", "return redis.call('SET', KEYS[1], 1, 'PX', ARGV[1])", 1, B, HOUR)],
    "command across cores": [("MSETEX", 2, A, 1, B, 1, "PX", HOUR)],
}


def begin_slow_script(client, admin):
    admin.ask("FUNCTION", "LOAD", SLOW)
    client.send(encode("FCALL", "slow", 1, B))
    wait_for(lambda: b"duration_ms" in admin.command("FUNCTION", "STATS"), "the function has not begun")


def send_and_see_it_wait(node, client, commands):
    def waiting():
        fields = node.info("coronet")
        return int(fields["requests_delayed_by_calls"]) + int(fields["multi_shard_calls"])

    before = waiting()
    client.send(b"".join(encode(*command) for command in commands))
    wait_for(lambda: waiting() > before, "the request does not wait")


@pytest.mark.parametrize("lock", LOCKS)
def test_a_lock_that_is_taken_ahead_of_a_waiting_mget_has_its_whole_ttl(start, lock):
    node = start({"busy-reply-threshold": 0, "connection-migration": "no"}, cores=2)
    with node.connect() as slow, node.connect() as owner, node.connect() as reader, node.connect() as admin:
        begin_slow_script(slow, admin)
        send_and_see_it_wait(node, owner, LOCKS[lock])
        send_and_see_it_wait(node, reader, [("MGET", A, B)])
        advance_clocks(24 * HOUR, node)
        assert admin.ask("FUNCTION", "KILL") == b"OK"
        owner.read_many(len(LOCKS[lock]))
        assert 0.9 * HOUR < admin.ask("PTTL", B) <= HOUR
