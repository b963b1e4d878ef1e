"""Each health condition is caused and then mended, and every tool shows it."""

import contextlib
import datetime
import json
import os
import re
import socket
import subprocess

import pytest

from support import settings, tls
from support.cluster import admin, eventually
from support.configured import FileNode
from support.freezing import frozen
from support.metrics import Port
from support.ports import free_port
from support.replication import ScriptedPrimary, ask, follow
from support.waiting import wait_for

STEADY = {"cluster-node-timeout": 600_000}


def conditions(info):
    return {name.removeprefix("condition_"): value for name, value in info.items() if name.startswith("condition_")}


def reports(node, name, level, words=""):
    """Waits until the node has the condition at that level; 0 is not at all."""
    def holds():
        value = conditions(node.info("health")).get(name, "level=0")
        return value.startswith(f"level={level}") and words in value

    wait_for(holds, f"{name} does not reach level {level}", seconds=90)


def top(node):
    return subprocess.run([settings.CORONET, "top", f"127.0.0.1:{node.port}", "--once"], capture_output=True, text=True, timeout=60).stdout


@contextlib.contextmanager
def small_disk(path):
    path.mkdir()
    if subprocess.run(["mount", "-t", "tmpfs", "-o", "size=1m", "tmpfs", path], capture_output=True).returncode:
        pytest.skip("mounting a small disk needs root")
    try:
        yield path
    finally:
        subprocess.run(["umount", "--lazy", path], check=True)


def test_every_condition_has_a_test_and_is_in_the_manual():
    names = re.findall(r'case \w+ = "(\w+)"', (settings.ROOT / "Sources/Platform/Service/HealthCondition.swift").read_text())
    files = ["operations/test_health.py", "persistence/test_held_points.py", "replication/test_slow_replicas.py",
             "cluster/test_unserved_slots.py", "cluster/test_import_lease.py"]
    manual = (settings.ROOT / "docs/health.md").read_text()
    tests = "".join((settings.ROOT / "Tests/EndToEnd" / name).read_text() for name in files)
    assert len(names) > 20 and [name for name in names if f"`{name}`" not in manual] == []
    # test_cluster_warnings.py makes members differ.
    assert [name for name in names if name not in tests and not name.endswith("_differ")] == []


def test_all_tools_show_the_same_conditions(cluster):
    port = Port()
    ill, well = cluster.add({**STEADY, "metrics-port": port.number}), cluster.add(STEADY)
    cluster.form(primaries=2)
    admin("check", well.endpoint, "--strict")
    assert "Warning" not in top(well) and port.metrics()["health_level"] == 0
    ill.run("CONFIG", "SET", "min-replicas-to-write", 1, "masteruser", "nobody", "masterauth", "hidden")
    reports(ill, "too_few_replicas", 2, "NOREPLICAS")
    found = {name: value.split("message=")[1] for name, value in conditions(ill.info("health")).items()}
    assert found.keys() == {"too_few_replicas", "node_login_fails"}
    status, screen = admin("status", well.endpoint), top(well)
    for output in (admin("check", well.endpoint, status=1), status, screen):
        text = " ".join(output.split())
        assert f"Problem: {ill}: {found['too_few_replicas']}" in text and f"Warning: {ill}: {found['node_login_fails']}" in text
        assert "members differ in" in text and "coronet cluster config set" in text
    assert "Cluster degraded" in status and "refusing" in status and "refusing" in screen
    wait_for(lambda: port.metrics().get('health_condition{condition="too_few_replicas"}') == 2)
    assert port.metrics()['health_condition{condition="node_login_fails"}'] == 1
    assert {each["message"] for each in json.loads(port.get("/status.json").text)["findings"]} == set(found.values())
    ill.run("CONFIG", "SET", "min-replicas-to-write", 0, "masteruser", "", "masterauth", "")
    admin("check", well.endpoint, "--strict")


