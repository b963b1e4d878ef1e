"""Append-only files that were cut, flipped, lost or left over: what a start and `coronet check` make of them."""

import os
import random
import re
import shutil
import subprocess

import pytest

from support import settings
from support.append_log import client, contents, kill, last_increment, make_log, refuses_to_start, run_check, start_in, wait_for_rewrite
from support.resp import encode
from support.server import Server, ServerFailed


def seeded():
    """A random generator whose seed is printed."""
    seed = settings.seed()
    print("seed", seed)
    return random.Random(seed)


def copy_of(whole, folder):
    copy = folder / "copy"
    shutil.rmtree(copy, ignore_errors=True)
    shutil.copytree(whole, copy)
    return copy


@pytest.mark.medium
def test_cut_at_every_byte_of_the_last_three_records(folder):
    """A record is there if its checksum is: before that nobody has been told of it."""
    (folder / "whole").mkdir()
    path = make_log(folder / "whole")
    whole = path.read_bytes()
    start = whole.index(b"*3\r\n$3\r\nSET\r\n$2\r\nk3")
    ends = [whole.index(b"\r\n", whole.index(b"#CHECK:", whole.index(b"value %d" % index))) + 2 for index in range(6)]
    cuts = range(start, len(whole) + 1, settings.by_tier(17, 1))
    for cut in cuts:
        copy = copy_of(folder / "whole", folder)
        (copy / "appendonlydir" / path.name).write_bytes(whole[:cut])
        checked = run_check(copy / "appendonlydir" / "appendonly.aof.manifest")
        assert checked.returncode in (0, 1)
        server = start_in(copy, cores=1)
        found = [client(server).get(f"k{index}") for index in range(6)]
        server.stop()
        assert found == [b"value %d" % index if end <= cut else None for index, end in enumerate(ends)], cut
    print(len(cuts), "cuts")


def test_a_torn_tail_is_refused_when_told_so_and_repaired_by_check(folder):
    path = make_log(folder)
    path.write_bytes(path.read_bytes()[:-30])
    text = refuses_to_start(folder, aof_load_truncated="no")
    assert "coronet check aof" in text and "row M" in text
    assert re.search(rf"{path.name}: the record at offset \d+", text), text
    manifest = folder / "appendonlydir" / "appendonly.aof.manifest"
    assert run_check(manifest).returncode == 1
    before = path.read_bytes()
    assert run_check(manifest, "--fix").returncode == 0
    assert path.with_name(path.name + ".backup").read_bytes() == before
    assert run_check(manifest).returncode == 0
    server = start_in(folder, cores=1, aof_load_truncated="no")
    assert client(server).get("k4") == b"value 4"
    server.stop()


