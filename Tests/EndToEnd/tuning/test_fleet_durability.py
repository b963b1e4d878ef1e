"""The playbook's defaults, which are those of a cache, replace no setting that keeps more data: in a join, or in a later run."""

import json
import re
import runpy
import subprocess
import sys
from typing import Any

import pytest
import yaml
from test_fleet_choices import ALL, Site, Values, role, site  # noqa: F401

from support import settings, tls
from support.cluster import Cluster
from support.fleet.role import ROLE, survey
from support.ports import free_port

data_risks = runpy.run_path(ROLE / "filter_plugins/coronet_durability.py")["coronet_data_risks"]
ROLE_DEFAULTS = "maxmemory-policy allkeys-s3fifo\nsave 3600 1\n"
CACHE = {"maxmemory": "1000000", "maxmemory-policy": "allkeys-lru", "appendonly": "no", "appendfsync": "everysec", "save": "",
         "min-replicas-to-write": "0"}
AOF = {"appendonly": "yes"}


def advice(text: str) -> Values:
    """What the message says to add to coronet_settings, as an inventory would read it."""
    found = re.search(r"add (\{.*?\}) to coronet_settings", text)
    return yaml.safe_load(found[1]) if found else {}


def risks(chosen: Values, members: list[Any], present: str = "") -> str:
    """For a new host, or for a member whose configuration is `present`."""
    lines = "".join(f"{name} {'yes' if value is True else value}\n" for name, value in chosen.items())
    host = {"member": bool(present), "current": survey.settings(present), "wanted": survey.settings(ROLE_DEFAULTS + lines)}
    return " ".join(data_risks(host, chosen, {f"node{number}": member for number, member in enumerate(members)}))


def ask_members(port: int, *options: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run([sys.executable, ROLE / "files/ask_members.py", f"127.0.0.1:{port}", *options], capture_output=True, text=True,
                          timeout=120)


@pytest.mark.parametrize(("members", "chosen", "expected"), [
    ([{}], {}, {}),
    ([{"save": "7200 1 3600 10", "appendfsync": "always"}], {}, {}),
    ([{"maxmemory-policy": "noeviction"}], {}, {"maxmemory-policy": "noeviction"}),
    ([{"maxmemory": "0"}], {}, {"maxmemory-policy": "noeviction"}),
    ([{}, {"maxmemory-policy": "volatile-ttl"}], {}, {"maxmemory-policy": "volatile-ttl"}),
    ([{"maxmemory-policy": "volatile-lru"}, {"maxmemory": "0"}, {}], {}, {"maxmemory-policy": "noeviction"}),
    ([{"maxmemory": "0"}], {"Maxmemory-Policy": "allkeys-lfu"}, {}),
    ([{"maxmemory": "0"} | AOF], {"maxmemory-policy": "noeviction"}, {"appendonly": True}),
    ([AOF | {"appendfsync": "always", "save": "60 1"}], {}, {"appendonly": True, "appendfsync": "always"}),
    ([AOF | {"appendfsync": "always", "save": "60 1"}], {"appendonly": "no"}, {"save": "60 1"}),
    ([{"save": "3600 1 300 100"}, {"save": "60 10000"}], {}, {"save": "3600 1 300 100 60 10000"}),
    ([{"save": "60 1"}], {"save": '""'}, {}),
    ([{"min-replicas-to-write": "2"}, {"min-replicas-to-write": "1"}], {}, {"min-replicas-to-write": 2}),
])
def test_a_new_host_is_told_the_settings_that_keep_the_data(members: list[Values], chosen: Values, expected: Values) -> None:
    members = [CACHE | member for member in members]
    found = risks(chosen, members)
    assert advice(found) == expected and bool(found) == bool(expected)
    assert risks(chosen | expected, members) == ""


def test_a_member_goes_back_to_a_default_only_if_the_inventory_names_it() -> None:
    present = f"{ROLE_DEFAULTS}maxmemory-policy noeviction\nappendonly yes\n"
    assert advice(risks({}, [], present)) == {"maxmemory-policy": "noeviction", "appendonly": True}
    assert risks({"maxmemory-policy": "allkeys-s3fifo", "appendonly": "no"}, [], present) == ""
    assert risks({}, [CACHE | AOF], ROLE_DEFAULTS) == ""


@pytest.mark.parametrize(("directives", "reason"), [
    ({"rename-command": ["CONFIG", "HIDDEN"]}, "unknown command"),
    ({"user": ["default", "on", "nopass", "+@all", "-config"]}, "NOPERM"),
], ids=["renamed", "denied"])
def test_a_member_without_config_get_leaves_no_directive_to_the_defaults(start: Any, directives: Values, reason: str) -> None:
    node = start({"cluster-enabled": "yes"} | directives, binary=settings.REDIS)
    members = list(json.loads(ask_members(node.port).stdout).values())
    chosen = {"maxmemory-policy": "noeviction", "appendonly": "no", "appendfsync": "no", "min-replicas-to-write": 0}
    assert reason in risks({}, members) and "values for save in coronet_settings" in risks(chosen, members)
    assert risks(chosen | {"save": "60 1"}, members) == ""


def test_members_are_asked_over_tls_and_a_seed_that_is_down_stops_the_run(start: Any) -> None:
    identity, port = tls.identity(), free_port()
    node = start({"cluster-enabled": "yes", "tls-port": port, "tls-cluster": "yes", **identity.directives}, binary=settings.REDIS)
    assert json.loads(ask_members(port, *identity.flags).stdout)[f"127.0.0.1:{port}"]["maxmemory"] == "0"
    node.stop()
    result = ask_members(port, *identity.flags)
    assert (result.returncode, result.stdout) == (1, "") and "Connection refused" in result.stderr


@pytest.mark.long
def test_hosts_join_a_store_only_with_its_settings_and_keep_them(site: Site) -> None:  # noqa: F811
    check = [role("secrets"), role("durability")]
    with Cluster() as redis:
        redis.start(3, {"requirepass": "from-redis", "masterauth": "from-redis", "repl-diskless-sync-delay": 0, "maxmemory": "64mb",
                        "maxmemory-policy": "allkeys-lru"}, binary=settings.ORACLE)
        redis.form()
        (site.secrets / "default.password").write_text("from-redis\n")
        site.start(coronet_tls=False, coronet_join=redis.nodes[0].endpoint, coronet_default_user="password", coronet_default_user_rules=ALL)
        site.play(check)

        redis.nodes[1].run("CONFIG", "SET", "maxmemory-policy", "noeviction")
        redis.nodes[2].run("CONFIG", "SET", "save", "300 10")
        output = site.play(check, "--check", fails=True)
        assert f"noeviction in {redis.nodes[1].endpoint}." in output
        site.settings = advice(output)
        assert site.settings == {"maxmemory-policy": "noeviction", "save": "300 10"}

        site.render()
        for zone, node in list(site.nodes.items()):
            node.terminate()
            node.wait(60)
            site.start_node(zone)
        site.play([*check, role("complete")])
        assert {site.ask(zone, "CONFIG", "GET", "maxmemory-policy", password="from-redis")[1] for zone in "abc"} == {b"noeviction"}

    del site.variables["coronet_join"]
    kept, site.settings = site.settings, {}
    site.render()
    assert advice(site.play(check, fails=True)) == kept
