"""The choices for a move from Redis or memcached: no TLS, a default user, Memcached clients, and joining a Redis Cluster.

Ansible runs the role's tasks for the control machine and renders its templates. The nodes are processes on loopback, without systemd.
"""

import contextlib
import json
import os
import runpy
import shlex
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from support import settings
from support.cluster import Cluster
from support.fleet import PLAYBOOKS, SMALL_NODE
from support.fleet.role import DEFAULTS, ROLE, filters, survey
from support.memcached import exchange
from support.ports import free_port
from support.resp import Connection, ErrorReply
from support.waiting import wait_for

Values = dict[str, Any]
ALL = "~* &* +@all"
join_plan = runpy.run_path(ROLE / "filter_plugins/coronet_plan.py")["coronet_join_plan"]


def role(tasks: str) -> Values:
    return {"import_role": {"name": "coronet", "tasks_from": tasks}}


class Site:
    """Three hosts, each in its own zone. A directory stands for a host's files."""

    def __init__(self, folder: Path, cleanup: contextlib.ExitStack) -> None:
        self.folder, self.cleanup, self.secrets = folder, cleanup, folder / "secrets"
        self.variables: Values = {"coronet_maxmemory": "64mb", "coronet_timeout_seconds": 60}
        self.ports = {zone: free_port() for zone in "abc"}
        self.nodes: dict[str, subprocess.Popen[bytes]] = {}
        (folder / "bin").mkdir()
        (folder / "bin/coronet").symlink_to(Path(settings.CORONET).resolve())
        (folder / "templates").symlink_to(ROLE / "templates")
        self.secrets.mkdir()

    def text(self, zone: str, name: str = "coronet.conf") -> str:
        path = self.folder / zone / name
        text = path.read_text() if path.exists() else ""
        return text.replace("/etc/coronet", str(path.parent)).replace("/var/lib/coronet", str(path.parent))

    def state(self, zone: str, new: str = "") -> Values:
        """The role's coronet_host, for a run that would write the configuration `new`."""
        if zone not in self.nodes:
            return {"address": "127.0.0.1", "member": False, "node": f"127.0.0.1:{self.ports[zone]}",
                    "wanted": {"tls-ca-cert-file": "/etc/coronet/ca.crt"}}
        surveyed = survey.node(self.nodes[zone].pid, "127.0.0.1", self.text(zone), new or self.text(zone))
        tls = ["--tls", "--cacert", self.secrets / "ca.crt"] if self.variables.get("coronet_tls", True) else []
        answer = subprocess.check_output(["sh", ROLE / "files/as-admin", self.secrets, sys.executable, ROLE / "files/ask_node.py",
                                          "127.0.0.1", filters.coronet_port(surveyed["current"]), "--user", "admin", *tls], text=True)
        return filters.coronet_state(surveyed, answer) | {"name": zone}

    def play(self, tasks: list[Values], *options: str, fails: bool = False) -> str:
        port = "tls-port" if self.variables.get("coronet_tls", True) else "port"
        own = SMALL_NODE | {"metrics-port": 0, "cpus": 0, "shutdown-on-sigterm": "nosave"}
        hosts = {zone: {"coronet_zone": zone, "coronet_settings": own | {port: number}, "coronet_host": self.state(zone)}
                 for zone, number in self.ports.items()}
        shared = {"ansible_connection": "local", "ansible_python_interpreter": sys.executable, "coronet_address": "127.0.0.1",
                  "coronet_control": {"stdout": "digest"}}
        (self.folder / "inventory.json").write_text(json.dumps({"coronet": {"hosts": hosts, "vars": shared | self.variables}}))
        (self.folder / "play.json").write_text(json.dumps([{"hosts": "coronet", "gather_facts": False, "tasks": tasks}]))
        environment = {"PATH": f"{self.folder}/bin:{os.environ['PATH']}", "HOME": str(self.folder), "LC_ALL": "C.UTF-8",
                       "ANSIBLE_ROLES_PATH": str(PLAYBOOKS / "roles"), "ANSIBLE_PIPELINING": "true"}
        result = subprocess.run([Path(sys.executable).with_name("ansible-playbook"), "-i", "inventory.json", "play.json", "-vvv", *options],
                                cwd=self.folder, env=environment, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=240)
        output = result.stdout + result.stderr
        assert (result.returncode != 0) == fails, output[-4000:]
        assert not [file for file in self.secrets.glob("*.password") if file.read_text().strip() in output]
        return output

    def render(self) -> Values:
        """Returns the output of credentials.py."""
        for zone in self.ports:
            (self.folder / zone).mkdir(exist_ok=True)
        texts = {"coronet.conf": "{{ coronet_configuration_text }}", "proxy.env": "{{ lookup('template', 'proxy.env.j2') }}",
                 "credentials": "{{ coronet_credentials.stdout | from_json }}", "files": "{{ coronet_live_files }}"}
        write = {"copy": {"content": "{{ texts | to_json }}", "dest": "{{ inventory_dir }}/{{ coronet_zone }}/rendered"}}
        self.play([role("secrets"), write | {"vars": {"texts": texts}}])
        for zone in self.ports:
            rendered = json.loads((self.folder / zone / "rendered").read_text())
            for name, source in (rendered["files"] | {"replication.conf": "replication.conf"}).items():
                (self.folder / zone / name).write_text((self.secrets / source).read_text())
            for name in ("coronet.conf", "proxy.env"):
                (self.folder / zone / name).write_text(rendered[name])
        return rendered["credentials"]

    def run(self, port: int, *arguments: str) -> subprocess.Popen[bytes]:
        log = self.folder / f"{port}.log"
        process = subprocess.Popen([settings.CORONET, *arguments], env=os.environ | {"REDISCLI_AUTH": ""},
                                   stdout=self.cleanup.enter_context(log.open("w")), stderr=subprocess.STDOUT)
        self.cleanup.enter_context(process)
        self.cleanup.callback(process.kill)

        def listens() -> bool:
            assert process.poll() is None, log.read_text()
            with contextlib.suppress(ConnectionRefusedError), Connection(("127.0.0.1", port)):
                return True
            return False

        wait_for(listens, f"nothing listens on {port}")
        return process

    def start(self, **variables: Any) -> None:
        self.variables |= variables
        self.render()
        for zone, port in self.ports.items():
            (self.folder / zone / "node.conf").write_text(self.text(zone))
            self.nodes[zone] = self.run(port, "node", str(self.folder / zone / "node.conf"))

    def create(self) -> None:
        """With the role's login. The role itself refuses three nodes on one address."""
        argv = "{{ coronet_cluster + ['create'] + coronet_hosts | map(attribute='node') | list + coronet_login }}"
        create = {"command": {"argv": argv}, "run_once": True, "vars": {"role_path": str(ROLE)}}
        assert "Cluster ready" in self.play([role("secrets"), create])

    def ask(self, zone: str, *command: Any, password: str = "") -> Any:
        """As default, without TLS."""
        with Connection(("127.0.0.1", self.ports[zone])) as connection:
            assert not password or connection.ask("AUTH", password) == b"OK"
            return connection.ask(*command)


