"""The replication offset that a primary reports covers every write that has run. Redis runs the same tests."""

import contextlib
import re

import pytest

from support import settings
from support.freezing import frozen
from support.importing import AT_ONCE
from support.replication import follow, position
from support.resp import encode, parse
from support.routing import Client
from support.waiting import wait_for

# Only writes move the offset.
QUIET = {**AT_ONCE, "repl-ping-replica-period": 3600}
# They are on different cores.
KEYS = ["{a}count", "{b}count"]
WRITES = {
    **{key: [("INCR", key)] for key in KEYS},
    "two cores": [("MSET", KEYS[0], 1, KEYS[1], 2)],
    "transaction": [("MULTI",), *(("INCR", key) for key in KEYS), ("EXEC",)],
    "script": [("EVAL", "redis.call('INCR', KEYS[1]) redis.call('INCR', KEYS[2])", 2, *KEYS)],
}


def in_info(text):
    return int(re.search(rb"master_repl_offset:(\d+)", text)[1])


REPORTS = {
    "ROLE": (("ROLE",), lambda reply: reply[1]),
    "INFO": (("INFO", "replication"), in_info),
    "INFO in a script": (("EVAL", "return redis.call('INFO', 'replication')", 0), in_info),
}


@pytest.fixture(params=["redis", "1core", "2cores"])
def primary(request, start):
    options = {"binary": settings.REDIS} if request.param == "redis" else {"cores": int(request.param[0])}
    server = start(QUIET, **options)
    server.replica = follow(start(), server)
    return server


def final_offset(primary):
    wait_for(lambda: position(primary.replica) == position(primary), "the replica does not catch up", every=0.002)
    return int(position(primary)[1])


def test_an_offset_covers_the_earlier_writes_of_its_pipeline(primary):
    with Client(primary) as client:
        for name, (report, offset_of) in REPORTS.items():
            for kind, writes in WRITES.items():
                assert offset_of(client.run_all([*writes, report])[-1]) == final_offset(primary), (name, kind)
                reply = client.run_all([*writes, ("MULTI",), report, ("EXEC",)])[-1][0]
                assert offset_of(reply) == final_offset(primary), (name, kind, "in a transaction")


def test_an_offset_is_never_inside_its_own_transaction(primary):
    """Redis gives the offset before the transaction, since its writes join the stream together at its end."""
    with Client(primary) as client:
        for name, (report, offset_of) in REPORTS.items():
            writes = [("INCR", key) for key in KEYS]
            before = client.run_all([*writes, ("ROLE",)])[-1][1]
            assert before == final_offset(primary)
            reply = client.run_all([("MULTI",), *writes, report, *writes, ("EXEC",)])[-1][2]
            assert offset_of(reply) in (before, final_offset(primary)), name


@pytest.mark.parametrize("key", KEYS)
def test_a_value_and_an_offset_of_one_transaction_agree_while_others_write(primary, key):
    """The import relies on this to know which writes of the stream a value has already."""
    size = len(encode("INCR", key))
    with contextlib.ExitStack() as stack:
        connections = [stack.enter_context(primary.connect()) for _ in range(5)]
        assert [each.ask("SET", key, 0) for each in connections] == [b"OK"] * 5
        base, reader = final_offset(primary), connections[2]
        for report, offset_of in [REPORTS["ROLE"], REPORTS["INFO"]] * 5:
            reads = [("MULTI",), ("GET", key), report, ("EXEC",)]
            # The server finds all requests at once.
            with frozen(primary):
                for each in connections:
                    each.send(b"".join(encode(*command) for command in (reads if each is reader else [("INCR", key)] * 4)))
            count, reply = parse([each.read_many(4) for each in connections][2][-1])
            # The writes of pipelines enter the stream as transactions.
            blocks, rest = divmod(offset_of(reply) - base - int(count) * size, len(encode("MULTI") + encode("EXEC")))
            assert rest == 0 <= blocks <= int(count) // 2, report


def test_cluster_shards_covers_the_earlier_writes_of_its_pipeline(cluster):
    cluster.start(2, QUIET)
    node, _ = cluster.form(primaries=1).nodes
    with Client(node) as client:
        for key in KEYS:
            members = client.run_all([("INCR", key), ("CLUSTER", "SHARDS")])[-1][0][3]
            [own] = [member for member in members if node.id.encode() in member]
            assert own[own.index(b"replication-offset") + 1] == int(position(node)[1])
