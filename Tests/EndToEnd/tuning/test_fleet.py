"""The playbooks on six hosts with systemd, while a client writes. The tests share one cluster, and each leaves it healthy."""

import json
import re
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
import redis
from redis.backoff import ConstantBackoff
from redis.retry import Retry

from support.fleet import PLAYBOOKS, SMALL_NODE, Fleet, run
from support.waiting import wait_for

pytestmark = pytest.mark.long
WRITES_MAX = 500_000
PORT = 7379
# test_production_guide.py has a cluster with the role's own paths and ports.
OVERRIDES = {"dir": "/srv/cache", "cluster-config-file": "state/members.conf", "dbfilename": "cache.rdb", "tls-port": PORT,
             "cluster-port": 7380, "metrics-port": 0, "unixsocket": "/run/coronet/node.sock"}


class Site:
    """An operator's inventory and secrets, and the hosts."""

    def __init__(self, fleet):
        self.fleet, self.secrets, self.runs = fleet, fleet.work / "secrets", 0
        self.zones = dict(zip(fleet.add_hosts(6), "aabbcc", strict=True))
        self.settings, self.host_variables = SMALL_NODE | OVERRIDES, {}
        self.variables = {"coronet_maxmemory": "256mb", "coronet_allow_link_reset": True, "coronet_timeout_seconds": 300}

    def play(self, *options, fails=False):
        """Returns the output, which must hold no secret, and the number of changed tasks."""
        hosts = {f"cache{host.split('.')[3]}": {"ansible_host": host, "coronet_zone": zone} | self.host_variables.get(host, {})
                 for host, zone in self.zones.items()}
        inventory = {"coronet": {"hosts": hosts, "vars": self.variables | {"coronet_settings": self.settings}}}
        (self.fleet.work / "inventory.json").write_text(json.dumps(inventory))
        self.runs += 1
        log = self.fleet.folder / f"run-{self.runs}.log"
        with log.open("w") as file:
            status = subprocess.run(["ansible-playbook", "-i", "inventory.json", PLAYBOOKS / "cluster.yml", "-vvv", "--diff", *options],
                                    cwd=self.fleet.work, env=self.fleet.environment, stdin=subprocess.DEVNULL, stdout=file, stderr=file,
                                    timeout=1500).returncode
        output = log.read_text()
        assert (status != 0) == fails, f"see {log}: {output[-3000:]}"
        assert not [secret for secret in self.secret_lines() if secret in output], f"{log} holds a secret"
        return output, sum(map(int, re.findall(r" changed=(\d+) +unreachable=", output)))

    def secret_lines(self):
        files = [*self.secrets.glob("*.password"), *self.secrets.glob("*.key")]
        return [line for file in files for line in file.read_text().splitlines() if len(line) > 20 and "-----" not in line]

    def login(self, user):
        password = (self.secrets / f"{user}.password").read_text().split()[0]
        return {"port": PORT, "username": user, "password": password, "ssl": True, "ssl_ca_certs": self.secrets / "ca.crt",
                "socket_timeout": 60}

    def ask(self, host, *command, user="admin"):
        with redis.Redis(host, decode_responses=True, protocol=2, **self.login(user)) as client:
            return client.execute_command(*command)

    def ask_all(self, *command):
        return {host: self.ask(host, *command) for host in self.zones}

    def setting(self, name):
        return {value[1] for value in self.ask_all("CONFIG", "GET", name).values()}

    def processes(self):
        return {host: info["run_id"] for host, info in self.ask_all("INFO").items()}

    def restarted_since(self, before):
        return {host for host, process in self.processes().items() if process != before.get(host, process)}

    def replicas(self):
        return [host for host, info in self.ask_all("INFO").items() if info["role"] == "slave"]

    def files(self):
        """Of the hosts and the control machine, with the times of their last changes."""
        script = "find /etc /model /usr /var/lib -path /var/lib/coronet -prune -o -type f -printf '%p %C@\\n'"
        found = {(host, line) for host in self.zones for line in self.fleet.on(host, script).splitlines()}
        return found | {(path, path.stat().st_ctime_ns) for path in self.secrets.glob("*")}