@pytest.mark.medium
def test_a_shard_that_dies_and_whose_replica_returns_empty(cluster):
    port = Port()
    lost, seed, _, replica = cluster.add(cores=1), cluster.add({"metrics-port": port.number}, cores=1), *cluster.start(2, cores=1)
    cluster.form(primaries=3)
    key = next(lost.keys())
    lost.run("SET", key, "kept")
    lost.run("SAVE")
    replica.kill()
    lost.kill()
    with cluster.detecting_failures():
        eventually(lambda: all("fail" in node.view()[dead.id].flags for node in cluster.live for dead in (lost, replica)), "not failed")
    for node in cluster.live:
        reports(node, "cluster_down", 2, "keeps only what that replica has")
    message = conditions(seed.info("health"))["cluster_down"].split("message=")[1]
    check, status, screen = admin("check", seed.endpoint, status=1), admin("status", seed.endpoint, status=1), top(seed)
    assert ", 0 of 16384 slots served" in status and ", 0 of 16384 slots served" in screen
    assert " ".join(screen.split()).count(f" and 1 more: {message}") == 1
    assert [each["message"] for each in json.loads(port.get("/status.json").text)["findings"]] == [message]
    for output in (check, status):
        assert f"Problem: the shard of {lost} (5461 slots) has no live node; start {lost}, then {replica};" in output
        assert output.count("the cluster as down") == output.count("Connection refused") == 1 and "share by weight" not in output

    for snapshot in replica.directory.glob("*.rdb"):
        snapshot.unlink()
    replica.start()
    never = "has not synced since it started or became a replica, so it may lack keys and does not take over by itself"
    reports(replica, "primary_link_down", 1, never)
    eventually(lambda: not seed.view()[replica.id].flags & {"fail", "fail?"}, "the replica is still failed")
    check = admin("check", seed.endpoint, status=1)
    assert f"FORCE to one: the shard then keeps only what that replica has (replica {replica} has 0 keys and has not synced)" in check
    assert never in check and never in " ".join(top(seed).split())
    assert replica.ask("CLUSTER", "FAILOVER") == "ERR Master is down or failed, please use CLUSTER FAILOVER FORCE"
    spare = cluster.add(cores=1)
    assert "keeps only what that replica has" in admin("replace", lost.endpoint, spare.endpoint, "--via", seed.endpoint, status=1)
    lost.start()
    eventually(lambda: lost.ask("GET", key) == b"kept", "following the advice did not bring the key back")


def test_a_stale_masterauth_is_a_warning_and_then_the_reason_of_a_problem(cluster):
    primary, replica = cluster.start(2, {**STEADY, "requirepass": "secret", "masterauth": "secret"}, cores=1)
    cluster.form(primaries=1)
    login = {"REDISCLI_AUTH": "secret"}
    replica.run("CONFIG", "SET", "masterauth", "stale")
    assert admin("check", primary.endpoint, environment=login).splitlines()[-1].startswith("OK")
    output = admin("check", primary.endpoint, "--strict", status=1, environment=login)
    assert re.search(r"Found \d warnings?, and --strict allows none.\n$", output)
    primary.run("CLIENT", "KILL", "TYPE", "replica")
    reports(replica, "primary_link_down", 1, "refuses its masteruser and masterauth with WRONGPASS")
    output = admin("check", primary.endpoint, status=1, environment=login)
    assert re.search(rf"Problem: {replica} is not in sync with its primary \(.*WRONGPASS", output) and "has not synced" not in output


def messages():
    """The lines of the program and of the alert rules that hold text for the operator."""
    lines = [line for path in (settings.ROOT / "Sources").rglob("*.swift") for line in path.read_text().splitlines() if '"' in line]
    alerts = (settings.ROOT / "tuning/monitoring/alerts.yml").read_text().splitlines()
    return [line for line in lines if not line.lstrip().startswith("//")] + alerts


def test_advice_to_force_a_failover_names_its_risk():
    advice = [line for line in messages() if re.search(r"FAILOVER (FORCE|TAKEOVER|\\\()|force a failover", line)]
    # Redis's error reply keeps its text, which programs may compare.
    advice = [line for line in advice if "Master is down or failed" not in line]
    assert len(advice) >= 5 and [line for line in advice if not re.search("forcedFailoverRisk|keeps only what", line)] == []


