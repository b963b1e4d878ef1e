"""A start cuts only what a crash can have left, and whatever it takes away stays in a file beside the AOF."""

import os
import re

import pytest
from support.append_log import client, kill, last_increment, make_log, refuses_to_start, run_check, start_in, wait_for_rewrite
from support.resp import encode

RECORDS = b"".join(encode("SET", f"user:{number}", f"name-{number}") for number in range(500))


def files(folder):
    return {path.name: path.read_bytes() for path in folder.rglob("*appendonly.aof*")}


def move_to_another_machine(folder):
    manifest = folder / "appendonlydir" / "appendonly.aof.manifest"
    manifest.write_text(re.sub(r"# sum .*\n", "", re.sub(r"boot \S+", "boot another", manifest.read_text())))


def unix_line_ends(text):
    return text.replace(b"\r\n", b"\n")


# Whether a node wrote the file, the change, and the cause that is named.
EDITS = {
    "LF in a file of Redis": (False, unix_line_ends, "LF instead of CR LF"),
    "LF in a long file": (False, lambda text: unix_line_ends(text * 20), "LF instead of CR LF"),
    "LF in an own file": (True, unix_line_ends, "LF instead of CR LF"),
    "LF in appended commands": (False, lambda text: text + unix_line_ends(encode("SET", "k", "v")), "LF instead of CR LF"),
    "text behind a star": (False, lambda text: text + b"*** notes", "offset"),
    "a wrong length": (False, lambda text: text.replace(b"$8\r\nname-100", b"$80000\r\nname-100"), "beyond the end of the file"),
    "comments removed": (True, lambda text: re.sub(rb"(?m)^#.*\n", b"", text), "has been edited"),
    "commands appended": (True, lambda text: text + RECORDS, "has been edited"),
    **{
        f"zeros from byte {start}": (False, lambda text, start=start: text[:start] + bytes(4096) + text[start + 4096:], "offset")
        for start in range(4080, 4120, 4)
    },
}


@pytest.mark.parametrize("edit", EDITS)
def test_what_no_crash_leaves_is_refused_and_stays(folder, edit):
    is_own, change, cause = EDITS[edit]
    path = make_log(folder) if is_own else folder / "appendonly.aof"
    changed = change(path.read_bytes() if is_own else encode("SELECT", 0) + RECORDS)
    path.write_bytes(changed)
    checked = run_check(path.parent if is_own else path)
    assert checked.returncode == 1 and cause in checked.stdout
    assert cause in refuses_to_start(folder)
    assert files(folder)[path.name] == changed


def test_unix_line_ends_are_no_power_cut(folder):
    path = make_log(folder)
    path.write_bytes(unix_line_ends(path.read_bytes()))
    move_to_another_machine(folder)
    assert "LF instead of CR LF" in refuses_to_start(folder)


@pytest.mark.parametrize("edit", ["comments removed", "commands appended"])
def test_the_advice_for_an_edited_file_works(folder, edit):
    path = make_log(folder)
    path.write_bytes(EDITS[edit][1](path.read_bytes()) + encode("SELECT", 0))
    server = start_in(folder)
    assert client(server).dbsize() == (506 if edit == "commands appended" else 6)
    server.stop()


@pytest.mark.parametrize("tail", [encode("SET", "k", "v" * 100)[:60], encode("SET", "k", "v"), encode("MULTI") + RECORDS], ids=len)
def test_a_torn_tail_is_saved_each_time(folder, tail):
    path = make_log(folder)
    whole = path.read_bytes()
    for copy in (f"{path.name}.torn", f"{path.name}.torn-2"):
        path.write_bytes(whole + tail)
        server = start_in(folder)
        kill(server)
        assert path.read_bytes() == whole and files(folder)[copy] == tail
        # Later files must be empty for this one to end torn.
        for later in path.parent.glob("*.incr.aof"):
            if later != path:
                later.write_bytes(b"")


def test_what_a_power_cut_may_have_left_is_saved(folder):
    path = make_log(folder)
    path.write_bytes(path.read_bytes() + bytes(4096) + RECORDS)
    move_to_another_machine(folder)
    server = start_in(folder)
    server.wait_for_log(f"saved in {path}.torn")
    server.stop()
    assert files(folder)[f"{path.name}.torn"] == bytes(4096) + RECORDS


def test_files_that_an_older_manifest_does_not_list_are_kept(folder):
    make_log(folder)
    manifest = folder / "appendonlydir" / "appendonly.aof.manifest"
    older = manifest.read_bytes()
    server = start_in(folder)
    client(server).set("newer", 1)
    server.stop()
    newer = last_increment(folder)
    records = newer.read_bytes()
    manifest.write_bytes(older)
    server = start_in(folder)
    client(server).bgrewriteaof()
    wait_for_rewrite(client(server))
    server.stop()
    start_in(folder).stop()
    assert files(folder)[f"{newer.name}.unlisted"] == records


def test_a_lost_manifest_beside_a_temporary_one_costs_no_file(folder):
    make_log(folder)
    log = folder / "appendonlydir"
    (log / "appendonly.aof.manifest").rename(log / "temp-appendonly.aof.manifest")
    before = files(folder)
    assert "row F" in refuses_to_start(folder)
    assert files(folder) == before


def test_a_snapshot_may_be_named_like_a_temporary_one(folder):
    # No process has this number.
    directives = {"appendonly": "no", "dbfilename": "temp-20260101.rdb"}
    server = start_in(folder, **directives)
    client(server).set("k", "v")
    client(server).save()
    server.stop()
    os.utime(folder / "temp-20260101.rdb", (0, 0))
    server = start_in(folder, **directives)
    assert client(server).get("k") == b"v"
    server.stop()
    assert (folder / "temp-20260101.rdb").exists()
