"""Replication to and from Redis and Valkey, and the tools that pose as replicas."""

import subprocess

import pytest

from support import peers, settings
from support.replication import ask, assert_copies, fill, follow, syncs, under_load, wait_for_link, write_mix
from support.resp import encode
from support.waiting import wait_for

NO_DELAY = {"repl-diskless-sync-delay": 0}


@pytest.fixture(params=["redis7", pytest.param("redis8", marks=pytest.mark.long), pytest.param("valkey9", marks=pytest.mark.long)])
def peer(request):
    return settings.REDIS if request.param == "redis7" else getattr(peers, request.param)()


@pytest.mark.parametrize("diskless", ["yes", "no"])
def test_a_chain_follows_a_peer(start, peer, cores, diskless):
    primary = start({**NO_DELAY, "repl-diskless-sync": diskless}, binary=peer)
    fill(primary, 500)
    middle = follow(start(cores=cores), primary)
    write_mix(primary)
    last = follow(start(cores=2), middle)
    ask(primary, "PUBLISH", "channel", "message")
    assert_copies(primary, middle)
    ask(primary, "CLIENT", "KILL", "TYPE", "replica")
    write_mix(primary, seed=2)
    assert_copies(primary, middle, last)
    assert ask(primary, "WAIT", 1, 0) == 1
    assert syncs(primary) == (1, 1)


def test_a_peer_follows(start, peer, cores):
    primary = start({"repl-backlog-size": "64mb"}, cores=cores)
    fill(primary, 500)
    with under_load(primary):
        replica = follow(start({"propagation-error-behavior": "panic"}, binary=peer), primary)
        write_mix(primary)
    # Redis 8 may forget its offset if the link is cut while it is still applying the stream.
    assert_copies(primary, replica)
    ask(replica, "CLIENT", "KILL", "TYPE", "master")
    write_mix(primary, seed=2)
    assert_copies(primary, replica)
    assert ask(primary, "WAIT", 1, 0) == 1
    assert syncs(primary) == (1, 1)


def test_failover_from_a_peer_and_back(start, peer):
    theirs = start(NO_DELAY, binary=peer)
    ours = follow(start(cores=2), theirs)
    for seed, (old, new) in enumerate([(theirs, ours), (ours, theirs)]):
        write_mix(old, seed)
        assert_copies(old, new)
        assert ask(old, "FAILOVER") == b"OK"
        wait_for_link(old)
        write_mix(new, seed + 5)
        assert_copies(new, old)
    assert (syncs(theirs), syncs(ours)) == ((1, 1), (0, 1))


@pytest.mark.parametrize("option, keys", [("--rdb", 300), ("--functions-rdb", 0)])
def test_redis_cli_downloads_a_snapshot(start, cores, folder, option, keys):
    node = start(cores=cores)
    fill(node, 300)
    subprocess.run(["redis-cli", "-p", str(node.port), option, folder / "dump.rdb"], check=True, timeout=60, capture_output=True)
    assert ask(start({"dir": folder}, binary=settings.REDIS), "DBSIZE") == keys
    assert node.info()["repl_backlog_active"] == "0"


def test_sync_without_capabilities_gets_a_length_and_then_the_stream(start, cores, folder):
    node = start(cores=cores)
    fill(node, 300, size=10_000)
    with node.connect() as connection, connection.socket.makefile("rb") as stream:
        connection.socket.settimeout(30)
        connection.send(encode("SYNC"))
        header = next(line for line in stream if line != b"\n")
        (folder / "dump.rdb").write_bytes(stream.read(int(header[1:])))
        ask(node, "SET", "a", 1)
        expected = encode("SELECT", 0) + encode("SET", "a", 1)
        assert stream.read(len(expected)).lower() == expected.lower()
    assert ask(start({"dir": folder}, binary=settings.REDIS), "DBSIZE") == 300
    wait_for(lambda: not list(node.directory.glob("*.rdb")))