class Writer:
    """redis-py's cluster client. Every write must succeed, and every key must stay."""

    def __init__(self, site):
        self.client = redis.RedisCluster(next(iter(site.zones)), retry=Retry(ConstantBackoff(0.1), 20), **site.login("app"))
        self.count, self._stop, self._pool = 0, threading.Event(), ThreadPoolExecutor(1)

    def __enter__(self):
        self._writing = self._pool.submit(self._write)
        return self

    def __exit__(self, *_):
        self._stop.set()
        self._pool.shutdown()
        self.client.close()

    def _write(self):
        while self.count < WRITES_MAX and not self._stop.wait(0.02):
            assert self.client.set(f"key:{self.count}", self.count)
            self.count += 1

    def check(self):
        goal = self.count + 20
        wait_for(lambda: self.count >= goal or self._writing.done(), "the client's writes hang", seconds=120)
        if self._writing.done():
            self._writing.result()
            pytest.fail("the client has stopped writing")
        values = self.client.mget_nonatomic([f"key:{number}" for number in range(goal)])
        assert [number for number, value in enumerate(values) if value != b"%d" % number] == []


@pytest.fixture(scope="module")
def created(tmp_path_factory):
    with Fleet(tmp_path_factory.mktemp("fleet")) as fleet:
        site = Site(fleet)
        before = site.files()
        assert "would be created" in site.play("--check")[0]
        assert site.files() == before and not site.secrets.exists()
        site.play()
        with Writer(site) as writer:
            yield site, writer


@pytest.fixture
def site(created):
    site, writer = created
    yield site
    writer.check()


def test_one_command_makes_a_tuned_cluster_with_tls_and_users(site):
    assert len(site.replicas()) == 3
    assert (site.setting("save"), site.setting("port"), site.setting("tls-cluster")) == ({"3600 1"}, {"0"}, {"yes"})
    for host, zone in site.zones.items():
        assert site.ask(host, "CONFIG", "GET", "availability-zone")[1] == zone
        assert "cpus " + site.ask(host, "CONFIG", "GET", "cpus")[1] == site.fleet.on(host, "coronet-cpu-layout --line")
        site.fleet.on(host, "coronet-tune check --persist --allow-link-reset")
        assert json.loads(site.fleet.on(host, "cat /model/usr/sbin/ethtool.json"))["rings"]["now"]["RX"] == "1024"
        assert "undone in" not in site.fleet.on(host, "coronet-tune status")
        irqbalance = site.fleet.on(host, "systemctl show -p ActiveState -p UnitFileState --value irqbalance")
        assert irqbalance.split() == ["inactive", "disabled"]
        assert site.fleet.on(host, "systemctl show -p TimeoutStopUSec --value coronet") == "15min"
        site.fleet.on(host, "test -s /srv/cache/state/members.conf && test -S /run/coronet/node.sock")
        assert site.fleet.on(host, "find /etc/coronet -perm /o=r") == ""
        journal = site.fleet.on(host, "journalctl --no-pager")
        assert "coronet" in journal and not [secret for secret in site.secret_lines() if secret in journal]
    with pytest.raises(redis.AuthenticationError), redis.Redis(host, **site.login("app") | {"username": None, "password": None}) as client:
        client.ping()
    assert not [path for path in [site.secrets, *site.secrets.iterdir()] if path.stat().st_mode & 0o077]


def test_a_second_run_changes_nothing(site):
    before = site.files(), site.processes()
    assert site.play()[1] == 0
    assert site.play("--check")[1] == 0
    assert (site.files(), site.processes()) == before


def test_a_new_setting_and_a_new_build_cost_each_node_one_restart(site):
    def starts():
        return [site.fleet.on(host, "journalctl -u coronet").count("Started coronet.service") for host in site.zones]

    site.settings["slowlog-max-len"] = 77
    build = site.fleet.build_next_package()
    files, processes, before = site.files(), site.processes(), starts()
    output, changed = site.play("--check")
    assert changed and "+slowlog-max-len 77" in output
    assert (site.files(), site.processes()) == (files, processes)
    site.play()
    assert starts() == [count + 1 for count in before]
    assert site.setting("slowlog-max-len") == {"77"}
    assert {site.fleet.on(host, "cat /usr/share/coronet/build") for host in site.zones} == {build}


