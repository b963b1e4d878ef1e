"""Pipelined blocking pops travel to their core together, and each is still checked as if it came alone."""

import pytest

from support.ports import free_port
from support.replication import ask
from support.resp import encode, parse
from support.slots import slot
from support.waiting import wait_for

KEYS = [b"queue%d" % number for number in range(8)]


@pytest.mark.parametrize("limit", [0, "64mb"])
def test_in_a_cluster(start, limit):
    directives = {"cluster-enabled": "yes", "cluster-port": free_port(), "cluster-require-full-coverage": "no", "maxmemory-clients": limit}
    node = start(directives, cores=2)
    ask(node, "CLUSTER", "ADDSLOTS", *map(slot, KEYS))
    wait_for(lambda: b"cluster_state:ok" in ask(node, "CLUSTER", "INFO"))
    with node.connect(timeout=60) as client:
        for key in KEYS:
            pop = ("BLPOP", key, 0)
            for other in set(KEYS) - {key}:
                ask(node, "RPUSH", key, 1, 2, 3)
                replies = list(map(parse, client.pipeline([pop, ("BLPOP", key, other, 0), pop, ("BLPOP", other + b"x", 0), pop])))
                assert [reply[1] for reply in replies[::2]] == [b"1", b"2", b"3"]
                assert [reply.split()[0] for reply in replies[1::2]] == ["CROSSSLOT", "CLUSTERDOWN"]
            ask(node, "RPUSH", key, 0)
            client.send(encode(*pop) * 4)
            assert parse(client.read())[1] == b"0"
            wait_for(lambda: node.info("clients")["blocked_clients"] == "1")
            ask(node, "RPUSH", key, 1, 2, 3)
            assert [parse(reply)[1] for reply in client.read_many(3)] == [b"1", b"2", b"3"]
