"""Between Coronet nodes of several cores, the stream goes over a connection per core."""

import binascii
import contextlib
import random
import select
import socket
import struct
import threading

import pytest

from support.replication import ask, assert_copies, fill, follow, position, syncs, under_load, wait_for_link, with_cores, write_mix
from support.tls import TLSOnly
from support.waiting import wait_for

BACKLOG = {"repl-backlog-size": "64mb"}


def numbers(text):
    return [int(number) for number in text.split("/")] if text else []


def received(replica):
    return numbers(replica.info("replication").get("master_connection_bytes"))


def sent(primary):
    fields = dict(field.split("=") for field in primary.info("replication")["slave0"].split(","))
    return numbers(fields.get("connection_bytes"))


def wait_for_connections(replica, count):
    wait_for(lambda: len(received(replica)) == count, f"the link does not get {count} connections", seconds=60)


def use_every_connection(primary, replica):
    """A replica lists a connection before the primary has admitted it. Until then the others carry everything."""
    def is_spread():
        ask(primary, "SET", "spread", bytes(300_000))
        return min(received(replica)) > 0

    wait_for(is_spread, "a connection carries nothing", seconds=60)
    ask(primary, "DEL", "spread")
    assert_copies(primary, replica)


def linked(start, primary_cores=2, replica_cores=2, primary=(), replica=()):
    first = start(with_cores(primary_cores, **BACKLOG, **dict(primary)))
    second = follow(start(with_cores(replica_cores, **BACKLOG, **dict(replica))), first)
    wait_for_connections(second, max(primary_cores, replica_cores))
    return first, second


def increments(chance):
    """A write that is lost or applied twice changes the digest."""
    return [("INCR", f"counter{chance.randrange(50)}") for _ in range(10)]


class Relay:
    """Stands between a replica and its primary. It can hold back what the primary sends on all but the first connection."""

    def __init__(self, primary):
        self.primary, self.holds, self.is_holding, self.is_done = primary, False, False, False
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.port = self.listener.getsockname()[1]
        self.pairs, self.pairs_max = [], 100
        self.thread = threading.Thread(target=self._run)

    def __enter__(self):
        self.thread.start()
        return self

    def __exit__(self, *_):
        self.is_done = True
        self.thread.join()
        for end in [self.listener, *(end for pair in self.pairs for end in pair)]:
            end.close()

    def hold(self):
        self.holds = True
        wait_for(lambda: self.is_holding)

    def _run(self):
        while not self.is_done:
            self.is_holding = self.holds
            sources = [down for down, _ in self.pairs] + [up for _, up in self.pairs[: 1 if self.is_holding else None]]
            for source in select.select([self.listener, *sources], [], [], 0.02)[0]:
                if source is self.listener and len(self.pairs) >= self.pairs_max:
                    self.listener.accept()[0].close()
                elif source is self.listener:
                    self.pairs.append((self.listener.accept()[0], socket.create_connection(self.primary.address)))
                for pair in [pair for pair in self.pairs if source in pair]:
                    self._copy(source, pair)

    def _copy(self, source, pair):
        with contextlib.suppress(ConnectionError):
            if data := source.recv(65536):
                pair[source is pair[0]].sendall(data)
                return
        self.pairs.remove(pair)
        for end in pair:
            end.close()


@pytest.mark.quick("(2, 3)")
@pytest.mark.parametrize("counts", [(2, 2), (4, 2), (2, 3)], ids=str)
def test_the_bytes_are_spread_even_if_one_core_writes(start, counts):
    primary, replica = linked(start, *counts)
    fill(primary, 1200, size=10_000, prefix="{one core}")
    assert_copies(primary, replica)
    wait_for(lambda: sent(primary) == received(replica))
    shares = sent(primary)
    assert len(shares) == max(counts)
    assert min(shares) > sum(shares) / len(shares) / 3
    assert primary.info("replication")["connected_slaves"] == "1"
    assert len(ask(primary, "ROLE")[2]) == 1
    assert len(ask(primary, "CLIENT", "LIST", "TYPE", "replica").splitlines()) == 1
    assert ask(replica, "CLIENT", "LIST").count(b"flags=M ") == 1


