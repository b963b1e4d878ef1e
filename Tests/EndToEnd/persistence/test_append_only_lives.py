"""What a log has to get right over several lives of a node: keys whose time was prolonged, a log that begins or ends on the way."""

import subprocess
import time

import pytest
import redis

from support import settings
from support.append_log import client, contents, kill, start_in, start_redis_in, wait_for_rewrite
from support.resp import encode
from support.slots import keys_on_each_core
from support.waiting import wait_for


@pytest.mark.parametrize("cores", [1, 2])
@pytest.mark.long
def test_keys_that_were_prolonged_are_there_after_their_first_time(cores, folder):
    server = start_in(folder, cores)
    connection = client(server)
    keys = [f"k{number}" for number in range(200)]
    commands = connection.pipeline(transaction=False)
    for key in keys:
        commands.set(key, "v", px=1500)
    # So much lies in between that the replay goes through many turns before it comes to what follows.
    for _ in range(60_000):
        commands.incr("n")
    for number, key in enumerate(keys):
        commands.persist(key) if number % 2 else commands.expire(key, 1000)
    commands.execute()
    time.sleep(1.6)  # their first time is over
    kill(server)
    server = start_in(folder, cores)
    assert client(server).exists(*keys) == len(keys)
    server.stop()


def test_keys_that_ran_out_while_the_node_was_down_begin_anew(folder):
    server = start_in(folder)
    client(server).execute_command("DEBUG", "SET-ACTIVE-EXPIRE", 0)
    keys = [f"k{number}" for number in range(2000)]
    commands = client(server).pipeline(transaction=False)
    for key in keys:
        commands.set(key, 5, px=300)
    commands.execute()
    kill(server)
    time.sleep(0.4)  # they run out
    for _ in range(2):
        server = start_in(folder)
        commands = client(server).pipeline(transaction=False)
        for key in keys:
            commands.set(key, 1, nx=True)
        commands.execute()
        kill(server)
    server = start_in(folder)
    assert set(client(server).mget(keys)) == {b"1"}
    server.stop()


@pytest.mark.parametrize("policy", ["always", "everysec"])
def test_a_log_beside_a_snapshot_holds_the_first_write(policy, folder):
    server = start_in(folder, appendonly="no")
    client(server).set("old", 1)
    client(server).save()
    kill(server)
    server = start_in(folder, appendfsync=policy)
    client(server).set("new", 1)
    kill(server)
    server = start_in(folder)
    assert client(server).mget("old", "new") == [b"1", b"1"]
    server.stop()


def test_a_rewrite_without_a_log_makes_a_base_and_no_log(folder):
    server = start_in(folder, appendonly="no")
    client(server).bgrewriteaof()
    wait_for_rewrite(client(server))
    wait_for(lambda: not client(server).info("persistence")["aof_enabled"], "the log stays on")
    server.stop()


def test_checksums_switched_at_run_time(folder):
    server = start_in(folder)
    for number, choice in enumerate(["no", "yes", "no", "yes"]):
        client(server).config_set("aof-checksums", choice)
        client(server).set(f"k{number}", number)
    kill(server)
    server = start_in(folder)
    assert client(server).dbsize() == 4
    server.stop()


def test_shutdown_waits_for_the_first_base(folder):
    server = start_in(folder, appendonly="no")
    commands = client(server).pipeline(transaction=False)
    for number in range(300):
        commands.set(number, number)
    commands.execute()
    with server.connect() as operator:
        assert operator.ask("DEBUG", "POINT", "HOLD", "snapshot-slice") == b"OK"
        with pytest.raises(redis.ResponseError, match="Errors trying to SHUTDOWN"):
            commands.config_set("appendonly", "yes").execute_command("SHUTDOWN", "NOSAVE").execute()
        server.process.terminate()
        server.wait_for_log("shutdown requested: saving data first")
        operator.send(encode("DEBUG", "POINT", "RELEASE"))
        assert server.process.wait(20) == 0
    server = start_in(folder)
    assert client(server).dbsize() == 300
    server.stop()


@pytest.mark.parametrize("cores", [1, 2])
@pytest.mark.long
def test_shutdown_while_loading_leaves_the_file_alone(cores, folder):
    server = start_in(folder, cores, appendonly="no", save="900 1")
    value = "v" * 200
    for first in range(0, 500_000, 5000):
        client(server).mset({f"k{number}": value for number in range(first, first + 5000)})
    client(server).save()
    size = (folder / "dump.rdb").stat().st_size
    kill(server)
    server = start_in(folder, cores, wait=False, appendonly="no", save="900 1")
    wait_for(lambda: _shut_down(server.port), "it never answers")
    assert server.process.wait(10) == 0
    server.process = None
    assert (folder / "dump.rdb").stat().st_size == size


