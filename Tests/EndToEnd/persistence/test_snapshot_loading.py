"""Loading snapshots: DEBUG RELOAD, and files that are damaged or hold what this node does not take."""

import os
import subprocess

import pytest

from support import settings
from support.resp import encode
from support.server import Server
from support.snapshots import CORES, call, check_rdb, contents, fill, info, refused, spoil


@CORES
def test_debug_reload(cores):
    with Server(cores=cores) as node:
        known = fill(node)
        assert call(node, "DEBUG", "RELOAD") == b"OK"
        assert contents(node) == known
        call(node, "SET", "late", "comer")
        assert call(node, "DEBUG", "RELOAD", "NOSAVE", "MERGE") == b"OK"
        assert contents(node) == known
        assert call(node, "DEBUG", "RELOAD") == b"OK"
        # What is loaded is what was saved.
        assert info(node)["rdb_changes_since_last_save"] == "0"


@CORES
def test_a_reload_that_fails_ends_the_node_and_leaves_the_file(cores):
    """What has been loaded of it is not the data, and the next snapshot would replace the file."""
    server = Server(cores=cores).start()
    try:
        fill(server)
        call(server, "SAVE")
        file = server.directory / "dump.rdb"
        damaged = spoil(file)
        assert "Error trying to load the RDB dump" in refused(server, "DEBUG", "RELOAD", "NOSAVE")
        assert server.process.wait(20) == 1
        assert file.read_bytes() == damaged
        assert f"coronet check rdb {file} --fix" in server.whole_log()
    finally:
        server.kill()


@pytest.mark.parametrize("is_whole", [True, False], ids=["whole", "damaged"])
def test_a_reload_beside_calls_over_several_shards(is_whole):
    """They wait until all is loaded: a key that one of them wrote in between would come a second time with the file."""
    pairs = [word for number in range(40) for word in (f"k{number}", "v")]
    server = Server(cores=2).start()
    writers = [server.connect(timeout=30) for _ in range(6)]
    try:
        call(server, "MSET", *pairs)
        call(server, "SAVE")
        for _ in range(settings.by_tier(10, 40)):
            for writer in writers:
                writer.send(encode("MSET", *pairs) * 20)
            assert call(server, "DEBUG", "RELOAD", "NOSAVE") == b"OK"
            for writer in writers:
                writer.read_many(20)
        assert call(server, "DBSIZE") == 40
        if not is_whole:
            spoil(server.directory / "dump.rdb")
            for writer in writers:
                writer.send(encode("MSET", *pairs) * 20)
            assert "Error trying to load the RDB dump" in refused(server, "DEBUG", "RELOAD", "NOSAVE")
            # Nobody is waited for whose turn never comes.
            assert server.process.wait(8) == 1
    finally:
        for writer in writers:
            writer.close()
        server.kill() if not is_whole else server.stop()


@pytest.mark.quick("other1-2")
@pytest.mark.each_value_once
@CORES
@pytest.mark.parametrize("other", [("SAVE",), ("DEBUG", "RELOAD")])
def test_no_snapshot_is_taken_of_what_a_reload_has_half_loaded(cores, other):
    with Server(cores=cores) as node, node.connect(timeout=30) as one, node.connect(timeout=30) as two:
        one.send(b"".join(encode("SET", f"key:{number}", "v") for number in range(100_000)))
        one.read_many(100_000)
        one.send(encode("DEBUG", "RELOAD"))
        two.send(encode(*other))
        assert one.read() == b"+OK\r\n"
        # Whoever comes while the data is being loaded is told so.
        assert two.read()[:8] in (b"+OK\r\n", b"-LOADING")
        assert one.ask("DBSIZE") == 100_000
        assert one.ask("DEBUG", "RELOAD", "NOSAVE") == b"OK" and one.ask("DBSIZE") == 100_000


