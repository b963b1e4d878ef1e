"""The metrics port of nodes and proxies: /metrics, /healthz and /readyz."""

import contextlib
import http.client
import json
import re
import signal
import socket
import subprocess

import pytest
from support import settings
from support.key_groups import SIZED, give_a_curve
from support.metrics import Port
from support.ports import free_port
from support.proxy import Proxy
from support.server import Server
from support.freezing import freeze
from support.tls import identity
from support.waiting import wait_for


def check_with_promtool(port):
    done = subprocess.run(["promtool", "check", "metrics"], input=port.get("/metrics").text, capture_output=True, text=True, timeout=120)
    assert (done.returncode, done.stdout + done.stderr) == (0, "")


@pytest.mark.parametrize("cores, backend", [(1, "auto"), (2, "auto"), (2, "epoll")])
def test_metrics_agree_with_info(start, cores, backend):
    port = Port()
    node = start({"metrics-port": port.number, "maxmemory": "64mb", "io-backend": backend}, cores=cores)
    with node.connect() as connection:
        connection.pipeline([("SET", f"key:{n}", n) for n in range(30)] + [("GET", f"key:{n}") for n in range(40)])
        connection.pipeline([("SET", "brief", 1, "PX", 1), ("INCRBY", "key:1", "x"), ("DEBUG", "SLEEP", "0.003")])
    found = port.expect(keyspace_hits_total=30, keyspace_misses_total=10, expired_keys_total=1, keys=30, memory_max_bytes=64 << 20)
    assert found['db_keys{db="0"}'] == 30 and found['errors_total{code="ERR"}'] == 1
    assert found['command_calls_total{command="get"}'] == found['command_duration_seconds_count{command="get"}'] == 40
    assert found['command_duration_seconds_bucket{command="debug",le="0.001"}'] == 0
    assert found['command_duration_seconds_bucket{command="debug",le="+Inf"}'] == 1
    assert found['command_duration_seconds_sum{command="debug"}'] > 0.002
    info = node.info()
    assert sum(found[f'core_keys{{core="{core}"}}'] for core in range(cores)) == int(info["keys"])
    assert sum(found[f'core_hops_total{{core="{core}"}}'] for core in range(cores)) == int(info["hops"])
    port.expect_ready()
    assert port.get("/healthz").text == "ok\n"
    check_with_promtool(port)
    assert node.stop() == 0


def test_it_is_off_by_default_and_a_port_in_use_stops_the_start(node1):
    with node1.connect() as connection:
        assert connection.ask("CONFIG", "GET", "metrics-port") == [b"metrics-port", b"0"]
    node = Server(directives={"metrics-port": node1.port}).start(wait=False)
    assert node.process.wait(60) == 1
    assert re.search(rf"metrics-port: cannot listen on .*:{node1.port}: Address already in use", node.whole_log())


def test_it_follows_bind_and_needs_no_password(start):
    port = Port()
    start({"metrics-port": port.number, "bind": ["127.0.0.1", "127.0.0.2"], "requirepass": "secret"})
    assert port.metrics()["primary"] == Port(port.number, "127.0.0.2").metrics()["primary"] == 1
    with socket.create_server(("127.0.0.3", port.number)):
        pass  # it would be in use had the node bound every address


def test_it_is_read_only_and_survives_bad_requests(start):
    port = Port()
    node = start({"metrics-port": port.number})
    assert [port.request("/metrics", method, body="x").status for method in ("POST", "PUT", "DELETE")] == [405] * 3
    assert port.request("/../etc/passwd").status == 404
    assert port.request("/healthz", "HEAD")[::2] == (200, "")
    for junk in (b"*1\r\n$8\r\nFLUSHALL\r\n\r\n", b"\xff" * 100_000, b"GET / HTTP/1.1\r\nHost: a\r\nContent-Length: 1\r\n\r\nx",
                 b"GET /status.json HTTP/1.0\r\nHost: \xff\r\nAuthorization: Basic !\r\n\r\n"):
        with socket.create_connection((port.host, port.number), timeout=60) as peer, contextlib.suppress(ConnectionError):
            peer.sendall(junk)
            peer.recv(100)
    with socket.create_connection((port.host, port.number)) as stalled:
        stalled.sendall(b"GET /met")
        with contextlib.closing(http.client.HTTPConnection(port.host, port.number, timeout=60)) as connection:
            for _ in range(2):
                connection.request("GET", "/healthz")
                response = connection.getresponse()
                assert response.read() == b"ok\n" and not response.will_close
        assert node.stop() == 0


def test_a_failed_save_shows(start):
    port = Port()
    node = start({"metrics-port": port.number})
    port.expect(rdb_last_save_ok=1)
    (node.directory / "dump.rdb").mkdir()
    with node.connect() as connection:
        connection.ask("BGSAVE")
    port.expect(rdb_last_save_ok=0)


