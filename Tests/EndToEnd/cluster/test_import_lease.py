"""`CLIENT IMPORT-SOURCE LEASE`: import mode that ends unless it is renewed."""

import pytest

from support.importing import run
from support.points import condition, wait_for_condition
from support.replication import ask
from support.routing import Client
from support.waiting import wait_for

LEASE = "CLIENT IMPORT-SOURCE LEASE 600000"
# The keys are on different cores.
STORE = ["CLIENT IMPORT-SOURCE ON", "SET {a}key 1 PXAT 1", "SET {b}key 2 PXAT 1"]
READ = ["CLIENT IMPORT-SOURCE ON", "MGET {a}key {b}key"]


def test_a_lease_holds_on_every_core_at_once_and_outlives_its_connection(start, cores):
    node = start(cores=cores)
    run(node, LEASE, *STORE)
    wait_for_condition(node, "import_mode", "level=1")
    assert run(node, *READ)[1] == (b"1", b"2")
    assert run(node, "MGET {a}key {b}key", "DBSIZE") == [(None, None), 2]


@pytest.mark.parametrize("millis", [0, 1])
def test_the_mode_ends_with_the_latest_lease(start, cores, millis):
    node = start(cores=cores)
    run(node, LEASE, *STORE)
    with Client(node) as source:
        source.run("CLIENT", "IMPORT-SOURCE", "ON")
        source.run("CLIENT", "IMPORT-SOURCE", "LEASE", millis)
        wait_for(lambda: run(node, "DBSIZE") == [0], "the expired keys stay")
        assert source.run_all([("SET", "key", 1, "PXAT", 1), ("GET", "key")]) == [b"OK", None]
    wait_for(lambda: not condition(node, "import_mode"), "the condition stays")
    assert "not in import mode" in ask(node, "CLIENT", "IMPORT-SOURCE", "ON")


def test_the_end_of_a_lease_leaves_the_directive_in_force(start):
    node = start({"import-mode": "yes"}, cores=2)
    run(node, LEASE, *STORE, "CLIENT IMPORT-SOURCE LEASE 0")
    wait_for_condition(node, "import_mode")
    assert run(node, *READ)[1] == (b"1", b"2")


def test_a_lease_does_not_change_the_directive(start):
    """CONFIG REWRITE would make it permanent."""
    assert run(start(), LEASE, "CONFIG GET import-mode")[1] == (b"import-mode", b"no")


def test_a_bad_lease_is_refused(start):
    node = start()
    for arguments in [(), (-1,), ("soon",), (1.5,), (2**64,), (1000, 1000)]:
        assert ask(node, "CLIENT", "IMPORT-SOURCE", "LEASE", *arguments).startswith("ERR"), arguments
    assert "not in import mode" in ask(node, "CLIENT", "IMPORT-SOURCE", "ON")
    # Accepted or not, its end must not overflow.
    ask(node, "CLIENT", "IMPORT-SOURCE", "LEASE", 2**63 - 1)
    assert run(node, "PING") == [b"PONG"]
