"""The playbook's choices: core ports, no TLS, a peer name, a default user, Memcached clients, and joining a Redis Cluster.

Ansible runs the role's tasks for the control machine and renders its templates. The nodes are processes on loopback, without systemd.
"""

import contextlib
import json
import os
import runpy
import shlex
import subprocess
import sys
from collections import Counter
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
import redis as redis_py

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
#: The nodes share an address, so each needs its own base. It is not the main port + 1, which a node would take by default.
CORE_PORT_BASE = "{{ coronet_settings.get('tls-port', coronet_settings.get('port')) + 2 }}"
KEYS = [f"key{number}" for number in range(100)]
join_plan = runpy.run_path(ROLE / "filter_plugins/coronet_plan.py")["coronet_join_plan"]


def role(tasks: str) -> Values:
    return {"import_role": {"name": "coronet", "tasks_from": tasks}}


class Site:
    """Three hosts, each in its own zone. A directory stands for a host's files."""

    def __init__(self, folder: Path, cleanup: contextlib.ExitStack) -> None:
        self.folder, self.cleanup, self.secrets = folder, cleanup, folder / "secrets"
        self.variables: Values = {"coronet_maxmemory": "64mb", "coronet_timeout_seconds": 60}
        self.ports = {zone: free_port() for zone in "abc"}
        self.cpus = "0"
        self.settings: Values = {}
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
        """The role's coronet_host, for a run that would write the configuration `new`, or else the one last rendered."""
        if zone not in self.nodes:
            return {"address": "127.0.0.1", "member": False, "node": f"127.0.0.1:{self.ports[zone]}",
                    "wanted": {"tls-ca-cert-file": "/etc/coronet/ca.crt"}}
        surveyed = survey.node(self.nodes[zone].pid, "127.0.0.1", self.text(zone, "node.conf"), new or self.text(zone))
        tls = ["--tls", "--cacert", self.secrets / "ca.crt"] if self.variables.get("coronet_tls", True) else []
        answer = subprocess.check_output(["sh", ROLE / "files/as-admin", self.secrets, sys.executable, ROLE / "files/ask_node.py",
                                          "127.0.0.1", filters.coronet_port(surveyed["current"]), "--user", "admin", *tls], text=True)
        return filters.coronet_state(surveyed, answer) | {"name": zone}

    def play(self, tasks: list[Values], *options: str, fails: bool = False) -> str:
        port = "tls-port" if self.variables.get("coronet_tls", True) else "port"
        own = SMALL_NODE | {"metrics-port": 0, "cpus": self.cpus, "shutdown-on-sigterm": "nosave"} | self.settings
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

    def run(self, port: int, *arguments: str, password: str = "") -> subprocess.Popen[bytes]:
        log = self.folder / f"{port}.log"
        process = subprocess.Popen([settings.CORONET, *arguments], env=os.environ | {"REDISCLI_AUTH": password},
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
        for zone in self.ports:
            self.start_node(zone)

    def start_node(self, zone: str) -> None:
        (self.folder / zone / "node.conf").write_text(self.text(zone))
        self.nodes[zone] = self.run(self.ports[zone], "node", str(self.folder / zone / "node.conf"))
        # The port opens first, and the survey reads this file.
        wait_for((self.folder / zone / "nodes.conf").exists, f"{zone} writes no nodes.conf")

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

    def password(self, user: str) -> str:
        return (self.secrets / f"{user}.password").read_text().strip()

    def client(self, port: int, user: str, kind: Any = redis_py.Redis) -> Any:
        """With TLS."""
        return self.cleanup.enter_context(kind("127.0.0.1", port, username=user, password=self.password(user), socket_timeout=30,
                                               ssl=True, ssl_ca_certs=str(self.secrets / "ca.crt")))

    def tool(self, *arguments: str) -> subprocess.CompletedProcess[bytes]:
        """`coronet cluster`, with the production guide's login."""
        return subprocess.run([settings.CORONET, "cluster", *arguments, "--tls", "--cacert", self.secrets / "ca.crt", "--user", "admin"],
                              env=os.environ | {"REDISCLI_AUTH": self.password("admin")}, stdin=subprocess.DEVNULL, timeout=120)

    def proxy(self) -> redis_py.Redis:
        """A client of a proxy that is started as in the production guide."""
        port = free_port()
        self.run(port, "proxy", "--port", str(port), "--cluster", f"127.0.0.1:{self.ports['a']}", "--tls", "--cacert",
                 str(self.secrets / "ca.crt"), "--user", "proxy", password=self.password("proxy"))
        return self.cleanup.enter_context(redis_py.Redis("127.0.0.1", port, username="app", password=self.password("app")))


@pytest.fixture
def site(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Site]:
    # Or redis-py reads all of the system's CAs for each connection.
    monkeypatch.setenv("SSL_CERT_FILE", os.devnull)
    with contextlib.ExitStack() as cleanup:
        yield Site(tmp_path, cleanup)


def write_and_read(client: Any, value: bytes) -> None:
    assert all(client.set(key, value) for key in KEYS)
    assert {client.get(key) for key in KEYS} == {value}


def app_connections(admins: list[redis_py.Redis], last_command: str | None = None) -> Counter[int]:
    """By port."""
    return Counter(int(each["laddr"].rpartition(":")[2]) for admin in admins for each in admin.client_list()
                   if each["user"] == "app" and last_command in (None, each["cmd"]))


def test_core_ports_have_tls_and_users_and_cost_the_connections_that_the_guide_says(site: Site) -> None:
    site.cpus = "0-1"
    site.start(coronet_core_port_base=CORE_PORT_BASE)
    site.tool("create", *(f"127.0.0.1:{port}" for port in site.ports.values())).check_returncode()
    admins = [site.client(port, "admin") for port in site.ports.values()]
    core_ports = [port + 2 + core for port in site.ports.values() for core in range(2)]

    write_and_read(site.client(core_ports[0], "app", redis_py.RedisCluster), b"direct")
    direct = app_connections(admins)
    assert direct == dict.fromkeys(core_ports, 1)
    assert not any("errorstat_MOVED" in admin.info("errorstats") for admin in admins)
    write_and_read(site.client(site.ports["a"], "app", redis_py.RedisCluster), b"forwarded")
    assert app_connections(admins) - direct == dict.fromkeys(site.ports.values(), 1)
    write_and_read(site.proxy(), b"proxied")
    # The proxy checks passwords on a further connection, and turns to the next node if one takes 50 ms.
    logins = app_connections(admins, last_command="auth")
    assert all(app_connections([admin], last_command="auth").total() <= 1 for admin in admins)
    proxied = app_connections(admins) - direct - logins
    assert all(proxied[port] == 2 for port in core_ports)

    with pytest.raises(redis_py.exceptions.NoPermissionError):
        site.client(core_ports[1], "app").flushall()
    stranger = subprocess.run([settings.REDIS_CLI, "-p", str(core_ports[1]), "--tls", "--cacert", site.secrets / "ca.crt", "DBSIZE"],
                              capture_output=True, text=True, timeout=30)
    assert "NOAUTH" in stranger.stdout
    assert site.state("a")["connections"]["app"] == app_connections(admins[:1]).total()


@pytest.mark.long
def test_core_ports_are_turned_on_and_off_in_a_running_cluster(site: Site) -> None:
    def restart_all(base: object, *clients: Any) -> None:
        site.variables["coronet_core_port_base"] = base
        site.render()
        for zone, admin in zip(site.ports, admins, strict=True):
            assert not list(filters.harmful_changes(site.state(zone)))
            admin.config_set("shutdown-on-sigterm", "failover")
            site.nodes[zone].terminate()
            assert site.nodes[zone].wait(60) == 0
            site.start_node(zone)
            wait_for(lambda: site.tool("check", nodes[0]).returncode == 0, "the cluster does not recover", every=0.5)
            for client in clients:
                assert {client.get(key) for key in KEYS} == {b"kept"}
                write_and_read(client, b"kept")

    site.cpus = "0-1"
    site.ports |= {zone: free_port() for zone in "def"}
    site.start()
    nodes = [f"127.0.0.1:{port}" for port in site.ports.values()]
    site.tool("create", *nodes, "--replicas", "1").check_returncode()
    admins = [site.client(port, "admin") for port in site.ports.values()]
    proxy, forwarded = site.proxy(), site.client(site.ports["a"], "app", redis_py.RedisCluster)
    write_and_read(proxy, b"kept")
    restart_all(CORE_PORT_BASE, proxy, forwarded)
    assert set(app_connections(admins)) - set(site.ports.values()), "the proxy uses no core port"
    restart_all(CORE_PORT_BASE, proxy, site.client(site.ports["a"] + 2, "app", redis_py.RedisCluster))
    restart_all(0, proxy, forwarded)


@pytest.mark.long
def test_the_peer_name_is_in_the_configuration_only_if_it_is_set(site: Site) -> None:
    site.render()
    assert "tls-expected-peer-name" not in site.text("a")
    site.variables["coronet_peer_name"] = "node.cache.test"
    assert site.render()["written"] == ["127.0.0.1.crt", "127.0.0.1.key"]
    assert "\ntls-expected-peer-name node.cache.test\n" in site.text("a")
    for zone in site.ports:
        site.start_node(zone)
    site.tool("create", *(f"127.0.0.1:{port}" for port in site.ports.values())).check_returncode()
    write_and_read(site.proxy(), b"proxied")

    for name, is_refused in [("node.cache.test", False), ('""', False), ("new.cache.test", True)]:
        state = site.state("a", f"{site.text('a')}\ntls-expected-peer-name {name}\n")
        assert not list(filters.harmful_changes(state))
        assert ("coronet_peer_name" in "".join(filters.harmful_changes(state | {"running": False}))) == is_refused


def test_a_cluster_without_tls_has_a_default_user_with_a_password(site: Site) -> None:
    (site.secrets / "default.password").write_text("from-requirepass\n")
    site.start(coronet_tls=False, coronet_default_user="password", coronet_core_port_base=CORE_PORT_BASE)
    site.create()
    with Connection(("127.0.0.1", site.ports["a"] + 2)) as core:
        assert core.ask("AUTH", "from-requirepass") == b"OK"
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


@pytest.mark.parametrize(("has_tls", "rules"), [
    (True, DEFAULTS["coronet_default_user_rules"]), pytest.param(False, "~* +@read +@write", marks=pytest.mark.long)])
def test_memcached_clients_need_no_login(site: Site, has_tls: bool, rules: str) -> None:
    port = free_port()
    site.start(coronet_tls=has_tls, coronet_default_user="nopass", coronet_default_user_rules=rules, coronet_memcached_port=port,
               coronet_proxy_port=port + 1)
    site.create()
    assert "\nprotected-mode no\n" in site.text("a") and not (site.secrets / "default.password").exists()
    assert "core-port" not in site.text("a")
    [options] = [line.partition("=")[2] for line in shlex.split(site.text("a", "proxy.env"), comments=True) if line.startswith("OPTIONS=")]
    site.run(port, "proxy", *options.split())
    with Connection(("127.0.0.1", port)) as client:
        for number in range(20):
            assert exchange(client, f"set k{number} 0 60 2", "hi", f"get k{number}") == ["STORED", f"VALUE k{number} 0 2", "hi", "END"]
        if rules == DEFAULTS["coronet_default_user_rules"]:
            assert "NOPERM" in exchange(client, "flush_all")[0]


@pytest.mark.parametrize("password", ["from-requirepass", pytest.param("", marks=pytest.mark.long)])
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