@pytest.fixture
def site(tmp_path: Path) -> Iterator[Site]:
    with contextlib.ExitStack() as cleanup:
        yield Site(tmp_path, cleanup)


def test_a_cluster_without_tls_has_a_default_user_with_a_password(site: Site) -> None:
    (site.secrets / "default.password").write_text("from-requirepass\n")
    site.start(coronet_tls=False, coronet_default_user="password")
    site.create()
    assert not [*site.secrets.glob("*.crt"), *site.secrets.glob("*.key")]
    assert "tls" not in site.text("a").replace(str(site.folder), "") and "protected-mode" not in site.text("a")
    assert site.ask("a", "GET", "key").startswith("NOAUTH")
    assert b"OK" in [site.ask(zone, "SET", "key", 1, password="from-requirepass") for zone in "abc"]
    assert site.ask("a", "FLUSHALL", password="from-requirepass").startswith("NOPERM")

    def obstacles(added: str, has_tls: bool = False) -> str:
        state = site.state("a", f"{site.text('a')}\n{added}\n") | {"choices": {"coronet_tls": has_tls}}
        return " ".join(filters.coronet_obstacles(state, [state]))

    filters.OWN_FILES["aclfile"], own = str(site.folder / "a/users.acl"), filters.OWN_FILES["aclfile"]
    site.cleanup.callback(filters.OWN_FILES.update, aclfile=own)
    assert obstacles("") == ""
    for added, obstacle in {"tls-port 1": "tls-port must be 0", "tls-cluster yes": "tls-cluster must be no", "port 0": "port must not be 0",
                            f"port {free_port()}": "port cannot change", "cluster-announce-port 1": "announce-port cannot change"}.items():
        assert obstacle in obstacles(added)
    assert "coronet_tls cannot change" in obstacles(f"tls-port {free_port()}", has_tls=True)
    first, second = (site.state(zone) | {"choices": {"coronet_tls": False, "coronet_join": zone}} for zone in "ab")
    assert "coronet_join must be the same on all hosts." in filters.coronet_obstacles(first, [first, second])

    with Connection(("127.0.0.1", site.ports["a"])) as client:
        assert client.ask("AUTH", "from-requirepass") == b"OK"
        state = site.state("a")
    others = [user for user in state["users"] if user != "default"]
    assert [filters.coronet_removals(state, {}, users, [], reloads=True, restarts=False)["unconsented"]
            for users in (others, state["users"])] == [["default"], []]


