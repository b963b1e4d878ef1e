"""`coronet cluster user` changes a user on every node and saves it, and `doctor` names users that differ."""

import json
import os
import subprocess
from pathlib import Path

import pytest

from support import settings
from support.cluster import Node, admin, admin_running
from support.configured import FileNode
from support.waiting import wait_for


@pytest.fixture
def nodes(cluster, folder):
    (folder / "users.acl").touch()
    cluster.nodes += [FileNode().start(), Node({"aclfile": folder / "users.acl"}).start(), FileNode().start()]
    return cluster.form(primaries=2).nodes


def logs_in(node, password):
    return node.ask("AUTH", "app", password) == b"OK"


def users_finding(node, folder):
    (folder / "doctor.conf").write_text(f"cluster-enabled yes\nport {node.port}\nbind 127.0.0.1\n")
    report = subprocess.run([settings.CORONET, "doctor", "--json", folder / "doctor.conf"], capture_output=True, text=True, check=False)
    return next(finding for finding in json.loads(report.stdout)["findings"] if finding["check"] == "users")


def test_a_user_is_set_saved_and_deleted_everywhere(cluster, nodes):
    result = subprocess.run(
        [settings.CORONET, "cluster", "user", "set", nodes[0].endpoint, "app", "--", "on", ">-", "~app:*", "+@all", "-append"],
        input="two words\n", capture_output=True, text=True, check=True, env={**os.environ, "REDISCLI_AUTH": ""})
    assert result.stdout == "Set user app on 3 nodes, and saved that on 3.\n"
    for node in nodes:
        node.kill()
        node.start()
    assert all(logs_in(node, "two words") and b"-append" in b" ".join(node.run("ACL", "LIST")) for node in nodes)
    cluster.settle()
    assert "another user" in admin("user", "delete", nodes[0], "app", "--user", "app", "--password", "two words", status=1)
    admin("user", "delete", nodes[0], "app")
    for node in nodes:
        node.kill()
        node.start()
    assert not any(logs_in(node, "two words") for node in nodes)


@pytest.mark.medium
def test_what_is_refused_unsaved_or_different_is_reported(cluster, nodes, folder):
    assert "No node has made the change" in admin("user", "set", nodes[0], "app", "--", "on", "+nonsense", status=1)
    refusal = admin("user", "set", nodes[0], "app", "--", "<it's secret", status=1)
    assert "modifier '<...': " in refusal and "secret" not in refusal
    assert users_finding(nodes[0], folder)["state"] == "ok"
    nodes[1].run("ACL", "SETUSER", "app", ">old")
    finding = users_finding(nodes[0], folder)
    assert finding["state"] == "warn" and "user app is missing on" in finding["found"]
    assert "members differ in the passwords of user app" in admin("user", "set", nodes[0], "app", "--", "on", ">new", status=1)
    admin("user", "set", nodes[0], "app", "--", "reset", "on", ">new")

    (folder / "users.acl").unlink()
    (folder / "users.acl").mkdir()
    nodes[2].kill()
    assert "Nothing was changed" in admin("user", "delete", nodes[0], "app", status=1) and logs_in(nodes[0], "new")
    text = admin("user", "delete", nodes[0], "app", "--skip-unreachable", status=1)
    assert "on 2 nodes, and saved that on 1" in text and f"{nodes[1]}: ACL SAVE failed" in text
    assert users_finding(nodes[2], folder)["state"] == "unknown"


def test_passwords_are_hidden_from_the_process_list(nodes):
    with nodes[0].frozen(), admin_running("user", "set", nodes[0], "app", "--", "on", ">hunter2", "<hunter1") as process:
        wait_for(lambda: Path(f"/proc/{process.pid}/cmdline").read_bytes().endswith(b"\0on\0>*******\0<*******\0"), every=0)
