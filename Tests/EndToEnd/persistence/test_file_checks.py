"""`coronet check`: what it calls whole loads, and a repaired file belongs to whom it belonged."""

import resource
import subprocess

import pytest
import redis

from support import settings
from support.append_log import client, kill, last_increment, refuses_to_start, run_check, start_in, start_redis_in, wait_for_rewrite
from support.foreign_snapshots import FOLDER
from support.resp import encode
from support.snapshots import spoil


def _check(kind: str, path, *options) -> int:
    return subprocess.run([settings.CORONET, "check", kind, str(path), *options], capture_output=True).returncode


def _snapshot(folder):
    server = start_in(folder, appendonly="no")
    with server.connect() as connection:
        connection.pipeline([("SET", f"key:{number}", "v" * 50) for number in range(100)])
        connection.ask("SAVE")
    server.kill()
    return folder / "dump.rdb"


@pytest.mark.quick("3-no empty key-between", "999-an empty key-inside")
@pytest.mark.parametrize("torn", [b"", b"\x00\x01z\x02v"], ids=["between", "inside"])
@pytest.mark.parametrize("empty", [b"", bytes(3)], ids=["no empty key", "an empty key"])
@pytest.mark.parametrize("zeros", [3, 999, 3 << 20])
def test_a_snapshot_that_ends_in_zeros(folder, empty, torn, zeros):
    """As after a power cut. They read as an empty key with an empty value, which is whole elsewhere, and as the end of a value."""
    path = folder / "dump.rdb"
    path.write_bytes(b"REDIS0010\xfe\x00" + empty + b"\x00\x01k\x01v" + b"\x00\x04last\x01v" + torn + bytes(zeros))
    path.chmod(0o600)
    assert _check("rdb", path) != 0
    assert _check("rdb", path, "--fix") == 0
    assert _check("rdb", path) == 0
    assert path.stat().st_mode & 0o777 == 0o600
    server = start_in(folder, appendonly="no")
    assert sorted(client(server).keys()) == [b""] * bool(empty) + [b"k", b"last"]
    server.stop()


@pytest.mark.parametrize("is_torn", [False, True])
def test_the_snapshot_in_front_of_a_log_of_old(folder, is_torn):
    """A damaged byte in it is found and costs nothing else: the commands behind it stay."""
    snapshot = bytearray(_snapshot(folder).read_bytes())
    snapshot[snapshot.index(b"key:42")] ^= 1
    (folder / "dump.rdb").unlink()
    path = folder / "appendonly.aof"
    log = b"".join(encode("SET", f"new:{number}", number) for number in range(50))
    path.write_bytes(bytes(snapshot) + log + (encode("SET", "torn", 1)[:-5] if is_torn else b""))
    assert _check("aof", path) != 0
    assert _check("aof", path, "--fix") == 0
    assert _check("aof", path) == 0
    server = start_in(folder)
    assert client(server).dbsize() == 150
    server.stop()


def test_a_log_is_only_as_whole_as_its_base(folder):
    server = start_in(folder)
    with server.connect() as connection:
        connection.pipeline([("SET", f"key:{number}", "v" * 50) for number in range(100)])
    client(server).bgrewriteaof()
    wait_for_rewrite(client(server))
    server.kill()
    manifest = next((folder / "appendonlydir").glob("*.manifest"))
    base = next((folder / "appendonlydir").glob("*.base.rdb"))
    assert _check("aof", manifest) == 0
    data = bytearray(base.read_bytes())
    data[-4] ^= 0xFF
    base.write_bytes(data)
    assert _check("aof", manifest) != 0


@pytest.mark.parametrize("preamble", ["yes", "no"])
def test_what_no_node_starts_with_is_named(folder, preamble):
    """A log of redis-server that is whole, and holds what this version does not: an array of Redis 8.8."""
    server = start_redis_in(folder)
    client(server).set("a", 1)
    kill(server)
    if preamble == "yes":
        next((folder / "appendonlydir").glob("*.base.rdb")).write_bytes((FOLDER / "redis-8.8.rdb").read_bytes())
    else:
        last_increment(folder).write_bytes(last_increment(folder).read_bytes() + encode("ARSET", "array", 0, "x"))
    assert _check("aof", folder / "appendonlydir") == 1
    assert _check("aof", folder / "appendonlydir", "--fix") == 1
    refuses_to_start(folder)