@pytest.mark.parametrize(("has_tls", "rules"), [(True, DEFAULTS["coronet_default_user_rules"]), (False, "~* +@read +@write")])
def test_memcached_clients_need_no_login(site: Site, has_tls: bool, rules: str) -> None:
    port = free_port()
    site.start(coronet_tls=has_tls, coronet_default_user="nopass", coronet_default_user_rules=rules, coronet_memcached_port=port,
               coronet_proxy_port=port + 1)
    site.create()
    assert "\nprotected-mode no\n" in site.text("a") and not (site.secrets / "default.password").exists()
    [options] = [line.partition("=")[2] for line in shlex.split(site.text("a", "proxy.env"), comments=True) if line.startswith("OPTIONS=")]
    site.run(port, "proxy", *options.split())
    with Connection(("127.0.0.1", port)) as client:
        for number in range(20):
            assert exchange(client, f"set k{number} 0 60 2", "hi", f"get k{number}") == ["STORED", f"VALUE k{number} 0 2", "hi", "END"]
        if rules == DEFAULTS["coronet_default_user_rules"]:
            assert "NOPERM" in exchange(client, "flush_all")[0]


@pytest.mark.parametrize("password", ["from-requirepass", ""])
def test_hosts_join_a_redis_cluster_and_take_over(site: Site, password: str) -> None:
    def untouched() -> list[Any]:
        return [(node.run("INFO", "server").split(b"run_id:")[1][:40], node.run("CONFIG", "GET", "*"), node.run("ACL", "LIST"),
                 node.myself().slots, node.run("DBSIZE")) for node in redis.nodes]

    with Cluster() as redis:
        login = {"requirepass": password, "masterauth": password} if password else {}
        redis.start(3, login | {"repl-diskless-sync-delay": 0, "cluster-node-timeout": 15000}, binary=settings.ORACLE)
        redis.form()
        for node in redis.nodes:
            for number in range(30):
                node.ask("SET", f"key{number}", number)
        before = untouched()
        site.variables |= {"coronet_tls": False, "coronet_join": redis.nodes[0].endpoint, "coronet_default_user_rules": ALL,
                           "coronet_default_user": "password" if password else "nopass"}
        if password:
            assert "needs the password of the Redis nodes' user default" in site.play([role("secrets")], fails=True)
            (site.secrets / "default.password").write_text("mistyped-secret\n")
            assert "WRONGPASS" in site.play([role("secrets")], fails=True)
            (site.secrets / "default.password").write_text(password + "\n")
        site.start()
        assert "coronet cluster add 127.0.0.1:" in site.play([role("complete")], "--check")
        assert len(redis.nodes[0].view()) == 3
        site.play([role("complete")])
        assert untouched() == before
        assert [site.ask(zone, "ROLE", password=password)[0] for zone in "abc"] == [b"slave"] * 3
        assert sorted(site.ask(zone, "ROLE", password=password)[2] for zone in "abc") == sorted(node.port for node in redis.nodes)

        for zone in "abc":
            assert site.ask(zone, "CLUSTER", "FAILOVER", password=password) == b"OK"
            wait_for(lambda zone=zone: site.ask(zone, "ROLE", password=password)[0] == b"master", "no failover", every=0.1)
        wait_for(lambda: all(b"master_link_status:up" in node.run("INFO", "replication") for node in redis.nodes),
                 "Redis does not follow its new primary", every=0.1)
        values = [site.ask(zone, "GET", f"key{number}", password=password) for number in range(30) for zone in "abc"]
        assert [int(value) for value in values if not isinstance(value, ErrorReply)] == list(range(30))
        assert "changed=1" not in site.play([role("complete")])

        # Without coronet_join the nodes log in as replication, and the present login stays valid until they have restarted.
        present = survey.digest(site.folder / "a/replication.conf")
        del site.variables["coronet_join"]
        assert present in site.render()["logins"][1:]
        assert site.text("a", "replication.conf").startswith("masteruser replication\n")