def test_an_upgrade_stops_at_a_failure_and_the_next_run_continues(site):
    site.fleet.build_next_package("99.0-1")
    before, replicas = site.processes(), site.replicas()
    broken = next(host for host in site.zones if host not in replicas)
    site.fleet.on(broken, "echo 'DPkg::Pre-Invoke { \"false\"; };' >/etc/apt/apt.conf.d/fail")
    assert "no further node is restarted" in site.play(fails=True)[0]
    done = site.restarted_since(before)
    assert set(replicas) <= done and broken not in done
    site.fleet.on(broken, "rm /etc/apt/apt.conf.d/fail")
    before = site.processes()
    site.play()
    assert site.restarted_since(before) == set(site.zones) - done
    assert {site.fleet.on(host, "dpkg-query -W coronet").split()[1] for host in site.zones} == {"99.0-1"}


def test_an_invalid_setting_restarts_no_node(site, monkeypatch):
    monkeypatch.setitem(site.settings, "maxmemory-policy", "no-such-policy")
    before = site.processes()
    assert "no further node is restarted" in site.play(fails=True)[0]
    assert site.processes() == before
    assert not [host for host in site.zones if "no-such-policy" in site.fleet.on(host, "cat /etc/coronet/coronet.conf")]


def test_an_unhealthy_cluster_is_left_alone_and_a_stopped_node_is_started(site, monkeypatch):
    replica, before = site.replicas()[0], site.processes()
    with monkeypatch.context() as patch:
        patch.setitem(site.settings, "slowlog-max-len", 78)
        site.fleet.on(replica, "systemctl kill --signal STOP coronet")
        files = site.files()
        output, _ = site.play(fails=True)
        assert site.files() == files
    # By now the watchdog may have restarted it.
    site.fleet.on(replica, "systemctl kill --signal CONT coronet; systemctl stop coronet")
    assert f"fails at {replica}:{PORT}" in output
    site.play()
    assert site.restarted_since(before) == {replica}


def test_users_certificates_and_tuning_change_without_a_restart(site):
    host, before = next(iter(site.zones)), site.processes()
    site.variables["coronet_users"] = {"app": "~* &* +@all -@dangerous +info", "reports": "~* +@read +@connection"}
    (site.secrets / f"{host}.crt").unlink()
    site.fleet.on(host, "echo 60 >/model/proc/sys/vm/swappiness")
    assert "Removes the user proxy (connections: 0)" in site.play()[0]
    assert site.processes() == before
    assert all(site.ask(host, "PING", user="reports") for host in site.zones)
    assert served_certificate(site, host) == (site.secrets / f"{host}.crt").read_text().strip()
    assert site.fleet.on(host, "cat /model/proc/sys/vm/swappiness") == "1"


def test_a_user_with_connections_is_removed_only_with_consent(site, monkeypatch):
    users = {"app": "~* &* +@all -@dangerous +info"}
    monkeypatch.setitem(site.variables, "coronet_users", users | {"reports": "~* +@read +@connection"})
    site.play()
    site.variables["coronet_users"] = users
    with redis.Redis(site.replicas()[0], **site.login("reports")) as client:
        client.ping()
        with monkeypatch.context() as patch:
            patch.delitem(site.settings, "dbfilename")
            output, _ = site.play("--check", fails=True)
        assert "Removes the user reports (connections: 1)" in output and "Removes the setting dbfilename" in output
        assert "-e coronet_remove_users=reports" in site.play(fails=True)[0]
        assert all("reports" in names for names in site.ask_all("ACL", "USERS").values())
        site.play("-e", "coronet_remove_users=reports")
    assert not any("reports" in names for names in site.ask_all("ACL", "USERS").values())


def test_settings_that_would_cut_members_off_change_nothing(site, monkeypatch):
    before = site.files(), site.processes()
    monkeypatch.setattr(site, "settings", dict(SMALL_NODE))
    output, _ = site.play(fails=True)
    assert "identity is in /srv/cache/state/members.conf" in output and f"tls-port cannot change from {PORT} to 6379" in output
    assert (site.files(), site.processes()) == before


