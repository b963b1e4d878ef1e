"""ACL SAVE, ACL LOAD and CONFIG REWRITE wait for their file without holding up other clients."""

import os

import pytest

from support.resp import encode
from support.server import Server
from support.waiting import wait_for

USERS = b"user default on nopass ~* &* +@all\nuser loaded on nopass\n"


def _stall(command, node, folder):
    """Puts a FIFO where the command opens a file, so that it waits for the other end. Returns what lets it go on."""
    name = {"ACL SAVE": f"users.acl.{node.process.pid}.new", "ACL LOAD": "users.acl", "CONFIG REWRITE": "node.conf"}[command]
    path = folder / name
    path.unlink(missing_ok=True)
    os.mkfifo(path)
    if command == "ACL SAVE":
        return path.read_bytes
    return lambda: path.write_bytes(USERS if command == "ACL LOAD" else b"# kept\n")


@pytest.mark.parametrize("core_count", [1, 2])
@pytest.mark.parametrize("in_multi", [False, True])
@pytest.mark.parametrize("command", ["ACL SAVE", "ACL LOAD", "CONFIG REWRITE"])
def test_a_stalled_file_stalls_only_its_client(folder, command, in_multi, core_count):
    (folder / "node.conf").write_text("")
    (folder / "users.acl").write_text("")
    node = Server(cores=core_count, directives={"dir": folder, "aclfile": "users.acl"})
    arguments = node.arguments()
    node.arguments = lambda: [*arguments[:2], str(folder / "node.conf"), *arguments[2:]]
    with node, node.connect() as operator, node.connect() as other:
        wait_for(lambda: other.ask("DBSIZE") == 0)
        release = _stall(command, node, folder)
        words, statistic = command.split(), "cmdstat_" + command.lower().replace(" ", "|")
        if in_multi:
            assert operator.pipeline([["MULTI"], words, ["ECHO", "next"]]) == [b"+OK\r\n", b"+QUEUED\r\n", b"+QUEUED\r\n"]
        operator.send(encode("EXEC") if in_multi else encode(*words) + encode("ECHO", "next"))
        wait_for(lambda: statistic in node.info("commandstats"))

        for number in range(20):
            assert other.ask("SET", f"key{number}", "x") == b"OK"
        assert other.ask("DBSIZE") == 20
        assert other.ask("CONFIG", "SET", "timeout", "77") == b"OK" and other.ask("CONFIG", "GET", "timeout")[1] == b"77"
        assert other.ask("ACL", "SETUSER", "meanwhile") == b"OK"
        before = operator.read_for(0.1)
        assert before in (b"", b"*2\r\n")

        release()
        replies = (before + operator.read_until(b"next\r\n")).removeprefix(b"*2\r\n")
        if command == "ACL SAVE":
            # A FIFO cannot be synced.
            assert replies.startswith(b"-ERR There was an error trying to save the ACLs")
            assert b"failed_calls=1" in other.ask("INFO", "commandstats").split(b"cmdstat_acl|save")[1].split(b"\n")[0]
        else:
            assert replies == b"+OK\r\n$4\r\nnext\r\n"
        if command == "ACL LOAD":
            assert other.ask("ACL", "USERS") == [b"default", b"loaded"]
        if command == "CONFIG REWRITE":
            assert "# kept" in (folder / "node.conf").read_text()