def test_suggested_commands_have_all_their_arguments():
    commands = {command for line in messages() for command in re.findall("`coronet cluster (?!local)([^`]+)`", line)}
    assert len(commands) >= 8
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        address = f"127.0.0.1:{closed.getsockname()[1]}"
        for command in {re.sub(r"\\\(.*?\)|NODE|NEW|DEAD", address, each).replace("COMMAND", "true{port}") for each in commands}:
            assert "Connection refused" in admin(*command.split(), status=1), command


def test_a_full_disk(start, tmp_path):
    with small_disk(tmp_path / "disk") as disk:
        node = start({"dir": disk, "save": "3600 1"})
        ask(node, "SET", "large", os.urandom(2 << 20))
        reports(node, "disk_low", 1, "MB; free some space")
        ask(node, "BGSAVE")
        reports(node, "save_failed", 2, "MISCONF")
        ask(node, "CONFIG", "SET", "stop-writes-on-bgsave-error", "no")
        reports(node, "save_failed", 1)
        ask(node, "DEL", "large")
        ask(node, "BGSAVE")
        reports(node, "save_failed", 0)
        reports(node, "disk_low", 0)


def test_an_aof_that_cannot_grow(start, tmp_path):
    with small_disk(tmp_path / "disk") as disk:
        node = start({"dir": disk, "appendonly": "yes"})
        (disk / "other").write_bytes(bytes(800 << 10))
        with node.connect() as writer:
            writer.send(b"*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$400000\r\n" + bytes(400_000) + b"\r\n")
            reports(node, "aof_failed", 2, "MISCONF")
            reports(node, "aof_failed", 2, "resume by themselves")
            (disk / "other").unlink()
            reports(node, "aof_failed", 0)


def test_a_directory_that_has_gone(start, tmp_path):
    (tmp_path / "data").mkdir()
    node = start({"dir": tmp_path / "data", "save": "3600 1"})
    (tmp_path / "data").rename(tmp_path / "moved")
    reports(node, "directory_unusable", 1)
    (tmp_path / "moved").rename(tmp_path / "data")
    reports(node, "directory_unusable", 0)


@pytest.mark.quick("noeviction")
@pytest.mark.parametrize("policy", ["noeviction", "volatile-lru"])
def test_memory_that_writes_have_filled(start, policy):
    node = start({"maxmemory": "4mb", "maxmemory-policy": policy}, cores=2)
    with node.connect() as connection:
        assert any(connection.ask("SET", number, "x" * 5000) != b"OK" for number in range(2000))
        reports(node, "memory_full", 2, "OOM")
        connection.ask("CONFIG", "SET", "maxmemory", "4400kb")
        reports(node, "memory_full", 1)
        connection.ask("CONFIG", "SET", "maxmemory-policy", "allkeys-lru")
        reports(node, "memory_full", 0)
        connection.ask("CONFIG", "SET", "maxmemory", 1 << 50)
        reports(node, "memory_overcommitted", 1)


def test_a_core_that_is_out_of_address_space(start):
    node = start({"shard-reserve": "16mb", "huge-pages": "no"}, cores=2)
    with node.connect() as connection:
        for number in range(650):
            assert connection.ask("SET", f"{{tag}}{number}", "x" * 20_000) == b"OK"
        reports(node, "core_full", 1)
        assert connection.command("SET", "{tag}", "x" * 5_000_000).startswith(b"-OOM")
        reports(node, "core_full", 2, "OOM")
        connection.ask("FLUSHALL")
        reports(node, "core_full", 0)


def test_a_limit_that_was_raised_beyond_the_address_space(start):
    node = start({"maxmemory": "10gb"}, cores=2)
    reports(node, "maxmemory_unreachable", 0)
    ask(node, "CONFIG", "SET", "maxmemory", "100gb")
    reports(node, "maxmemory_unreachable", 1)
    reports(start({"maxmemory": "100gb"}, cores=2), "maxmemory_unreachable", 0)