@pytest.mark.long
def test_a_blocked_core_fails_scrapes_but_not_the_liveness_check(start):
    port = Port()
    node = start({"metrics-port": port.number})
    with node.connect() as connection:
        connection.send(b"DEBUG SLEEP 100\r\n")
        port.expect_not_ready("a core does not answer")
        assert port.request("/metrics").status == 503
        if settings.TIMED:
            assert port.request("/healthz").status == 200
            wait_for(lambda: port.request("/healthz")[::2] == (503, "core 0 has been stuck for more than 10 s\n"))
    node.kill()
    node.process = None


def test_cluster_state_migrations_and_failovers(cluster):
    ports = [Port() for _ in range(4)]
    first, second, _, replica = [cluster.add({"metrics-port": port.number}) for port in ports]
    ports[0].expect_not_ready("cluster down")
    ports[0].expect(cluster_up=0, cluster_slots_uncovered=16384)
    cluster.form(primaries=3)
    found = ports[0].expect(cluster_up=1, cluster_nodes=4, cluster_slots_owned=5461, cluster_slots_uncovered=0, replicas=1)
    assert f'replica_lag_seconds{{replica="{replica.endpoint}"}}' in found
    ports[3].expect(primary=0, primary_link_up=1, failovers_total=0)
    ports[3].expect_ready()
    check_with_promtool(ports[0])

    def announced():
        return {node["metricsPort"] for node in json.loads(ports[0].get("/topology.json").text)["nodes"]}

    wait_for(lambda: announced() == {port.number for port in ports})
    for origin, allowed in [(ports[1].url, ports[1].url), ("http://127.0.0.1:1", None), ("http://site.example", None), ("null", None)]:
        assert ports[0].get("/status.json", {"Origin": origin}).headers["Access-Control-Allow-Origin"] == allowed

    first.run("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", 0, 60, "NODE", second.id)
    ports[0].expect(migrations_completed_total=1, migrations_running=0, migrations_failed_total=0, cluster_slots_owned=5400)
    cluster.settle()
    first.kill()
    with cluster.detecting_failures():
        ports[3].expect(primary=1, failovers_total=1, cluster_slots_owned=5400)
        ports[1].expect(cluster_nodes_failing=1, cluster_slots_uncovered=0)
        replica.kill()
        ports[1].expect(cluster_slots_uncovered=5400)


def test_every_listed_metric_is_exported(cluster, start):
    """A misspelt or renamed INFO field would otherwise drop its metric in silence."""
    ports = [Port() for _ in range(5)]
    give_a_curve(start({"metrics-port": ports[4].number, **SIZED}))
    check_with_promtool(ports[4])
    # More memory than any machine has is a health condition.
    start({"metrics-port": ports[3].number, "region": "east", "region-peer": ["west", *start().address], "maxmemory": 1 << 50})
    wait_for(lambda: 'region_link_up{region="west"}' in ports[3].metrics())
    shared = {"appendonly": "yes", "slow-turn-usecs": 1000, **identity().directives}
    primary, _ = [cluster.add({"metrics-port": port.number, "tls-port": free_port(), **shared}) for port in ports[:2]]
    cluster.form(primaries=1)
    source = (settings.ROOT / "Sources/Tools/Monitoring/Metrics/MetricList.swift").read_text()
    listed = set(re.findall(r'\.(?:counter|gauge|flag|text)\(\s*"(\w+)"', source))
    assert len(listed) > 80
    with Proxy("--cluster", primary.endpoint, "--metrics-port", ports[2].number) as proxy:
        assert proxy.ask("SET", "key", "text") == b"OK"
        assert proxy.ask("INCR", "key").startswith("ERR")
        assert ports[2].expect(proxy_primaries=1, proxy_slots_uncovered=0)["proxy_connections_total"] >= 2
        ports[2].expect_ready()
        assert ports[2].get("/healthz").text == "ok\n"
        check_with_promtool(ports[2])
        assert listed - {series.partition("{")[0] for port in ports for series in port.metrics()} == set()


def test_a_replica_without_its_primary_is_alive_but_not_ready(start):
    port, primary = Port(), start()
    start({"metrics-port": port.number, "replicaof": list(primary.address)})
    port.expect_ready()
    primary.stop()
    port.expect_not_ready("primary link down")
    assert port.get("/healthz").text == "ok\n"


@pytest.mark.parametrize("leaving", [128, 1])
def test_a_full_port_accepts_again_when_connections_end(start, leaving):
    port = Port()
    node = start({"metrics-port": port.number})
    with contextlib.ExitStack() as stack:
        visitors = []
        for number in range(128):
            visitor = http.client.HTTPConnection("127.0.0.1", port.number, timeout=60, source_address=(f"127.0.0.{2 + number // 30}", 0))
            visitors.append(stack.enter_context(contextlib.closing(visitor)))
            visitor.request("GET", "/healthz")
            visitor.getresponse().read()
        # The node sees them all gone at once.
        freeze(node)
        for visitor in visitors[:leaving]:
            visitor.close()
        node.process.send_signal(signal.SIGCONT)
        assert port.request("/healthz").text == "ok\n"
