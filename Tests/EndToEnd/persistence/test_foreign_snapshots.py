"""Files of servers older and newer than the one that the other tests run (support/foreign_snapshots.py)."""

import re
import shutil
import subprocess

import pytest

from support import settings
from support.append_log import client, contents, start_in
from support.foreign_snapshots import EXPIRY_MILLIS, FOLDER, STRINGS

NAMES = sorted(path.stem for path in FOLDER.glob("*[0-9].rdb"))
# Layouts that no server before it has written.
NEW = {
    "redis-6.2": {"hash (ziplist)", "list (quicklist of ziplists)", "sorted set (ziplist)", "stream"},
    "redis-7.2": {"hash (listpack)", "list (quicklist)", "sorted set (listpack)", "set (listpack)", "stream (version 3)"},
    "redis-7.4": {"hash with expiring fields", "packed hash with expiring fields"},
    "redis-8.6": {"stream (version 4)"},
    "redis-8.8": {"stream (version 5)", "array"},
    "valkey-9.1": {"hash with expiring fields (Valkey)"},
}


@pytest.mark.parametrize("name", NAMES)
def test_a_check_follows_every_value(name):
    found = subprocess.run([settings.CORONET, "check", "rdb", str(FOLDER / f"{name}.rdb")], capture_output=True, text=True).stdout
    assert "valid: every entry is readable and the checksum matches" in found
    assert NEW[name] <= set(re.findall(r"^(.+): \d+ keys$", found, re.M))


@pytest.mark.parametrize("is_base", [False, True], ids=["snapshot", "base of a log"])
@pytest.mark.parametrize("name", NAMES)
def test_strings_are_loaded(tmp_path, name, is_base):
    path = tmp_path / "dump.rdb"
    if is_base:
        folder = tmp_path / "appendonlydir"
        folder.mkdir()
        path = folder / "appendonly.aof.1.base.rdb"
        (folder / "appendonly.aof.manifest").write_text(f"file {path.name} seq 1 type b\n")
    shutil.copy(FOLDER / f"{name}-strings.rdb", path)
    node = start_in(tmp_path, appendonly="yes" if is_base else "no")
    try:
        expiries = {b"bytes": EXPIRY_MILLIS}
        assert contents(client(node)) == {(0, key): (value, expiries.get(key, -1)) for key, value in STRINGS.items()}
    finally:
        node.stop()
