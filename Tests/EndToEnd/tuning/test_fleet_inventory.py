"""Mistakes in an inventory stop the playbooks before they connect to a host."""

import os
import runpy
import subprocess
import sys
from pathlib import Path

import jinja2.nativetypes
import pytest
import yaml

from support.fleet import PLAYBOOKS
from support.fleet.role import DEFAULTS, ROLE

problems = runpy.run_path(ROLE / "filter_plugins/coronet_variables.py")["coronet_variable_problems"]
conflicts = runpy.run_path(ROLE / "filter_plugins/coronet_variables.py")["coronet_conflicts"]
HOST = "127.0.0.1 coronet_zone=a"
NOPASS = {"coronet_default_user": "nopass"}
JOIN = {"coronet_join": "127.0.0.1:7000", "coronet_default_user": "password", "coronet_default_user_rules": "~* &* +@all"}


@pytest.mark.parametrize(("playbook", "inventory", "options", "message"), [
    ("cluster.yml", "", [], "No host of the group coronet"),
    ("cluster.yml", "", ["--limit", "cache1"], "The inventory has no host"),
    ("prepare.yml", f"[coronet]\n{HOST}\n[web]\n127.0.0.2", ["--limit", "web"], "No host of the group coronet"),
    ("cluster.yml", f"[coronet]\n{HOST} coronet_max_memory=1gb", ["-e", "coronet_base_settings=1"],
     "Did you mean coronet_maxmemory?"),
    ("cluster.yml", f"[coronet]\n{HOST} coronet-maxmemory=1gb", [], "Did you mean coronet_maxmemory?"),
    ("prepare.yml", f"[coronet]\n{HOST} coronet_maxmemory=48", [], "coronet_maxmemory must be 0, or a size of at least 1mb"),
    ("cluster.yml", f"[coronet]\n{HOST} coronet_memcached_port=11211", [], "coronet_default_user must be nopass"),
    ("cluster.yml", f"[coronet]\n{HOST} coronet_tls=no coronet_default_user=nopass coronet_memcached_port=6379", [],
     "coronet_memcached_port and port must be different"),
])
def test_the_playbooks_fail(tmp_path, playbook, inventory, options, message):
    (tmp_path / "inventory.ini").write_text(inventory + "\n")
    # If a check let the run go on, it would still reach no host.
    environment = {"PATH": os.environ["PATH"], "HOME": str(tmp_path), "LC_ALL": "C.UTF-8", "ANSIBLE_SSH_EXECUTABLE": "false"}
    result = subprocess.run([Path(sys.executable).with_name("ansible-playbook"), "-i", "inventory.ini", PLAYBOOKS / playbook, *options],
                            cwd=tmp_path, env=environment, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=120)
    assert result.returncode != 0 and message in result.stdout + result.stderr, result.stdout + result.stderr
    assert ("coronet_base_settings is not a variable" in result.stdout) == ("-e" in options)


@pytest.mark.parametrize(("name", "value", "problem"), [
    ("coronet_user", {}, "Did you mean coronet_users?"),
    ("CORONET_TUNE", False, "Did you mean coronet_tune?"),
    ("coronet_colour", "red", "is not a variable"),
    ("coronet_users", ["app"], "a mapping"),
    ("coronet_users", {"app": None}, "one line of ACL rules"),
    ("coronet_users", {"app": "+get\n+set"}, "one line of ACL rules"),
    ("coronet_settings", None, "a mapping"),
    ("coronet_settings", {"maxclients": None}, "maxclients in coronet_settings must be a value or a list"),
    ("coronet_settings", {"save": ["3600 1", None]}, "save in coronet_settings"),
    ("coronet_settings", {"maxmemory": 48}, "at least 1mb"),
    ("coronet_settings", {"MaxMemory": ["48GiB"]}, "at least 1mb"),
    ("coronet_remove_users", True, "a list of names"),
    ("coronet_allow_link_reset", "ture", "true or false"),
    ("coronet_replicas", "one", "a whole number"),
    ("coronet_tune_options", "--mode latency", "a list"),
    ("coronet_package", None, "a single value"),
    ("coronet-allow-link-reset", True, "Did you mean coronet_allow_link_reset?"),
    *[("coronet_maxmemory", size, "at least 1mb") for size in (None, True, 48, "48", "1023kb", "48GiB", "48 gb", "1.5gb", "gb", -1)],
    *[("coronet_timeout_seconds", seconds, "from 1 to 86400") for seconds in (0, "0", -1, "-1", 86401)],
    *[("coronet_rebalance_rate", rate, "from 0.001 to 1000000") for rate in (0, "0", -1, "fast", 1_000_001)],
    *[("coronet_placement", placement, "ring or ranges") for placement in ("range", "Ring", None, False, ["ranges"])],
    ("coronet_tls", "none", "true or false"),
    *[("coronet_peer_name", name, "one DNS name") for name in (True, None, ["a.test"], "a.test b.test", "*.test", "a,IP:1", "127.0.0.1")],
    *[("coronet_default_user", state, "disabled, password or nopass") for state in (True, False, "on", "", None)],
    *[("coronet_default_user_rules", rules, "one line of ACL rules") for rules in ("", None, "~* NOPASS", ">secret +get", "+get\n+set")],
    *[("coronet_memcached_port", port, "from 1 to 65535") for port in (True, -1, 65536, "", "memcached")],
    *[("coronet_core_port_base", port, "from 1 to 65535") for port in (True, "yes", 65536, "6400-6431")],
    ("coronet_proxy_port", 0, "from 1 to 65535"),
    *[("coronet_join", node, "address and port") for node in (True, None, "127.0.0.1", "localhost:6379", "127.0.0.1:0", ["127.0.0.1:1"])],
])
def test_a_wrong_name_or_value_is_named(name, value, problem):
    [found] = problems({name: value}, DEFAULTS)
    assert name in found and problem in found