def test_each_core_of_the_replica_applies_its_own_keys(start):
    primary, replica = linked(start, 2, 3)

    def hops_of_writes():
        before = int(replica.info("everything")["hops"])
        fill(primary, 600)
        assert ask(primary, "WAIT", 1, 0) == 1
        return int(replica.info("everything")["hops"]) - before

    wait_for(lambda: hops_of_writes() == 0)
    assert_copies(primary, replica)


@pytest.mark.parametrize("counts, off", [((1, 2), None), ((2, 1), None), ((2, 2), 0), ((2, 2), 1)], ids=str)
def test_one_core_or_the_directive_keeps_the_plain_stream(start, counts, off):
    primary, replica = (start(with_cores(count)) for count in counts)
    if off is not None:
        assert ask((primary, replica)[off], "CONFIG", "SET", "repl-connection-per-core", "no") == b"OK"
    follow(replica, primary)
    write_mix(primary)
    assert_copies(primary, replica)
    assert sent(primary) == received(replica) == []


def test_losing_any_connection_leads_to_one_partial_resync(start):
    primary, replica = (start(with_cores(3, **BACKLOG)) for _ in range(2))
    with Relay(primary) as relay, under_load(primary, increments):
        follow(replica, relay)
        for which in range(3):
            wait_for_connections(replica, 3)
            wait_for(lambda: len(relay.pairs) == 3)
            relay.pairs[which][1].shutdown(socket.SHUT_RDWR)
            wait_for(lambda which=which: syncs(primary) == (1, which + 1))
        for resyncs, (server, kind) in enumerate([(primary, "replica"), (replica, "master")], 4):
            wait_for_connections(replica, 3)
            assert ask(server, "CLIENT", "KILL", "TYPE", kind) == 1
            wait_for(lambda resyncs=resyncs: syncs(primary) == (1, resyncs))
        follow(replica, primary)
    assert_copies(primary, replica)
    assert syncs(primary) == (1, 6)


def test_the_link_works_while_further_connections_are_refused(start):
    primary, replica = (start(with_cores(2)) for _ in range(2))
    with Relay(primary) as relay:
        relay.pairs_max = 1
        follow(replica, relay)
        write_mix(primary)
        assert_copies(primary, replica)
        assert len(received(replica)) == 1
        relay.pairs_max = 100
        with under_load(primary, increments):
            wait_for_connections(replica, 2)
            write_mix(primary)
        assert_copies(primary, replica)
    assert syncs(primary) == (1, 0)


def test_every_connection_uses_tls():
    directives = {"tls-replication": "yes"}
    with TLSOnly(cores=2, directives=directives) as primary, TLSOnly(cores=2, directives=directives) as replica:
        follow(replica, primary)
        wait_for_connections(replica, 2)
        fill(primary, 200, size=10_000)
        assert_copies(primary, replica)
        assert min(received(replica)) > 0


def test_a_promotion_keeps_exactly_what_lies_before_the_first_gap(start):
    primary, replica, other = (start(with_cores(2, **BACKLOG)) for _ in range(3))
    with Relay(primary) as relay, primary.connect() as writer:
        follow(replica, relay)
        wait_for_connections(replica, 2)
        follow(other, replica)
        use_every_connection(primary, replica)
        relay.hold()
        for number in range(100):
            writer.ask("SET", f"key:{number}", bytes(20_000))
        wait_for(lambda: sent(primary)[1] > received(replica)[1] and sent(primary)[0] == received(replica)[0])
        assert ask(primary, "WAIT", 1, 50) == 0
        assert ask(replica, "REPLICAOF", "NO", "ONE") == b"OK"
    count = ask(replica, "DBSIZE")
    assert count < 100
    assert set(ask(replica, "KEYS", "*")) == {b"key:%d" % number for number in range(count)}
    write_mix(replica)
    assert_copies(replica, other)
    assert syncs(replica)[0] == 1


def test_one_stalled_connection_runs_into_the_timeout(start):
    primary = start(with_cores(2, **BACKLOG, **{"repl-ping-replica-period": 1}))
    replica = start(with_cores(2))
    with Relay(primary) as relay:
        follow(replica, relay)
        wait_for_connections(replica, 2)
        use_every_connection(primary, replica)
        relay.hold()
        before = sent(primary)

        def has_gap():
            """One burst may all take the open connection."""
            fill(primary, 15, size=20_000)
            return min(now - then for now, then in zip(sent(primary), before, strict=True)) > 10_000

        wait_for(has_gap, "the held connection carries nothing", seconds=60, every=0.3)
        ask(replica, "CONFIG", "SET", "repl-timeout", 2)
        replica.wait_for_log("nothing received within repl-timeout")
        ask(replica, "CONFIG", "SET", "repl-timeout", 60)
        relay.holds = False
        assert_copies(primary, replica)
    assert syncs(primary)[0] == 1