@pytest.mark.parametrize("cores", [1, 2])
def test_records_that_no_longer_fit_a_repaired_base_are_passed_over(folder, cores):
    """A damaged byte in the base, and a key has another name: RENAME does not find it. Every other record counts."""
    server = start_in(folder, cores)
    client(server).mset({"key": "v", "other": "w"})
    client(server).bgrewriteaof()
    wait_for_rewrite(client(server))
    client(server).rename("key", "new")
    client(server).set("more", "x")
    kill(server)
    base = next((folder / "appendonlydir").glob("*.base.rdb"))
    base.write_bytes(base.read_bytes().replace(b"\x03key", b"\x03kez"))
    log = folder / "appendonlydir"
    assert run_check(log, "--fix").returncode == 0 and run_check(log).returncode == 0
    server = start_in(folder, cores)
    assert client(server).mget("kez", "other", "more", "new") == [b"v", b"w", b"x", None]
    server.stop()
    text = server.whole_log()
    assert text.count("skipped: ") == 1 and "'RENAME' answers: ERR no such key" in text
    assert "records that could not be executed: 1" in text


def test_one_repair_is_enough(folder):
    """A record in the middle of a batch: those before it have lost their checksum, and go with it."""
    server = start_in(folder)
    pipeline = client(server).pipeline()
    for number in range(30):
        pipeline.set(f"k{number}", number)
    pipeline.execute()
    redis.Redis(port=server.port, db=2).flushdb()
    kill(server)
    log = folder / "appendonlydir"
    damaged = next(path for path in sorted(log.glob("*.incr.aof")) if b"*3" in path.read_bytes())
    damaged.write_bytes(damaged.read_bytes().replace(b"*3", b"+3", 1))
    damaged.chmod(0o600)
    before = damaged.read_bytes()
    assert run_check(log, "--fix").returncode == 0
    assert run_check(log).returncode == 0
    backup = damaged.with_name(damaged.name + ".backup")
    assert backup.read_bytes() == before
    assert {path.stat().st_mode & 0o777 for path in (damaged, backup)} == {0o600}
    start_in(folder).stop()


def test_a_file_repaired_by_itself_is_whole_in_its_log(folder):
    server = start_in(folder, cores=1)
    client(server).set("first", 1)
    pipeline = client(server).pipeline(transaction=False)
    for number in range(4):
        pipeline.set(f"k{number}", number)
    pipeline.execute()
    kill(server)
    damaged = last_increment(folder)
    damaged.write_bytes(damaged.read_bytes().replace(b"*3\r\n$3\r\nSET\r\n$2\r\nk2", b"+3\r\n$3\r\nSET\r\n$2\r\nk2", 1))
    assert run_check(damaged, "--fix").returncode == 0
    assert run_check(folder / "appendonlydir").returncode == 0
    server = start_in(folder, cores=1)
    assert client(server).get("first") == b"1"
    server.stop()


@pytest.mark.parametrize("content", [b"", b"REDIS", b"REDIS0010", b"REDIS0010\x00\x01k"], ids=["empty", "magic", "header", "item"])
def test_a_snapshot_without_anything_whole_is_to_be_moved_away(folder, content):
    """A repair would have nothing to keep."""
    path = folder / "dump.rdb"
    path.write_bytes(content)
    text = refuses_to_start(folder, appendonly="no")
    assert f"Move {path} away" in text and "--fix" not in text


def _log_with_base(folder):
    server = start_in(folder, cores=1)
    client(server).set("k", "v")
    client(server).bgrewriteaof()
    wait_for_rewrite(client(server))
    client(server).set("k", "w")
    kill(server)
    log = folder / "appendonlydir"
    return log, next(log.glob("*.manifest")), next(log.glob("*.base.rdb")), last_increment(folder)


@pytest.mark.parametrize("spoiled", ["manifest", "base", "increment"])
@pytest.mark.parametrize("is_there", [True, False], ids=["empty", "missing"])
def test_a_repair_is_offered_only_where_there_is_one(folder, spoiled, is_there):
    log, *files = _log_with_base(folder)
    path = dict(zip(["manifest", "base", "increment"], files))[spoiled]
    path.write_bytes(b"") if is_there else path.unlink()
    found = run_check(log)
    if spoiled == "increment" and is_there:
        assert found.returncode == 0, "so is each file before its first record"
        return
    assert found.returncode == 1 and "--fix" not in found.stdout
    assert run_check(log, "--fix").returncode == 1