def test_a_join_with_tls_needs_the_ca_of_the_redis_nodes(site: Site) -> None:
    site.variables |= {"coronet_join": f"127.0.0.1:{site.ports['a']}", "coronet_default_user": "nopass", "coronet_default_user_rules": ALL}
    assert "needs the Redis nodes' CA" in site.play([role("secrets")], fails=True)
    assert not list(site.secrets.iterdir())


@pytest.mark.parametrize(("shards", "hosts", "additions"), [
    ("r1 r4, r2 r5, r3 r6", "a1 a2 b1 b2 c1 c2", "a1 r1, b1 r2, c1 r3, b2 r1, c2 r2, a2 r3"),
    ("r1, r2, r3, r4!", "a1", "a1 r1"),
    ("a1 r1, r2 b1, r3, c1!", "a1 b1 c1", "c1 r3"),
    ("a1 r1, r2 b1, r3 c1", "a1 b1 c1", ""),
])
def test_joining_hosts_are_spread_over_the_shards_and_zones(shards: str, hosts: str, additions: str) -> None:
    """A node's name begins with its zone, or with r for Redis. A primary with a ! has no slots."""
    rows = [f"{node.strip('!')}:1  0123abcd  {'replica' if index else 'primary'}  ok  -  {0 if '!' in node else 5461}  9  1KB  -"
            for shard in shards.split(",") for index, node in enumerate(shard.split())]
    inventory = [{"node": f"{name}:1", "zone": name[0], "member": name in shards} for name in hosts.split()]
    found = join_plan("\n".join(rows), inventory)
    assert ", ".join(map(" ".join, found["additions"])).replace(":1", "").replace("--replica-of ", "") == additions
    assert found["outsiders"] == [] and "r1:1" in found["strangers"]
    assert join_plan("\n".join(rows), [{"node": "d1:1", "zone": "d", "member": True}])["outsiders"] == ["d1:1"]