def test_a_file_with_more_databases_than_configured_names_the_directive():
    with Server(cores=1, directives={"databases": 64}) as node:
        with node.connect() as client:
            client.pipeline([("SELECT", 32), ("SET", "k", "v"), ("SAVE",)])
    refused = Server(cores=1, directives={"dir": node.directory}).start(wait=False)
    try:
        assert refused.process.wait(20) == 1
    finally:
        refused.kill()
    text = refused.whole_log()
    assert "keys in database 32, beyond the configured ones: raise 'databases'" in text and "away" not in text


@pytest.mark.parametrize("content, name", [
    (b"REDIS0016\xff" + bytes(8), "it has version 16"),
    (b"some text", "this is not an RDB file"),
    (b"", "the file ends"),
    (encode("SET", "k", "v"), "it is an append-only file: coronet check aof"),
])
def test_what_is_no_snapshot_for_us_is_not_to_be_repaired(tmp_path, content, name):
    file = tmp_path / "dump.rdb"
    file.write_bytes(content)
    check = [settings.CORONET, "check", "rdb", str(file)]
    for options in [], ["--fix"]:
        found = subprocess.run(check + options, capture_output=True, text=True)
        assert found.returncode == 1 and name in found.stdout + found.stderr
        assert "--fix" not in found.stdout and "damaged" not in found.stdout
    assert file.read_bytes() == content


def test_a_file_without_permission_names_the_permission(tmp_path):
    file = tmp_path / "dump.rdb"
    file.write_bytes(b"REDIS0010\xff" + bytes(8))
    file.chmod(0)
    # Root may read everything, but for what it gives up.
    line = ["setpriv", "--bounding-set=-dac_override,-dac_read_search"] if os.getuid() == 0 else []
    node = Server(directives={"dir": tmp_path})
    found = subprocess.run(line + node.arguments(), capture_output=True, text=True, timeout=20)
    assert found.returncode == 1
    text = found.stdout + found.stderr
    assert "permission denied for the user that runs this node" in text and f"Let that user read {file}" in text


@pytest.mark.quick("flip-2", "cut-1")
@pytest.mark.each_value_once
@CORES
@pytest.mark.parametrize("damage", ["cut", "flip", "sum", "tail", "type"])
def test_a_damaged_file_is_refused_and_can_be_repaired(cores, damage):
    with Server(cores=cores) as node:
        known = fill(node)
        call(node, "SAVE")
        file = node.directory / "dump.rdb"
    whole = file.read_bytes()
    place = len(whole) // 2
    damaged = {
        "cut": whole[:place],
        "flip": whole[:place] + bytes([whole[place] ^ 0x55]) + whole[place + 1:],
        "sum": whole[:-1] + bytes([whole[-1] ^ 1]),
        "tail": whole + b"tail",
        "type": whole[:-9] + b"\xfe\x00\x01\x01k\x01\x01a" + whole[-9:],
    }[damage]
    file.write_bytes(damaged)
    refused = Server(cores=cores, directives={"dir": file.parent}).start(wait=False)
    assert refused.process.wait(20) == 1
    refused.process = None
    assert "dump.rdb cannot be loaded: at offset" in refused.whole_log()
    assert file.read_bytes() == damaged
    check = [settings.CORONET, "check", "rdb", str(file)]
    found = subprocess.run(check, capture_output=True, text=True)
    assert found.returncode == 1 or damage == "type", found.stdout
    if damage == "type":
        assert "list" in found.stdout, found.stdout
        return
    assert "offset" in found.stdout, found.stdout
    fixed = subprocess.run(check + ["--fix"], capture_output=True, text=True)
    assert fixed.returncode == 0, fixed.stdout + fixed.stderr
    backups = [name for name in os.listdir(file.parent) if "backup" in name]
    assert len(backups) == 1 and (file.parent / backups[0]).read_bytes() == damaged
    check_rdb(file)
    assert subprocess.run(check, capture_output=True).returncode == 0
    with Server(cores=cores, directives={"dir": file.parent}) as again:
        kept = contents(again)
    if damage in ("sum", "tail"):
        assert kept == known
    elif damage == "cut":
        assert kept.items() <= known.items() and len(kept) > len(known) // 4
