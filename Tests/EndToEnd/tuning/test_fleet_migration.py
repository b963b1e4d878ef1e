"""The playbooks on six hosts with systemd, which take over a Redis Cluster without TLS and then serve Memcached clients."""

import json
import re
import subprocess
from pathlib import Path
from typing import Any

import pytest

from support import settings
from support.cluster import Cluster
from support.fleet import PLAYBOOKS, SMALL_NODE, Fleet, run
from support.memcached import exchange
from support.network import SUBNET
from support.resp import Connection
from support.waiting import wait_for

pytestmark = [pytest.mark.long, pytest.mark.timeout(3000)]
PASSWORD = "from-requirepass"
#: The control machine, which also runs the Redis nodes.
HUB = f"{SUBNET}.254"


def play(fleet: Fleet, variables: dict[str, Any], *options: str, fails: bool = False) -> tuple[str, int]:
    """Returns the output and the number of changed tasks."""
    hosts = {host: {"coronet_zone": zone} for host, zone in zip(fleet.hosts, "aabbcc", strict=True)}
    (fleet.work / "inventory.json").write_text(json.dumps({"coronet": {"hosts": hosts, "vars": variables}}))
    log = fleet.folder / f"run-{len(list(fleet.folder.glob('run-*')))}.log"
    with log.open("w") as file:
        status = subprocess.run(["ansible-playbook", "-i", "inventory.json", PLAYBOOKS / "cluster.yml", "-v", "--diff", *options],
                                cwd=fleet.work, env=fleet.environment, stdin=subprocess.DEVNULL, stdout=file, stderr=file,
                                timeout=1500).returncode
    output = log.read_text()
    assert (status != 0) == fails and PASSWORD not in output, f"see {log}: {output[-3000:]}"
    return output, sum(map(int, re.findall(r" changed=(\d+) +unreachable=", output)))


def cli(*arguments: object) -> str:
    return run(settings.REDIS_CLI, "-e", "--no-auth-warning", "-a", PASSWORD, *map(str, arguments)).strip()


def test_hosts_take_over_from_redis_and_then_serve_memcached_clients(folder: Path) -> None:
    with Fleet(folder) as fleet, Cluster() as redis:
        hosts = fleet.add_hosts(6)
        redis.start(3, {"requirepass": PASSWORD, "masterauth": PASSWORD, "cluster-announce-ip": HUB, "cluster-node-timeout": 15000,
                        "repl-diskless-sync-delay": 0}, binary=settings.ORACLE, host=HUB)
        redis.form()
        cli("-c", "-h", HUB, "-p", redis.nodes[0].port, "SET", "greeting", "hello")
        (fleet.work / "secrets").mkdir()
        (fleet.work / "secrets/default.password").write_text(PASSWORD + "\n")
        variables = {"coronet_maxmemory": "256mb", "coronet_settings": SMALL_NODE, "coronet_tune": False, "coronet_timeout_seconds": 300,
                     "coronet_tls": False, "coronet_default_user": "password", "coronet_default_user_rules": "~* &* +@all"}
        joining = variables | {"coronet_join": redis.nodes[0].endpoint}
        assert "add {maxmemory-policy: noeviction} to coronet_settings" in play(fleet, joining, fails=True)[0]
        assert [node.run("ROLE")[2] for node in redis.nodes] == [[], [], []]
        variables["coronet_settings"] = joining["coronet_settings"] = SMALL_NODE | {"maxmemory-policy": "noeviction"}
        play(fleet, joining)
        assert [len(node.run("ROLE")[2]) for node in redis.nodes] == [2, 2, 2]
        assert "does none while Redis nodes are members" in play(fleet, joining | {"coronet_maxmemory": "200mb"}, fails=True)[0]

        for node in redis.nodes:
            cli("-h", node.run("ROLE")[2][0][0].decode(), "CLUSTER", "FAILOVER")
            wait_for(lambda node=node: b"master_link_status:up" in node.run("INFO", "replication"), "no failover", every=0.2)
        for node in redis.nodes:
            cli("--cluster", "del-node", f"{hosts[0]}:6379", node.id)
        assert "in its present coronet.conf" in play(fleet, variables | {"coronet_settings": SMALL_NODE}, fails=True)[0]
        play(fleet, variables)
        assert {cli("-h", host, "CONFIG", "GET", "maxmemory-policy").split()[1] for host in hosts} == {"noeviction"}
        assert {cli("-h", host, "CONFIG", "GET", "masteruser").split()[1] for host in hosts} == {"replication"}

        serving = variables | {"coronet_default_user": "nopass", "coronet_memcached_port": 11211}
        play(fleet, serving)
        for host in hosts:
            with Connection((host, 11211)) as client:
                assert exchange(client, "get greeting") == ["VALUE greeting 0 5", "hello", "END"]
        assert play(fleet, serving)[1] == 0
        play(fleet, serving | {"coronet_memcached_port": 0})
        assert {fleet.on(host, "systemctl show -p ActiveState --value coronet-proxy") for host in hosts} == {"inactive"}
