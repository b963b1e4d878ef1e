"""PHP and Node.js applications on a node of eight cores, on a cluster and through the proxy, with a failover in the middle."""

import contextlib
import os
import shutil
import subprocess
from pathlib import Path

import pytest

from support.cluster import admin, eventually
from support.proxy import Proxy

FOLDER = Path(__file__).parent / "web_applications"
# Each application's lines before and after the failover.
OUTPUTS = {
    "phpredis.php": ["[60,30,30]", "[120,60,60]"],
    "predis.php": ['[30,60,{"page30":"30"}]', '[60,120,{"page30":"60"}]'],
    "symfony.php": ["[30,30,0]", "[0,true,30,0]"],
    "laravel.php": ["[31,true,false]", "[465,1,465,false,true]"],
    "node_redis.js": ["[300,300]", "[600,300]"],
}
LIBRARIES = ["nodejs/redis", "php/Predis", "php/Symfony/Component/Cache", "php/Illuminate/Cache", "php/Illuminate/Redis",
             "php/Illuminate/Queue"]

pytestmark = pytest.mark.skipif(
    not (shutil.which("php") and shutil.which("node") and all(Path("/usr/share", library).exists() for library in LIBRARIES)),
    reason="the PHP and Node.js libraries are not installed: run tuning/setup tests")


def check_applications(server, kind, between):
    """Runs all applications at once, and calls `between` while they keep their connections."""
    with contextlib.ExitStack() as stack:
        processes = {}
        for name in OUTPUTS:
            processes[name] = stack.enter_context(subprocess.Popen(
                ["php" if name.endswith(".php") else "node", FOLDER / name, str(server.port), kind], text=True,
                env={**os.environ, "NODE_PATH": "/usr/share/nodejs"}, stdin=subprocess.PIPE, stdout=subprocess.PIPE))
            stack.callback(processes[name].kill)
        for name, process in processes.items():
            assert process.stdout.readline().strip() == OUTPUTS[name][0], name
        between()
        for name, process in processes.items():
            assert (process.communicate("\n", timeout=60)[0].strip(), process.returncode) == (OUTPUTS[name][1], 0), name


def fail_over(cluster):
    """Every replica takes over from its primary."""
    for replica in [node for node in cluster.nodes if node.myself().primary]:
        replica.run("CLUSTER", "FAILOVER")
        eventually(lambda replica=replica: replica.myself().slots, "no failover")
        cluster.settle()


def test_on_a_node_of_eight_cores(start):
    check_applications(start({"cpu-pinning": "no", "core-realtime": "no"}, cores=8), "server", lambda: None)


@pytest.mark.medium
def test_on_a_cluster(cluster):
    admin("create", *cluster.start(4), "--replicas", 1, "--placement", "ranges")
    check_applications(cluster.nodes[0], "cluster", lambda: fail_over(cluster))


@pytest.mark.medium
def test_through_the_proxy(cluster):
    cluster.start(2, cores=8)
    cluster.start(2)
    cluster.form(primaries=2)
    with Proxy("--cluster", cluster.nodes[0]) as proxy:
        check_applications(proxy, "server", lambda: fail_over(cluster))


def test_laravel_cannot_flush_database_0_from_a_cache_in_database_1(cluster):
    program = """
        foreach (["Container", "Redis", "Cache"] as $component) require_once "Illuminate/$component/autoload.php";
        $connections = ["default" => ["host" => "127.0.0.1", "port" => (int) $argv[1], "database" => 1]];
        (new Illuminate\\Cache\\RedisStore(new Illuminate\\Redis\\RedisManager(null, "phpredis", $connections)))->flush();"""
    cluster.start(1)
    with Proxy("--cluster", cluster.form(primaries=1).nodes[0]) as proxy:
        assert proxy.ask("RPUSH", "queues:default", "mail") == 1
        result = subprocess.run(["php", "-r", program, str(proxy.port)], capture_output=True, text=True, timeout=60)
        assert proxy.ask("LLEN", "queues:default") == 1
        assert "NOSELECT" in result.stdout + result.stderr
