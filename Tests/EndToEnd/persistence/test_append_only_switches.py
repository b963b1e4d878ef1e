"""The log is switched off and on while rewrites begin, run and end: afterwards all cores log, or none, and everybody is answered."""

import random
import threading

import pytest
import redis

from support import settings
from support.append_log import client, kill, start_in
from support.points import held, reach
from support.slots import keys_on_each_core
from support.waiting import wait_for


@pytest.mark.parametrize("cores", [1, 2])
def test_a_rewrite_may_begin_the_log_that_is_to_be(cores, folder):
    """It began without a log, and then there was to be one: nobody may go on waiting for that, least of all a stop."""
    for _ in range(settings.by_tier(3, 10)):
        server = start_in(folder, cores=cores, appendonly="no", save="")
        pipeline = client(server).pipeline(transaction=False)
        pipeline.execute_command("BGREWRITEAOF").config_set("appendonly", "yes").execute()
        _wait_until_it_logs(client(server))
        server.stop()


def test_two_who_disagree_leave_all_cores_with_a_log(folder):
    server = start_in(folder)
    connection = client(server)
    for _ in range(settings.by_tier(8, 40)):
        switches = [threading.Thread(target=client(server).config_set, args=("appendonly", word)) for word in ("no", "yes")]
        for switch in switches:
            switch.start()
        for switch in switches:
            switch.join()
        connection.config_set("appendonly", "yes")
        _wait_until_it_logs(connection)
        # Not its first base is to have them.
        keys = keys_on_each_core(2, 3, f"key{random.random()}")
        connection.mset(dict.fromkeys(keys, "v"))
        connection.execute_command("WAITAOF", 1, 0, 0)
        logged = b"".join(path.read_bytes() for path in (folder / "appendonlydir").glob("*.incr.aof"))
        assert [key for key in keys if key not in logged] == []
    kill(server)


def test_waitaof_waits_for_the_log_that_follows(folder):
    server = start_in(folder)
    connection = client(server)
    is_over = threading.Event()

    def rewrite():
        while not is_over.is_set():
            try:
                client(server).execute_command("BGREWRITEAOF")
            except redis.ResponseError as error:
                assert "already in progress" in str(error)

    rewriter = threading.Thread(target=rewrite)
    rewriter.start()
    try:
        for number in range(60):
            connection.config_set("appendonly", "no")
            connection.config_set("appendonly", "yes")
            connection.set("k", number)
            assert connection.execute_command("WAITAOF", 1, 0, 20_000) == [1, 0]
    finally:
        is_over.set()
        rewriter.join()
    kill(server)
    server = start_in(folder)
    assert client(server).get("k") == b"59"
    server.stop()


def test_a_base_that_no_manifest_names_is_removed(folder):
    """It has its name when the manifest fails: left there, it would take as much room as the data."""
    server = start_in(folder)
    connection = client(server)
    connection.mset({f"k{number}": "v" for number in range(500)})
    log = folder / "appendonlydir"
    obstacle = log / "temp-appendonly.aof.manifest"
    with held(server, "snapshot-slice"):
        connection.execute_command("BGREWRITEAOF")
        reach(server, "snapshot-slice")
        obstacle.mkdir()
    wait_for(lambda: connection.info("persistence")["aof_last_bgrewrite_status"] == "err")
    server.wait_for_log("the manifest cannot be replaced")
    wait_for(lambda: not list(log.glob("*base*")), "the base is still there")
    obstacle.rmdir()
    kill(server)
    server = start_in(folder)
    assert client(server).dbsize() == 500
    server.stop()


def _wait_until_it_logs(connection):
    def has_begun():
        found = connection.info("persistence")
        return found["aof_enabled"] and not found["aof_rewrite_in_progress"] and not found["aof_rewrite_scheduled"]
    wait_for(has_begun)
