"""Loads on a full cache evict as they are meant to, and any RESP server can take part. Nothing here depends on speed."""

import argparse
from collections import Counter
from dataclasses import replace
from unittest.mock import Mock

import pytest

from harness import command, servers, tail
from harness.distributed import rig
from harness.kinds import full
from harness.load import Generator, LoadFailed
from support import settings


@pytest.mark.medium
@pytest.mark.parametrize("policy", ["allkeys-lru", "allkeys-s3fifo"])
def test_most_writes_evict_while_most_reads_hit(policy):
    generator = Generator(settings.CORONET, (0,))
    with rig.node(settings.CORONET, maxmemory=tail.MAXMEMORY, maxmemory_policy=policy) as node:
        tail.fill(node, generator)
        # The second run must not repeat the first one's keys.
        for _ in range(2):
            before = tail.counts(node)
            generator.run(node, replace(tail.LOAD, connections=2, pipeline=50, round_trips=2000), 0)
        shares = tail.shares(tail.counts(node) - before)
        assert shares["hitShare"] >= 0.9 and shares["evictingShare"] > 0.5
        with pytest.raises(RuntimeError, match="3% of the writes evicted"):
            tail.check(node, Counter(keyspace_hits=1, writes=100_000, evicted_keys=3000))


def test_filling_outlasts_the_writes_that_memcached_refuses_and_no_other_error(monkeypatch):
    def fill(*outcomes):
        once = Mock(side_effect=[*outcomes, {"evictingShare": 1}, {"evictingShare": 1}])
        monkeypatch.setattr(full, "_once", once)
        full._fill(Mock(megabytes=1), tail.LOAD, None)
        return once.call_count

    assert fill(LoadFailed("SERVER_ERROR out of memory storing object")) == 3
    with pytest.raises(LoadFailed, match="OOM"):
        fill(LoadFailed("OOM command not allowed"))


def test_another_server_starts_by_its_command_line():
    line = command.server_line(f"{settings.CORONET} node --bind 127.0.0.1 --cpus 0 --save '' --port {{port}} --maxmemory {{megabytes}}mb")
    with servers.make("other", servers.programs(["other"], other=line)["other"], directives=[("maxmemory", "64mb")]) as server:
        assert int(server.info("memory")["maxmemory"]) == 64 << 20


@pytest.mark.parametrize("line", ["", "true", "true {port} {threads}", "true {port} {", "/no/such/server {port}"])
def test_a_wrong_command_line_is_refused(line):
    with pytest.raises(argparse.ArgumentTypeError):
        command.server_line(line)
