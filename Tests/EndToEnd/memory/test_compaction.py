"""activedefrag: waste between blocks is won back while serving, and the figures say so."""

import random
import time

import pytest

from support.resp import encode
from support.waiting import wait_for


def _store(connection, numbers, size: int):
    numbers = list(numbers)
    for first in range(0, len(numbers), 500):
        some = numbers[first:first + 500]
        connection.send(b"".join(encode("SET", f"key:{number}", f"{number}:" + "v" * size) for number in some))
        assert set(connection.read_many(len(some))) == {b"+OK\r\n"}


def _delete(connection, numbers):
    numbers = list(numbers)
    for first in range(0, len(numbers), 500):
        some = numbers[first:first + 500]
        connection.send(b"".join(encode("DEL", f"key:{number}") for number in some))
        connection.read_many(len(some))


def _fragmented(server, connection, count: int) -> list:
    """Stores hundreds of thousands of small values and removes seven tenths at random; gives those left."""
    _store(connection, range(count), 100)
    gone = set(random.Random(9).sample(range(count), count * 7 // 10))
    _delete(connection, sorted(gone))
    return [number for number in range(count) if number not in gone]


def test_waste_is_won_back(start, cores):
    """Fill, delete 70 % at random: without compaction the pages stay, with it they go, and no key is harmed."""
    # What is ignored counts for the whole node: each of two cores has less waste than that.
    server = start({"active-defrag-cycle-max": "75"}, cores=cores)
    with server.connect(timeout=30) as connection:
        left = _fragmented(server, connection, 200_000)
        before = server.info("memory")
        assert float(before["allocator_frag_ratio"]) > 1.5
        assert before["active_defrag_running"] == "0"
        assert b"activedefrag yes" in connection.ask("MEMORY", "DOCTOR")
        assert connection.command("CONFIG", "SET", "activedefrag", "yes") == b"+OK\r\n"

        def is_compact():
            info = server.info("everything")
            return float(info["allocator_frag_ratio"]) < 1.15 and info["active_defrag_running"] == "0" and info

        info = wait_for(is_compact, "the waste stays", seconds=60, every=0.1)
        assert int(info["active_defrag_key_hits"]) > 10_000
        assert int(info["active_defrag_hits"]) >= int(info["active_defrag_key_hits"])
        assert int(info["total_active_defrag_time"]) > 0
        for number in left[::37]:
            assert connection.ask("GET", f"key:{number}") == b"%d:" % number + b"v" * 100
        assert b"activedefrag" not in connection.ask("MEMORY", "DOCTOR")


@pytest.mark.long
def test_freed_room_is_used_by_other_sizes(start):
    """100-byte values, 70 % deleted at random, then 300-byte values: resident memory follows what is used."""
    server = start({"activedefrag": "yes", "active-defrag-ignore-bytes": "1mb", "active-defrag-cycle-max": "75"})
    with server.connect(timeout=30) as connection:
        bare = server.rss() - int(server.info("coronet")["shard_bytes_committed"])
        _fragmented(server, connection, 600_000)
        deadline = time.monotonic() + 60
        while float(server.info("memory")["allocator_frag_ratio"]) > 1.12 and time.monotonic() < deadline:
            time.sleep(0.1)
        _store(connection, range(1_000_000, 1_200_000), 300)
        connection.command("MEMORY", "PURGE")
        used = int(server.info("memory")["used_memory"])
        # The few receive buffers that the load touches count too: the ring keeps no more than it needs.
        assert server.rss() - bare < used * 1.15


@pytest.mark.long
def test_it_can_be_switched_off(start):
    server = start({"active-defrag-ignore-bytes": "1mb", "active-defrag-cycle-max": "1"})
    with server.connect(timeout=30) as connection:
        _fragmented(server, connection, 600_000)  # some three seconds of work at a hundredth of the time
        assert connection.command("CONFIG", "SET", "activedefrag", "yes") == b"+OK\r\n"
        server.wait_for_log("Compacting memory: ")
        assert connection.command("CONFIG", "SET", "activedefrag", "no") == b"+OK\r\n"
        time.sleep(0.3)
        first = server.info("everything")
        time.sleep(0.5)
        second = server.info("everything")
        assert first["active_defrag_running"] == second["active_defrag_running"] == "0"
        assert first["active_defrag_key_hits"] == second["active_defrag_key_hits"]
    server.wait_for_log("Memory compacted in ")


@pytest.mark.medium
def test_an_idle_node_gives_back_what_was_freed(start, cores):
    server = start(cores=cores)
    with server.connect(timeout=30) as connection:
        _store(connection, range(200_000), 1000)
        assert int(server.info("memory")["used_memory_rss"]) > 200 << 20
        connection.ask("FLUSHALL")
        wait_for(lambda: int(server.info("memory")["used_memory_rss"]) <= 100 << 20, "the memory stays", seconds=10)