@pytest.mark.parametrize(("given", "conflict"), [
    ({}, ""),
    (JOIN, ""),
    (JOIN | NOPASS, ""),
    (JOIN | {"coronet_default_user": "disabled", "coronet_join_user": "admin"}, ""),
    (JOIN | {"coronet_join_user": "ops", "coronet_users": {"ops": "allkeys allcommands"}}, ""),
    (NOPASS | {"coronet_memcached_port": "11211"}, ""),
    (JOIN | {"coronet_default_user": "disabled"}, "default, which is disabled"),
    (JOIN | {"coronet_default_user_rules": DEFAULTS["coronet_default_user_rules"]}, "in coronet_default_user_rules"),
    (JOIN | {"coronet_join_user": "app"}, "in coronet_users"),
    (JOIN | {"coronet_join_user": "replication"}, "coronet_join_user must be"),
    (JOIN | {"coronet_placement": "ring"}, "no slot moves"),
    (JOIN | NOPASS | {"coronet_memcached_port": 11211}, "cannot serve Memcached"),
    (NOPASS | {"coronet_settings": {"Protected-Mode": True}}, "protected-mode must be no"),
    (NOPASS | {"coronet_settings": {"requirepass": "secret"}}, "requirepass cannot be used"),
    (NOPASS | {"coronet_memcached_port": 6380}, "coronet_proxy_port and coronet_memcached_port must be different"),
    (NOPASS | {"coronet_memcached_port": 11211, "coronet_settings": {"memcached-port": 11211}}, "and memcached-port must be different"),
    ({"coronet_default_user": "password", "coronet_memcached_port": 11211}, "must be nopass"),
    ({"coronet_peer_name": "node.cache.internal"}, ""),
    ({"coronet_peer_name": "node", "coronet_tls": "no"}, "coronet_tls must be true"),
    ({"coronet_core_port_base": 6380}, ""),
    ({"coronet_core_port_base": "7000", "coronet_settings": {"tls-port": 7000}}, "and tls-port must be different"),
    (NOPASS | {"coronet_memcached_port": 11211, "coronet_core_port_base": "6400"}, ""),
    (NOPASS | {"coronet_memcached_port": 11211, "coronet_core_port_base": 6380}, "coronet_proxy_port must be below"),
    (NOPASS | {"coronet_memcached_port": 11211, "coronet_core_port_base": 11200}, "coronet_memcached_port must be below"),
])
def test_variables_that_contradict_each_other_are_named(given: dict[str, object], conflict: str) -> None:
    assert problems(given, DEFAULTS) == []
    found = conflicts(DEFAULTS | given, {"protected-mode": False})
    assert len(found) == bool(conflict) and conflict in "".join(found)


def test_the_defaults_and_their_forms_in_an_ini_file_are_valid():
    assert problems(DEFAULTS, DEFAULTS) == []
    given = {"coronet_tune": "no", "coronet_replicas": "2", "coronet_zone": 1, "coronet_remove_users": "app,proxy",
             "coronet_settings": {"save": "", "appendonly": True, "key-group": ["a a:", "b b:"]}}
    assert problems(given, DEFAULTS) == []


@pytest.mark.parametrize("size", [0, "0", "0gb", "", "1mb", 2**20, "51539607552", "48GB", "48g", '"48gb"', "48gb\n"])
def test_a_usable_maxmemory_is_valid(size):
    assert problems({"coronet_maxmemory": size, "coronet_settings": {"maxmemory": size}}, DEFAULTS) == []


@pytest.mark.parametrize(("seconds", "rate"), [(1, 0.001), ("600", "0.5"), (86400, 1_000_000)])
def test_the_timeouts_and_rates_that_the_tool_takes_are_valid(seconds, rate):
    assert problems({"coronet_timeout_seconds": seconds, "coronet_rebalance_rate": rate}, DEFAULTS) == []


@pytest.mark.parametrize(("placement", "of_create"), [("", "ring"), ("ring", "ring"), ("ranges", "ranges")])
def test_the_placement_reaches_create_and_never_reshuffles_a_growing_cluster(placement, of_create):
    def find(tasks, name):
        return next((found for task in tasks if (found := task if task["name"] == name else find(task.get("block", []), name))), None)

    def option(template):
        others = {"coronet_cluster": [], "coronet_nodes": [], "coronet_login": [], "coronet_patient_login": [], "coronet_seed": "seed"}
        words = jinja2.nativetypes.NativeEnvironment().from_string(template).render(DEFAULTS | others | given)
        return words[words.index("--placement") + 1] if "--placement" in words else None

    given = {"coronet_placement": placement}
    assert problems(given, DEFAULTS) == []
    tasks = yaml.safe_load((ROLE / "tasks/complete.yml").read_text())
    assert option(tasks[0]["vars"]["coronet_create"]) == of_create
    assert option(find(tasks, "Rebalance the slots")["ansible.builtin.command"]["argv"]) is None


@pytest.mark.quick
def test_the_reference_lists_every_variable():
    assert [name for name in DEFAULTS if f"| `{name}` |" not in (PLAYBOOKS / "README.md").read_text()] == []