def test_a_node_that_becomes_a_primary_during_its_turn_is_not_restarted(site):
    before, replicas = site.processes(), site.replicas()
    # A replica's turn pauses after the installation, until the test removes the file.
    hook = 'DPkg::Post-Invoke { "touch /run/installed; while [ -e /run/installed ]; do sleep 0.2; done"; };'
    for host in replicas:
        site.fleet.on(host, f"echo '{hook}' >/etc/apt/apt.conf.d/pause")
    site.fleet.build_next_package()
    with ThreadPoolExecutor(1) as pool:
        playing = pool.submit(site.play, fails=True)
        try:
            [host] = wait_for(lambda: [host for host in replicas if site.fleet.on(host, "find /run -maxdepth 1 -name installed")],
                              "no turn begins", seconds=600, every=2)
            site.ask(host, "CLUSTER", "FAILOVER")
            wait_for(lambda: host not in site.replicas(), "the replica does not take over", seconds=60, every=0.5)
        finally:
            for host in replicas:
                site.fleet.on(host, "rm -f /etc/apt/apt.conf.d/pause /run/installed")
        assert "has begun to serve the cluster" in playing.result()[0]
    assert site.processes() == before
    site.play()
    assert site.restarted_since(before) == set(site.zones)


def test_passwords_change_in_the_three_steps_of_the_reference(site):
    old = {user: site.login(user)["password"] for user in ("admin", "replication")}
    (site.secrets / "replication.password").write_text(old["replication"][::-1] + "\n")
    assert "replication would break" in site.play(fails=True)[0]
    for lines in ("{old}\n{new}\n", "{new}\n{old}\n", "{new}\n"):
        for user, password in old.items():
            (site.secrets / f"{user}.password").write_text(lines.format(old=password, new=password[::-1]))
        site.play()
    assert site.setting("masterauth") == {old["replication"][::-1]}
    for host in site.zones:
        with pytest.raises(redis.AuthenticationError):
            site.ask(host, "AUTH", "admin", old["admin"])


def served_certificate(site, host):
    output = run("openssl", "s_client", "-connect", f"{host}:{PORT}", "-CAfile", site.secrets / "ca.crt")
    return re.search("-----BEGIN CERTIFICATE-----.*?-----END CERTIFICATE-----", output, re.DOTALL)[0]


def test_a_part_of_the_inventory_and_other_secrets_are_refused(site):
    before = site.files()
    assert "does not take --limit" in site.play("--limit", "cache1", fails=True)[0]
    assert "This host has a CA" in site.play("-e", "coronet_secrets=elsewhere", fails=True)[0]
    assert site.files() == before and not (site.fleet.work / "elsewhere").exists()


def test_a_host_that_leaves_the_inventory_stays_in_the_cluster(site, monkeypatch):
    replica, before = site.replicas()[0], site.processes()
    with monkeypatch.context() as patch:
        patch.setattr(site, "zones", {host: zone for host, zone in site.zones.items() if host != replica})
        assert f"{replica}:{PORT}: not in the inventory, and left in the cluster" in site.play()[0]
    assert site.processes() == before
    assert all(replica in nodes for nodes in site.ask_all("CLUSTER", "NODES").values())


def test_systemctl_reload_loads_a_certificate_in_the_same_process(site):
    host = site.replicas()[0]
    before, old = site.processes(), served_certificate(site, host)
    new = run("openssl", "req", "-x509", "-key", f"{host}.key", "-subj", "/CN=renewed", "-CA", "ca.crt", "-CAkey", "ca.key", "-days", "365",
              "-addext", "basicConstraints=CA:FALSE", "-addext", f"subjectAltName=IP:{host}", cwd=site.secrets).strip()
    assert new != old
    for certificate in (new, old):
        site.fleet.on(host, f"echo '{certificate}' >/etc/coronet/node.crt; systemctl reload coronet")
        wait_for(lambda wanted=certificate: served_certificate(site, host) == wanted, "the node serves its earlier certificate")
    assert site.processes() == before


def test_new_hosts_join_as_shards(site):
    before = site.processes()
    new = site.fleet.add_hosts(4)
    site.zones |= zip(new, "abbc", strict=True)
    untuned, edited = new[:2]
    run("scp", site.fleet.work / "coronet.deb", f"{edited}:/tmp/", env=site.fleet.environment)
    site.fleet.on(edited, "dpkg -i /tmp/coronet.deb; echo maxclients 99 >>/etc/coronet/coronet.conf")
    assert "has been edited, and not by this playbook" in site.play(fails=True)[0]
    site.host_variables = {untuned: {"coronet_tune": False}, edited: {"coronet_overwrite_config": True}}
    site.play()
    assert site.restarted_since(before) == set()
    assert len(site.replicas()) == 5
    assert all(site.ask_all("DBSIZE").values())
    assert site.fleet.on(untuned, "coronet-tune status") == "nothing is applied"