def test_a_base_whose_first_byte_is_damaged_is_still_a_snapshot(folder):
    """Read as records it would be repaired by cutting all of it."""
    log, _, base, _ = _log_with_base(folder)
    damaged = b"r" + base.read_bytes()[1:]
    base.write_bytes(damaged)
    for options in ([], ["--fix"]):
        found = run_check(log, *options)
        assert found.returncode == 1 and "does not begin with REDIS" in found.stdout
    assert base.read_bytes() == damaged
    refuses_to_start(folder)


def test_a_log_that_is_being_written_is_not_called_damaged_without_a_word(folder):
    server = start_in(folder, cores=1)
    client(server).set("k", "v")
    note = "a running node is using this AOF"
    assert run_check(folder / "appendonlydir").stdout.startswith(note)
    newest = last_increment(folder)
    with open(newest, "r+b") as file:
        file.write(b"?")
    found = run_check(folder / "appendonlydir")
    assert found.returncode == 1 and found.stdout.startswith(note)
    assert "stop the node" in found.stdout and "--fix" not in found.stdout
    with open(newest, "r+b") as file:
        file.write(b"*")
    kill(server)
    assert note not in run_check(folder / "appendonlydir").stdout


@pytest.mark.medium
def test_a_long_log_is_not_read_into_memory_because_it_is_damaged(folder):
    megabyte = 1 << 20

    def limit():
        resource.setrlimit(resource.RLIMIT_DATA, (100 * megabyte, 100 * megabyte))

    path = folder / "appendonly.aof"
    path.write_bytes(encode("SET", "k", "v") + b"JUNK")
    with open(path, "r+b") as file:
        file.truncate(200 * megabyte)
        file.seek(0, 2)
        file.write(encode("SET", "k", "w"))
    for options, code in [([], 1), (["--fix"], 0), ([], 0)]:
        command = [settings.CORONET, "check", "aof", str(path), *options]
        assert subprocess.run(command, capture_output=True, preexec_fn=limit).returncode == code, options
    assert path.read_bytes() == encode("SET", "k", "v")


def test_functions_are_named_and_survive_a_repair(folder):
    library = "#!lua name=mine\nredis.register_function('f', function() return 7 end)"
    server = start_redis_in(folder, appendonly="no")
    client(server).function_load(library)
    client(server).save()
    kill(server)
    path = folder / "dump.rdb"
    checked = subprocess.run([settings.CORONET, "check", "rdb", str(path)], capture_output=True, text=True)
    assert checked.returncode == 0 and "libraries of functions: 1" in checked.stdout
    spoil(path)
    assert _check("rdb", path, "--fix") == 0
    server = start_redis_in(folder, appendonly="no")
    assert client(server).fcall("f", 0) == 7
    server.stop()


def _write_log(folder, records: bytes, line: str):
    """A log of one increment, with a manifest that somebody has written by hand."""
    log = folder / "appendonlydir"
    log.mkdir()
    (log / "appendonly.aof.1.incr.aof").write_bytes(records)
    (log / "appendonly.aof.manifest").write_text(f"file appendonly.aof.1.incr.aof {line}\n")


@pytest.mark.parametrize("sequence", [2**63 - 1, 2**63 - 2])
def test_a_manifest_whose_numbers_are_used_up_is_refused(folder, sequence):
    _write_log(folder, encode("SET", "k", "v"), f"seq {sequence} type i")
    assert _check("aof", folder / "appendonlydir") == 1
    assert "row H" in refuses_to_start(folder)


def test_a_record_of_one_word_removes_nothing(folder):
    """It stands where the removal of a renamed key would, whose new name has been lost."""
    after = b"#AFTER:%016x%016x\r\n" % (1, 1000)
    _write_log(folder, after + encode("MULTI") + encode("SET", "k", "v") + encode("EXEC"), "seq 1 type i core 0 cores 2")
    assert _check("aof", folder / "appendonlydir") == 0
    server = start_in(folder)
    assert client(server).get("k") == b"v"
    server.stop()