def test_a_reader_that_sees_a_write_finds_the_earlier_ones(start):
    primary, replica = linked(start, 2, 3, replica={"hotkeys-read-copies": "no"})
    # All on the primary's first core, which keeps their order, and on two cores of the replica.
    keys = [key for key in (b"step%d" % number for number in range(24)) if binascii.crc_hqx(key, 0) % 16384 < 8192]
    assert len({binascii.crc_hqx(key, 0) % 16384 * 3 // 16384 for key in keys}) == 2
    versions, seen = iter(range(1, 10**9)), set()

    def writes(_):
        return [("SET", key, version) for version in [next(versions) for _ in range(10)] for key in keys]

    with under_load(primary, writes, clients=1, rounds=50_000), replica.connect() as reader:

        def read():
            values = [int(reader.ask("GET", key) or 0) for key in reversed(keys)]
            assert values == sorted(values)
            seen.update(values)
            return len(seen) >= 100

        wait_for(read, every=0, seconds=60)


@pytest.mark.medium
def test_large_writes_pass_down_a_chain_with_an_aof(start):
    primary, middle = linked(start, 3, 2, replica={"appendonly": "yes"})
    last = follow(start(with_cores(3)), middle)
    wait_for_connections(last, 3)
    with under_load(primary, increments):
        write_mix(primary, count=100)
        for number in range(4):
            ask(primary, "SET", f"large{number}", random.Random(number).randbytes(3_000_000))
    assert_copies(primary, middle, last)
    assert syncs(primary) == syncs(middle) == (1, 0)


@pytest.mark.parametrize("probes", [True, False])
def test_a_probe_follows_the_last_frame_for_a_replica_that_skips_them(start, probes):
    primary = start(with_cores(2, **{"repl-ping-replica-period": 3600}))
    follow(start(with_cores(2)), primary)
    with socket.create_connection(("127.0.0.1", primary.port), 60) as link, link.makefile("rb") as stream:
        name, offset = position(primary)
        link.sendall(f"REPLCONF capa eof {'capa probes' * probes} capa flows\r\nPSYNC {name} {int(offset) + 1}\r\n".encode())
        assert stream.readline().startswith(b"+FLOWS") and stream.readline().startswith(b"+CONTINUE")
        for number in range(3):
            ask(primary, "SET", "key", f"value{number}")
            _, length = struct.unpack("<QQ", stream.read(16))
            assert stream.read(length).endswith(f"value{number}\r\n".encode())
            if probes:
                assert struct.unpack("<QQ", stream.read(16)) == (1, 0)


def test_a_connection_joins_only_with_the_token_and_the_permission(start):
    primary = start(with_cores(2))
    ask(primary, "ACL", "SETUSER", "default", "-psync")
    ask(primary, "ACL", "SETUSER", "copier", "on", ">secret", "+psync", "+replconf", "+ping")
    replica = follow(start(with_cores(2, masteruser="copier", masterauth="secret")), primary)
    wait_for_connections(replica, 2)
    with primary.connect() as first, primary.connect() as second:
        assert first.ask("AUTH", "copier", "secret") == second.ask("AUTH", "copier", "secret") == b"OK"
        token = first.ask("REPLCONF", "capa", "eof", "capa", "flows").split()[1]
        assert "No such replication link" in str(second.ask("PSYNC", token, 1, "FLOW"))
        assert first.ask("PSYNC", position(primary)[0], int(position(primary)[1]) + 1).startswith(b"CONTINUE")
        for number in (0, -1, 5000):
            assert "out of range" in str(second.ask("PSYNC", token, number, "FLOW", "ANYWHERE"))
        assert second.ask("RESET") == b"RESET"
        assert "NOPERM" in str(second.ask("PSYNC", token, 1, "FLOW", "ANYWHERE"))
    ask(primary, "ACL", "DELUSER", "copier")
    wait_for_link(replica, "down")