def test_a_key_group_that_writes_have_filled(start):
    node = start({"key-group": "jobs job: max 1mb"}, cores=2)
    with node.connect() as connection:
        assert any(connection.ask("SET", f"job:{number}", "x" * 5000) != b"OK" for number in range(2000))
        reports(node, "key_group_full", 2, "jobs")
        connection.ask("CONFIG", "SET", "key-group", "jobs job: max 1100kb")
        reports(node, "key_group_full", 1)
        connection.ask("CONFIG", "SET", "maxmemory-policy", "allkeys-lru")
        reports(node, "key_group_full", 0)


def test_too_many_clients(start):
    node = start({"maxclients": 10})
    with contextlib.ExitStack() as stack:
        for count in range(1, 11):
            connection = stack.enter_context(node.connect())
            level = {9: b"clients_full:level=1", 10: b"clients_full:level=2"}.get(count, b"health_level:0")
            wait_for(lambda connection=connection, level=level: level in connection.ask("INFO", "health"))
    wait_for(lambda: b"health_level:0" in ask(node, "INFO", "health"))


def test_replicas(start):
    primary = start()
    replica = follow(start(), primary)
    assert conditions(primary.info("health")) == conditions(replica.info("health")) == {}
    with frozen(replica):
        ask(primary, "SET", "key", 1)
        reports(primary, "replica_lagging", 1, f":{replica.port}")
    reports(primary, "replica_lagging", 0)
    ask(primary, "CONFIG", "SET", "sync-replicas", 2)
    reports(primary, "too_few_replicas", 2, "REPLTIMEOUT")
    ask(replica, "ACL", "SETUSER", "copier", "on", ">secret", "+ping")
    ask(replica, "CONFIG", "SET", "masteruser", "copier", "masterauth", "secret")
    reports(replica, "node_login_fails", 1, "may not run PSYNC")
    ask(replica, "ACL", "SETUSER", "copier", "+psync", "+replconf")
    reports(replica, "node_login_fails", 0)
    ask(replica, "CONFIG", "SET", "masterauth", "stale")
    reports(replica, "node_login_fails", 1, "match none of its own users")
    ask(replica, "REPLICAOF", "127.0.0.1", free_port())
    reports(replica, "primary_link_down", 1)


def test_a_node_that_loads_and_a_cluster_without_slots(start, cluster):
    reports(cluster.add(STEADY), "cluster_down", 2)
    replica = start()
    with ScriptedPrimary(replica) as primary:
        primary.full_sync(b"REDIS0010\xfe\x00\x00\x03new\x01v", length=1000)
        reports(replica, "data_not_loaded", 2)


def test_certificates(start, tmp_path):
    def issue(first_day, last_day):
        """A certificate that is valid between those days from today."""
        dates = [f"{datetime.datetime.now(datetime.UTC) + datetime.timedelta(days):%Y%m%d%H%M%SZ}" for days in (first_day, last_day)]
        (tmp_path / "index").write_text("")
        (tmp_path / "ca.cnf").write_text(
            f"[ca]\ndefault_ca=own\n[own]\ndatabase={tmp_path}/index\nnew_certs_dir={tmp_path}\nrand_serial=yes\nserial={tmp_path}/serial\n"
            "default_md=sha256\npolicy=any\n[any]\ncommonName=supplied\n")
        tls.openssl("ca", "-batch", "-config", tmp_path / "ca.cnf", "-cert", authority.cert, "-keyfile", authority.key, "-notext",
                    "-in", identity.cert.with_suffix(".csr"), "-out", identity.cert, "-startdate", dates[0], "-enddate", dates[1])

    authority = tls.Authority("health")
    identity = authority.issue("node")
    node = start({"tls-port": free_port(), **identity.directives})
    for days, level, words in [((-355, 10.5), 1, "in 10 days"), ((-1, 1), 0, ""), ((-9, -1), 2, "has expired"), ((-300, 65), 0, "")]:
        issue(*days)
        assert ask(node, "CONFIG", "SET", "tls-cert-file", str(identity.cert)) == b"OK"
        reports(node, "certificate_expiring", level, words)
    identity.key.write_text("half a key")
    reports(node, "restart_would_fail", 1, "certificate, key or CA")


