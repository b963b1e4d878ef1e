"""A file that replaces another is on the disk before its rename, and its folder is synced afterwards, as the disk itself sees it."""

import os

import pytest

from support import faulty_disk, programs
from support.replication import ask
from support.server import Server
from support.waiting import wait_for


@pytest.mark.parametrize(("command", "directives", "files"), [
    ("SAVE", {}, ["dump.rdb"]),
    ("BGSAVE", {}, ["dump.rdb"]),
    ("BGREWRITEAOF", {"appendonly": "yes"}, [".base.rdb", ".manifest"]),
    ("CLUSTER SAVECONFIG", {"cluster-enabled": "yes"}, ["nodes.conf"]),
    ("ACL SAVE", {"aclfile": "users.acl"}, ["users.acl"]),
], ids=lambda value: value if isinstance(value, str) else "")
def test_a_file_is_synced_before_its_rename_and_its_folder_after(tmp_path, command, directives, files):
    if not faulty_disk.is_possible():
        pytest.skip("a faulty disk needs root and /dev/fuse")
    programs.require(faulty_disk.PYTHON, "-c", "import fusepy")
    with faulty_disk.FaultyDisk(tmp_path) as disk:
        (disk.path / "users.acl").touch()
        paths = {"aclfile": disk.path / "users.acl"} if "aclfile" in directives else {}
        with Server(cores=2, directives={"dir": disk.path, **directives, **paths}) as server:
            wait_for(lambda: is_idle(server), "the first AOF is not written")
            # A cluster node may still be saving its first nodes.conf, which SAVECONFIG waits for.
            first = ("CLUSTER", "SAVECONFIG") if "cluster-enabled" in directives else ("MSET", "a", 1, "b", 2)
            assert ask(server, *first) == b"OK"
            disk.take_calls()
            assert isinstance(ask(server, *command.split()), bytes)
            wait_for(lambda: is_idle(server), "the job does not end")
        calls = disk.take_calls()
    renames = [(index, *call[1:]) for index, call in enumerate(calls) if call[0] == "rename"]
    assert all(any(new.endswith(file) for _, _, new in renames) for file in files), calls
    for index, old, new in renames:
        assert [call[0] for call in calls[:index] if call[1] == old][-1:] == ["sync"], f"{new} was not synced: {calls}"
        assert ["sync", os.path.dirname(new)] in calls[index:], f"the folder of {new} was not synced: {calls}"


def is_idle(server):
    state = server.info("persistence")
    return state["rdb_bgsave_in_progress"] == state["aof_rewrite_in_progress"] == state["aof_rewrite_scheduled"] == "0"
