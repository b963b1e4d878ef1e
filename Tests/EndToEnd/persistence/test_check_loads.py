"""`coronet check` and `--check-config` run the node's loader: they accept the files that a node starts with, and change none."""

import resource
import subprocess

import pytest
from support import settings
from support.append_log import refuses_to_start, run_check, start_in
from support.ports import free_port
from support.resp import encode
from support.snapshots import payload_of

LIBRARY = "#!lua name=%s\nredis.register_function('one', function() return 1 end)"


def log(*records):
    return "aof", b"".join(encode(*record) for record in [("SELECT", 0), *records, ("SET", "last", 1)])


def snapshot(body):
    return "rdb", b"REDIS0010" + body + b"\xff" + bytes(8)


def library(name):
    code = (LIBRARY % name).encode()
    return b"\xf5" + (0x4000 + len(code)).to_bytes(2, "big") + code


# The file, and the cause for which no node starts with it.
FILES = {
    "sound commands": (log(("RESTORE", "k", 0, payload_of(b"\x00\x03abc")), ("FUNCTION", "LOAD", LIBRARY % "good"), ("SELECT", 15)), None),
    "a command that fails": (log(("RENAME", "missing", "other")), None),
    "a sound snapshot": (snapshot(library("good") + b"\x00\x01k\x01v"), None),
    "a short string": (log(("RESTORE", "k", 0, payload_of(b"\x00\x30abc"))), "Bad data format"),
    "a repeated member": (log(("RESTORE", "k", 0, payload_of(b"\x02\x02\x01a\x01a"))), "Bad data format"),
    "an unknown option": (log(("SET", "k", "v", "SOMEDAY")), "offset"),
    "a bad library name": (log(("FUNCTION", "LOAD", LIBRARY % "not-good")), "Library names"),
    "a function twice": (log(("FUNCTION", "LOAD", LIBRARY % "a"), ("FUNCTION", "LOAD", LIBRARY % "b")), "already exists"),
    "a database that no node has": (log(("SELECT", 100_000)), "databases"),
    "a bad library name in a snapshot": (snapshot(library("not-good")), "Library names"),
    "a function twice in a snapshot": (snapshot(library("a") + library("b")), "already exists"),
}


def write(folder, kind, content):
    path = folder / {"aof": "appendonly.aof", "rdb": "dump.rdb"}[kind]
    path.write_bytes(content)
    return path


def run(*words, **options):
    return subprocess.run([settings.CORONET, *map(str, words)], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, **options)


def check_config(folder, appendonly, *more):
    return run("node", "--dir", folder, "--port", free_port(), "--cpus", 0, "--appendonly", appendonly, *more, "--check-config")


@pytest.mark.quick("sound commands", "a command that fails", "a sound snapshot", "a repeated member")
@pytest.mark.parametrize("name", FILES)
def test_the_checks_agree_with_a_start(folder, name):
    (kind, content), cause = FILES[name]
    path, appendonly = write(folder, kind, content), "yes" if kind == "aof" else "no"
    for checked in (run("check", kind, path), check_config(folder, appendonly)):
        assert checked.returncode == (1 if cause else 0) and (cause or "valid") in checked.stdout, checked.stdout
    assert list(folder.iterdir()) == [path] and path.read_bytes() == content
    if cause:
        assert cause in refuses_to_start(folder, appendonly=appendonly)
    else:
        start_in(folder, appendonly=appendonly).stop()


@pytest.mark.parametrize(("kind", "content"), [log(("SELECT", 20)), snapshot(b"\xfe\x14\x00\x01k\x01v")], ids=["aof", "rdb"])
def test_a_high_database_names_the_setting(folder, kind, content):
    checked = run("check", kind, write(folder, kind, content))
    assert checked.returncode == 0 and "needs 'databases' above 16" in checked.stdout
    appendonly = "yes" if kind == "aof" else "no"
    assert check_config(folder, appendonly).returncode == 1
    assert check_config(folder, appendonly, "--databases", 21).returncode == 0


def test_a_repair_is_followed_by_a_load(folder):
    kind, content = FILES["a bad library name"][0]
    checked = run_check(write(folder, kind, content + b"JUNK"), "--fix")
    assert checked.returncode == 1 and "truncated at offset" in checked.stdout and "Library names" in checked.stdout


def test_data_that_does_not_fit_into_memory_is_not_called_damaged_or_valid(folder):
    path = write(folder, *log(("SETRANGE", "k", 400 << 20, "v")))
    checked = run("check", "aof", path, preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_DATA, (300 << 20, 300 << 20)))
    assert checked.returncode == 0 and "does not fit into the available memory" in checked.stdout.splitlines()[-1]