def test_settings_and_users_that_differ_from_their_files():
    with FileNode("maxmemory 1gb\ninclude more.conf\n", {"more.conf": "timeout 500\n"}) as node:
        node.run("CONFIG", "SET", "maxmemory", "2gb")
        reports(node, "unsaved_settings", 1, "change maxmemory;")
        node.run("ACL", "SETUSER", "shop", "on", ">secret", "~a*", "+@read", "-get")
        reports(node, "unsaved_users", 1)
        node.run("CONFIG", "REWRITE")
        assert conditions(node.info("health")).keys() == {"cluster_down"}
        (node.directory / "more.conf").write_text("timeout 600\n")
        reports(node, "unsaved_settings", 1, "change timeout;")
        (node.directory / "more.conf").write_text("masterauth two secrets\n")
        reports(node, "restart_would_fail", 1)
        assert "secrets" not in str(node.info("health"))


@pytest.mark.quick("maxmemory-*")
@pytest.mark.parametrize("name, included, changed", [
    ("maxmemory", "1000000000", "0"), ("save", "900 1", "60 5"), ("save", "900 1", ""), ("stampede-prefix", "a:", "b:"),
    ("masterauth", "old", "new"),
])
def test_rewrite_leaves_included_settings_to_their_file(name, included, changed):
    def restarted():
        node.run("CONFIG", "REWRITE")
        text = node.file.read_text()
        node.run("CONFIG", "REWRITE")
        assert node.file.read_text() == text
        node.kill()
        node.start()
        return [node.run("CONFIG", "GET", each)[1].decode() for each in (name, "timeout", "hz")]

    more = f"{name} {included}\nuser shop on nopass +get\ntimeout %d\n"
    with FileNode("timeout 100\ninclude more.conf\n", {"more.conf": more % 200}) as node:
        node.run("CONFIG", "SET", "hz", 20)
        (node.directory / "more.conf").write_text(more % 300)
        assert restarted() == [included, "300", "20"]
        node.run("CONFIG", "SET", name, changed)
        assert restarted() == restarted() == [changed, "300", "20"]
        node.run("ACL", "DELUSER", "shop")
        assert "edit that file" in node.ask("CONFIG", "REWRITE")


@pytest.mark.parametrize("issue, directives, words", [
    (lambda: tls.authority().issue("both", usage="serverAuth,clientAuth"), {}, ""),
    (lambda: tls.authority().issue("server", usage="serverAuth"), {}, "as a client's"),
    (lambda: tls.authority().issue("server", usage="serverAuth"), {"tls-auth-clients": "no"}, ""),
    (lambda: tls.authority().issue("server", usage="serverAuth"), {"tls-replication": "no"}, ""),
    (lambda: tls.authority().issue("client", usage="clientAuth"), {}, "as a server's"),
    (tls.stranger, {}, "issuer"),
])
def test_a_certificate_that_other_nodes_will_refuse(start, issue, directives, words):
    node = start({**tls.identity().directives, "tls-port": free_port(), "tls-replication": "yes", **directives})
    new = issue()
    assert ask(node, "CONFIG", "SET", "tls-cert-file", str(new.cert), "tls-key-file", str(new.key)) == b"OK"
    reports(node, "certificate_refused", 1 if words else 0, words)


def test_a_snapshot_that_the_replica_cannot_load(start):
    replica = start(cores=2)
    with ScriptedPrimary(replica) as primary:
        primary.full_sync(rdb=b"REDIS0010\xee" + bytes(9))
        reports(replica, "sync_failed", 1, "cannot be loaded")
        primary.full_sync()
        reports(replica, "sync_failed", 0)
