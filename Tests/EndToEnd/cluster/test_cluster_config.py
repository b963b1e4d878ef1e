"""`coronet cluster config`, and the manual's steps for rotating passwords and certificates."""

import os
import re
import shutil
import subprocess

import pytest

from support import programs, settings, tls
from support.cluster import admin
from support.configured import FileNode

STEADY = {"cluster-node-timeout": 600_000}


def test_get_and_set(cluster):
    first, second, third = cluster.start(3, STEADY, cores=1)
    cluster.form(primaries=2)
    seed = first.endpoint

    def values(name):
        return {node.run("CONFIG", "GET", name)[1] for node in cluster.live}

    assert "on 3 nodes" in admin("config", "set", seed, "slowlog-log-slower-than", "-1", "save", "900 1", "masterauth", "sesame")
    assert admin("config", "get", seed, "slowlog-log*", "save") == "save 900 1\nslowlog-log-slower-than -1\n"
    second.run("CONFIG", "SET", "masterauth", "other", "hz", 20)
    output = admin("config", "get", seed, "masterauth", "hz")
    assert f"  20 on {second}\n" in output and f"  (hidden) on {second}\n" in output and "sesame" not in output
    for words, complaint in [
        (["set", seed, "hz", "x"], "old values"), (["set", seed, "nosuch", 1], "no directive"), (["get", seed, "nosuch"], "no directive"),
        (["set", seed, "cluster-announce-ip", "127.0.0.1"], "its own"), (["set", seed, "timeout", 500, "--rewrite"], "have not saved"),
    ]:
        assert complaint in admin("config", *words, status=1)
    assert "pairs" in admin("config", "set", seed, "hz", status=64) and "--rewrite" in admin("config", "set", "--help")

    # The replica comes first, so it must be set back.
    second.run("ACL", "SETUSER", "default", "-config|set")
    assert f"{second}: NOPERM" in admin("config", "set", seed, "timeout", 700, status=1)
    assert values("timeout") == {b"500"}
    second.run("ACL", "SETUSER", "default", "+@all")
    third.kill()
    assert "Nothing was changed" in admin("config", "set", seed, "timeout", 800, status=1) and values("timeout") == {b"500"}
    assert f"skipping {third}" in admin("config", "set", seed, "timeout", 800, "--skip-unreachable") and values("timeout") == {b"800"}


def steps(heading):
    """The shell blocks of a section of the manual."""
    section = (settings.ROOT / "docs/rotation.md").read_text().split(f"\n## {heading}\n")[1].split("\n## ")[0]
    return re.findall(r"```sh\n(.*?)```", section, re.DOTALL)


def run(step, cluster, folder, options="", **environment):
    prelude = f'nodes=({" ".join(cluster.endpoints)}); seed=${{nodes[0]}}; coronet() {{ "{settings.CORONET}" "$@" {options}; }}\n'
    done = subprocess.run(
        ["bash", "-ec", prelude + step.replace("/etc/coronet", str(folder))], env={**os.environ, **environment},
        capture_output=True, text=True, timeout=120)
    assert done.returncode == 0, done.stdout + done.stderr


def reconnect_and_write(cluster):
    """New links and connections must work, since open ones prove nothing."""
    primary = cluster.nodes[0]
    assert primary.run("CLIENT", "KILL", "TYPE", "replica") == 1
    with primary.connect(timeout=60) as connection:
        assert connection.ask("TAG.SET", next(primary.keys()), 1, "TAGS", "tag") == b"OK"
        assert connection.ask("WAIT", 1, 50_000) == 1
    cluster.settle()


def test_rotating_the_password(cluster, tmp_path):
    programs.require("redis-cli")
    cluster.nodes += [FileNode("requirepass old\nmasterauth old\n", password="old").start() for _ in range(2)]
    cluster.form(primaries=1)
    replica = cluster.nodes[1]
    with cluster.nodes[0].connect() as application:
        for step, passwords in zip(steps("Passwords"), [["old", "new"], ["old", "new"], ["new"]], strict=True):
            # One host has all the nodes here, which is a warning.
            run(step.replace(" --strict", " | grep -v 'share host' | (! grep Warning)"), cluster, tmp_path, REDISCLI_AUTH="old", new="new")
            for password in passwords:
                for node in cluster.nodes:
                    node.password = password
                reconnect_and_write(cluster)
            assert application.ask("PING") == b"PONG"
            assert all(node.info("stats")["acl_access_denied_auth"] == "0" for node in cluster.nodes)
            if "--rewrite" in step:
                replica.stop()
                replica.start()
                cluster.settle()
    assert all(node.ask("AUTH", "old").startswith("WRONGPASS") for node in cluster.nodes)


def test_rotating_a_password_in_the_acl_file(cluster, tmp_path):
    def load(passwords):
        file.write_text(f"user default on nopass ~* &* +@all\nuser copier on {passwords} ~* &* +@all\n")
        for node in cluster.nodes:
            node.run("ACL", "LOAD")

    file = tmp_path / "users.acl"
    load(">old")
    primary, _ = cluster.start(2, {**STEADY, "aclfile": file, "masteruser": "copier", "masterauth": "old"}, cores=1)
    cluster.form(primaries=1)
    with primary.connect() as application:
        assert application.ask("AUTH", "copier", "old") == b"OK"
        changes = [lambda: load(">old >new"), lambda: admin("config", "set", primary.endpoint, "masterauth", "new"), lambda: load(">new")]
        for step in changes:
            step()
            reconnect_and_write(cluster)
            assert application.ask("PING") == b"PONG"
    assert primary.info("stats")["acl_access_denied_auth"] == "0"


@pytest.mark.medium
def test_replacing_the_ca(cluster, tmp_path):
    old, new = tls.identity(), tls.Authority("successor").issue("node")
    files = tls.Identity(tmp_path / "node.crt", tmp_path / "node.key", tmp_path / "ca.crt")

    def install(identity, *trusted):
        shutil.copy(identity.cert, files.cert)
        shutil.copy(identity.key, files.key)
        files.ca.write_text("".join(each.ca.read_text() for each in trusted))

    class Member(tls.TLSNode):
        def connect(self, **options):
            return tls.TLSConnection(self.address, files.context(), **options)

    install(old, old)
    cluster.nodes += [Member({**STEADY, **files.directives}).start() for _ in range(2)]
    cluster.form(primaries=1)
    [reload] = steps("Certificates")
    with cluster.nodes[0].connect() as application:
        for step in [(old, old, new), (new, old, new), (new, new)]:
            install(*step)
            run(reload, cluster, tmp_path, " ".join(files.flags))
            reconnect_and_write(cluster)
            # The bus connects anew only after a restart.
            cluster.nodes[1].stop()
            cluster.nodes[1].start()
            cluster.settle()
            assert application.ask("PING") == b"PONG"
    for node in cluster.nodes:
        node.stop()
        assert "verify failed" not in node.whole_log()
    cluster.nodes[0].start()
    assert "certificate" in admin("status", cluster.endpoints[0], *old.flags, status=1)