def _shut_down(port: int) -> bool:
    """SHUTDOWN as soon as somebody listens."""
    connection = redis.Redis(port=port, retry=None)
    try:
        connection.connection_pool.get_connection().connect()
    except redis.ConnectionError:
        return False
    with pytest.raises(redis.ConnectionError):
        connection.execute_command("SHUTDOWN")
    return True


def test_a_folder_belongs_to_one_node(folder):
    first = start_in(folder, cores=1)
    client(first).set("k", 1)
    second = start_in(folder, cores=1, wait=False)
    assert second.process.wait(20) == 1
    assert "appendonlydir: stop it, or give this node" in second.whole_log()
    manifest = next((folder / "appendonlydir").glob("*.manifest"))
    newest = max((folder / "appendonlydir").glob("*.incr.aof"))
    with open(newest, "r+b") as file:  # what a repair would cut
        file.write(b"?")
    repair = subprocess.run(
        [settings.CORONET, "check", "aof", manifest, "--fix"], capture_output=True, text=True)
    assert repair.returncode != 0 and "a running node is using this AOF" in repair.stdout + repair.stderr
    with open(newest, "r+b") as file:
        file.write(b"*")
    kill(first)
    third = start_in(folder, cores=1)  # nothing is left to be removed by hand
    assert client(third).get("k") == b"1"
    third.stop()


def test_no_second_node_begins_a_log_in_a_folder(folder):
    first = start_in(folder, cores=1)
    second = start_in(folder, cores=1, appendonly="no")
    with pytest.raises(redis.ResponseError):
        client(second).config_set("appendonly", "yes")
    second.wait_for_log("appendonlydir: stop it, or give this node")
    client(first).set("k", 1)
    first.stop()
    second.stop()


def _write_per_core_log(folder, old, new, later):
    """An AOF as earlier versions wrote it, with a file per core. Core 1's has lost the SET of a RENAME; core 0's has the DEL."""
    kept = encode("SELECT", 0) + encode("SET", new, 7)
    after = b"#AFTER:%016x%016x\r\n" % (1, len(kept + encode("SET", new, 100)))
    files = [
        (" core 0 cores 2", encode("SELECT", 0) + encode("SET", old, 100) + after + encode("DEL", old)),
        (" core 1 cores 2", kept),
        *(("", encode("SELECT", database) + encode(*command)) for database, *command in later),
    ]
    log = folder / "appendonlydir"
    log.mkdir()
    with open(log / "appendonly.aof.manifest", "w") as manifest:
        for number, (writer, records) in enumerate(files, 1):
            (log / f"appendonly.aof.{number}.incr.aof").write_bytes(records)
            manifest.write(f"file appendonly.aof.{number}.incr.aof seq {number} type i{writer}\n")


LATER = {
    "nothing": ([], {(0, "old"): 100, (0, "new"): 7}),
    "new files": ([(9, "FLUSHDB"), (0, "INCR", "old")], {(0, "old"): 1, (0, "new"): 7}),
    "another database": ([(1, "SET", "old", 5)], {(0, "old"): 100, (1, "old"): 5, (0, "new"): 7}),
    "a swap": ([(0, "SWAPDB", 0, 1), (1, "INCR", "old"), (0, "SET", "old", 3)], {(1, "old"): 1, (0, "old"): 3, (1, "new"): 7}),
}


@pytest.mark.quick("nothing")
@pytest.mark.parametrize("later", LATER)
def test_half_of_a_rename_over_two_cores(folder, later):
    """Where what it has stored is lost, the value stays under its old name, also for later starts and for redis-server; what was
    acknowledged behind it saw no such key."""
    names = dict(zip(["old", "new"], keys_on_each_core(2, 1)))
    commands, expected = LATER[later]
    _write_per_core_log(folder, names["old"], names["new"], [[names.get(word, word) for word in command] for command in commands])
    expected = {(database, names[name]): value for (database, name), value in expected.items()}
    for start in [start_in, start_in, start_redis_in, start_in]:
        server = start(folder)
        assert {key: int(value) for key, (value, _) in contents(client(server)).items()} == expected
        for database, name in expected:
            with server.connect() as connection:
                connection.ask("SELECT", database)
                expected[database, name] = connection.ask("INCR", name)
        # With `everysec` redis-server may keep what it has acknowledged to itself for a while.
        server.stop() if start is start_redis_in else kill(server)