@pytest.mark.quick("room-40", "zeros-0")
@pytest.mark.parametrize("lost", [0, 40])
@pytest.mark.parametrize("filler", [b"#" * 63 + b"\n", bytes(64)], ids=["room", "zeros"])
def test_what_a_torn_tail_has_lost_is_counted_without_the_room_behind_it(folder, filler, lost):
    path = make_log(folder)
    whole = path.read_bytes()
    torn = whole + encode("SET", "k", "v" * 100)[:lost]
    size = 3 << 20
    room = filler * (size // len(filler))
    path.write_bytes(torn + room[len(torn):])
    repaired = run_check(path, "--fix").stdout
    path.write_bytes(torn + room[len(torn):])
    server = start_in(folder, cores=1)
    server.stop()
    text = server.whole_log()
    if lost or filler[0] == 0:
        cut = f"offset {len(whole)} ({lost} bytes lost)"
        assert cut in text and cut in repaired
    else:
        assert "bytes lost" not in text + repaired


def test_a_start_that_is_refused_cuts_nothing(folder):
    """The base is found to be damaged after the increment behind it was found to be torn."""
    make_log(folder)
    server = start_in(folder, cores=1)
    client(server).execute_command("BGREWRITEAOF")
    wait_for_rewrite(client(server))
    client(server).set("new", "1")
    kill(server)
    base, = (folder / "appendonlydir").glob("*.base.rdb")
    base.write_bytes(base.read_bytes()[:-20])
    torn = last_increment(folder)
    records = torn.read_bytes().rstrip(b"#\n")
    torn.write_bytes(records[:-10])
    refuses_to_start(folder)
    assert torn.read_bytes() == records[:-10]


def test_a_damaged_middle_is_refused_with_the_place_and_the_remedy(folder):
    path = make_log(folder)
    data = bytearray(path.read_bytes())
    data[data.index(b"value 2")] ^= 1
    path.write_bytes(data)
    text = refuses_to_start(folder)
    assert str(path.name) in text and "offset" in text and "--fix" in text


def test_a_damaged_word_is_no_command_of_another_version(folder):
    path = make_log(folder)
    data = bytearray(path.read_bytes())
    data[data.index(b"SET", data.index(b"value 2"))] ^= 1
    path.write_bytes(data)
    checked = run_check(path.parent)
    assert checked.returncode == 1 and "--fix" in checked.stdout and "cannot load it" not in checked.stdout
    assert run_check(path.parent, "--fix").returncode == 0
    server = start_in(folder, cores=1)
    assert client(server).get("k2") == b"value 2"
    server.stop()


def test_a_damaged_base_of_commands_is_refused_and_repaired(folder):
    """It has one checksum, at its end: any changed byte is found, and the repair keeps what can be read."""
    server = start_in(folder, cores=1, aof_use_rdb_preamble="no")
    client(server).mset({f"k{index}": f"value {index}" for index in range(100)})
    client(server).execute_command("BGREWRITEAOF")
    wait_for_rewrite(client(server))
    server.stop()
    base, = (folder / "appendonlydir").glob("*.base.aof")
    whole = base.read_bytes()
    base.write_bytes(whole.replace(b"value 50", b"value 51"))
    assert "row J" in refuses_to_start(folder)
    repaired = run_check(folder / "appendonlydir", "--fix")
    assert repaired.returncode == 0 and "corruption that cannot be located" in repaired.stdout
    server = start_in(folder, cores=1)
    assert client(server).get("k50") == b"value 51" and client(server).dbsize() == 100
    server.stop()


def test_an_increment_repaired_by_itself_is_cut_behind_its_last_whole_batch(folder):
    """Named without its manifest: nothing that a wrong checksum covers stays."""
    path = make_log(folder)
    path.write_bytes(path.read_bytes().replace(b"value 3", b"value 9"))
    assert run_check(path, "--fix").returncode == 0
    server = start_in(folder, cores=1)
    assert client(server).keys() and client(server).get("k2") == b"value 2" and client(server).get("k3") is None
    server.stop()


@pytest.mark.parametrize("run", ["the same", "another"])
def test_a_page_missing_in_the_unsynced_end_is_the_work_of_a_power_cut(folder, run):
    """Disks write pages in any order. Only another run of the machine explains it: the manifest names the one it is of."""
    server = start_in(folder, cores=1, appendfsync="no")
    for index in range(60):
        client(server).set(f"k{index}", "x" * 400)
    kill(server)
    with open(last_increment(folder), "r+b") as file:
        file.seek(8192)
        file.write(bytes(4096))
    if run == "another":
        manifest = next((folder / "appendonlydir").glob("*.manifest"))
        lines = re.sub(r"boot \S+", "boot another", manifest.read_text())
        manifest.write_text(re.sub(r"# sum .*\n", "", lines))
    if run == "the same":
        assert "check aof" in refuses_to_start(folder)
    else:
        server = start_in(folder, cores=1)
        assert 10 < client(server).dbsize() < 20
        server.stop()


def starts_from(folder):
    """What a node holds that starts from what is in the folder; None if it does not start, as it says by exit code 1."""
    try:
        server = start_in(folder, cores=1)
    except ServerFailed as failure:
        assert "ended with 1\n" in str(failure), failure
        return None
    found = contents(client(server))
    server.stop()
    return found


@pytest.mark.medium
def test_random_flips_in_a_log_are_refused_or_harmless(folder):
    """With checksums a flipped byte is found, whatever it hits; never a crash, never other data. What looks like a torn end
    is cut: then whole records are missing at the end, and nothing else is."""
    chance = seeded()
    (folder / "whole").mkdir()
    path = make_log(folder / "whole", records=40)
    whole = path.read_bytes()
    rounds = settings.by_tier(40, 1000)
    refused = started = 0
    for number in range(rounds):
        data = bytearray(whole)
        place = chance.randrange(len(data))
        data[place] ^= 1 << chance.randrange(8)
        path.write_bytes(data)
        checked = run_check(path)
        assert checked.returncode in (0, 1), checked.stderr
        refused += checked.returncode
        # The last annotation may be hit so that it is none any more: then nothing is wrong with the records.
        if checked.returncode == 0 or number % 10 == 0:
            found = starts_from(copy_of(folder / "whole", folder))
            started += found is not None
            expected = {(0, b"k%d" % index): (b"value %d" % index, -1) for index in range(40)}
            if checked.returncode == 0:
                assert found == expected, f"byte {place}"
            elif found is not None:
                assert found == {key: expected[key] for key in list(expected)[:len(found)]}, f"byte {place}"
    print(f"{rounds} flips, {refused} found, {started} started from")
    assert refused >= rounds * settings.by_tier(0.6, 0.9)


@pytest.mark.medium
def test_random_flips_in_a_snapshot_are_refused_or_harmless(folder):
    chance = seeded()
    (folder / "whole").mkdir()
    server = Server(cores=2, directives={"dir": folder / "whole"}).start()
    for index in range(200):
        client(server).set(f"k{index}", f"value {index}" * chance.randrange(10), ex=chance.choice([None, 100_000]))
    expected = contents(client(server))
    client(server).save()
    server.stop()
    path = folder / "whole" / "dump.rdb"
    whole = path.read_bytes()
    rounds = settings.by_tier(40, 1000)
    refused = 0
    for number in range(rounds):
        data = bytearray(whole)
        place = chance.randrange(len(data))
        data[place] ^= 1 << chance.randrange(8)
        path.write_bytes(data)
        checked = subprocess.run([settings.CORONET, "check", "rdb", str(path)], capture_output=True, text=True)
        assert checked.returncode in (0, 1), checked.stderr
        refused += checked.returncode
        if checked.returncode == 0 or number % 10 == 0:
            copy = copy_of(folder / "whole", folder)
            server = Server(cores=2, directives={"dir": copy})
            server.start(wait=False)
            if checked.returncode == 0:
                server._wait_until_it_answers()
                assert contents(client(server)) == expected, f"byte {place}"
                server.stop()
            else:
                assert server.process.wait(20) == 1, f"byte {place}"
                server.process = None
    print(f"{rounds} flips, {refused} found")
    assert refused >= rounds * settings.by_tier(0.6, 0.9)


def test_an_emptied_base_is_no_empty_base(folder):
    server = start_in(folder, cores=1)
    client(server).set("k", "v")
    client(server).execute_command("BGREWRITEAOF")
    wait_for_rewrite(client(server))
    server.stop()
    base = next((folder / "appendonlydir").glob("*.base.rdb"))
    data = base.read_bytes()
    base.write_bytes(b"")
    assert "the RDB file is empty" in refuses_to_start(folder)
    base.write_bytes(data)
    server = start_in(folder, cores=1)
    assert client(server).get("k") == b"v"
    server.stop()


def test_what_was_not_loaded_does_not_start(folder):
    """A missing file, a garbled manifest, an unreadable folder: exit code 1 and a sentence, and nothing is changed."""
    path = make_log(folder)
    manifest = folder / "appendonlydir" / "appendonly.aof.manifest"
    good = manifest.read_bytes()
    manifest.write_bytes(b"nonsense\n")
    assert "row H" in refuses_to_start(folder)
    manifest.write_bytes(good.replace(b"type i", b"type h"))  # one bit, and a file that is listed would be removed
    assert "row H" in refuses_to_start(folder)
    manifest.unlink()
    assert "row F" in refuses_to_start(folder)
    manifest.write_bytes(good)
    away = path.rename(folder / "away")
    assert "row I" in refuses_to_start(folder)
    away.rename(path)
    server = start_in(folder, cores=1)
    assert client(server).dbsize() == 6
    server.stop()


@pytest.mark.parametrize("appendonly", ["yes", "no"])
def test_a_snapshot_that_cannot_be_looked_at_is_not_taken_for_none(folder, appendonly):
    """A name that leads in circles: what lies behind it nobody can say."""
    (folder / "dump.rdb").symlink_to("dump.rdb")
    text = refuses_to_start(folder, appendonly=appendonly)
    assert "row O" in text and "dump.rdb cannot be accessed: Too many levels of symbolic links" in text
    assert not (folder / "appendonlydir").exists(), "nothing has been begun"
    (folder / "dump.rdb").unlink()
    server = start_in(folder, cores=1, appendonly=appendonly)
    assert client(server).dbsize() == 0
    server.stop()


def test_a_single_file_of_old_that_cannot_be_looked_at_is_not_taken_for_none(folder):
    (folder / "appendonly.aof").symlink_to("appendonly.aof")
    text = refuses_to_start(folder)
    assert "row G" in text and "appendonly.aof cannot be accessed" in text


def test_left_overs_go_and_what_cannot_go_is_named(folder):
    """Of a crash: a temporary file and a numbered one that no manifest names. Folders of such names cannot be removed."""
    make_log(folder)
    inside = folder / "appendonlydir"
    for name in ["temp-appendonly.aof.manifest", "appendonly.aof.77.incr.aof"]:
        (inside / name).write_bytes(b"")
    stuck = ["temp-appendonly.aof.9.base", "appendonly.aof.88.incr.aof"]
    for name in stuck:
        (inside / name).mkdir()
    server = start_in(folder, cores=1)
    assert client(server).dbsize() == 6
    for name in stuck:
        server.wait_for_log(f"{name} could not be removed: Is a directory")
    assert sorted(name for name in os.listdir(inside) if "temp" in name or "77" in name or "88" in name) == sorted(stuck)
    server.stop()
