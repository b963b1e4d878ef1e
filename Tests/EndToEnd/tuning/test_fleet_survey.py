"""What the playbook finds out about real nodes, whatever their settings, and what it then refuses or names. No systemd is needed."""

import os

import pytest

from support import settings
from support.fleet.role import ADDRESS, VARIABLES, Host, filters, make_secrets, survey
from support.waiting import wait_for

#: Each row overrides several directives, since it costs the start of two nodes.
OVERRIDES = {
    "none": {},
    "file names": {"cluster-config-file": "members.conf", "dbfilename": "cache.rdb", "logfile": "{root}/log/node.log",
                   "aclfile": "{root}/own/users.acl", "tls-cert-file": "{root}/own/node.crt", "tls-key-file": "../own/node.key",
                   "tls-ca-cert-file": "{root}/own/ca.crt"},
    "directories": {"dir": '"{root}/other disk"', "cluster-config-file": "{root}/state/members.conf", "appendonly": True,
                    "appenddirname": "aof", "appendfilename": "cache.aof", "appendfsync": "Always"},
    "ports": {"tls-port": "{next_port}", "port": "{port}", "cluster-announce-tls-port": "{next_port}", "bind": "127.0.0.1 -::1",
              "tls-auth-clients": "optional", "availability-zone": "b"},
    "a bus without TLS": {"port": "{next_port}", "tls-cluster": False, "tls-replication": False, "cluster-announce-ip": ""},
    "an include and capitals": {"include": "{root}/own/*.extra", "Cluster-Enabled": "YES", "Maxmemory-Policy": "Volatile-LRU",
                                "save": ["10 1", "", "900 1", "60 5"], "min-slaves-to-write": 1},
}
MEMBER_FILES = {"dir": "{root}/new"}, {"cluster-config-file": "new.conf"}, {"DIR": "{root}/new"}
USERS = ["admin", "replication", "reports"]


@pytest.fixture(scope="module")
def secrets(tmp_path_factory):
    return make_secrets(tmp_path_factory.mktemp("secrets"))


@pytest.fixture
def new_host(tmp_path, secrets):
    hosts = []

    def make(overrides=None):
        hosts.append(Host(tmp_path / str(len(hosts)), secrets, overrides))
        (hosts[-1].root / "own").symlink_to("etc")
        (hosts[-1].root / "own/node.extra").write_text("dir included\ncluster-config-file 'my nodes.conf'\n")
        return hosts[-1]

    yield make
    for host in hosts:
        host.stop()


@pytest.fixture
def member(new_host):
    host = new_host().start()
    host.ask("CLUSTER", "ADDSLOTSRANGE", 0, 16383)
    return host


def facts(state):
    return state["member"], state["serves_slots"], state["knows_all_slots"]


@pytest.mark.parametrize("name", OVERRIDES)
def test_members_are_recognised_whatever_the_settings(new_host, name):
    primary, other = hosts = [new_host(OVERRIDES[name]) for _ in range(2)]
    assert primary.obstacles() == ""
    for host in hosts:
        host.start()
    assert facts(primary.state()) == (False, False, False)
    primary.ask("CLUSTER", "ADDSLOTSRANGE", 0, 16383)
    port, bus = other.ask("CLUSTER", "NODES").split()[1].partition(":")[2].partition(",")[0].split("@")
    primary.ask("CLUSTER", "MEET", ADDRESS, port, bus)
    wait_for(lambda: all("cluster_state:ok" in host.ask("CLUSTER", "INFO") for host in hosts), "the nodes do not meet", every=0.1)
    states = [host.state() for host in hosts]
    assert list(map(facts, states)) == [(True, True, True), (True, False, True)]
    assert filters.coronet_obstacles(states[1], states[1:]) == []

    # The tools name the nodes as the role does, and the survey reads the settings as the node does.
    status = primary.as_admin(settings.CORONET, "cluster", "status", states[0]["node"]).stdout
    assert all(f"{state['node']} " in status for state in states), status
    wanted = states[0]["wanted"]
    for directive in ("dir", *survey.DEFAULTS):
        value = primary.ask("CONFIG", "GET", directive)[1]
        assert wanted[directive] == (os.path.normpath(primary.root / wanted["dir"] / value)
                                     if value and directive in survey.FILES else value), directive

    primary.stop()
    stopped = primary.state()
    assert (facts(stopped), stopped["id"], primary.obstacles()) == ((True, True, True), states[0]["id"], "")
    assert ("manifest" if wanted["appendonly"] == "yes" else "dbfilename") in stopped["current"]["existing"]


@pytest.mark.quick
def test_the_survey_has_the_defaults_of_the_node(start):
    set_by_tests = {"port": "6379", "cpus": "", "save": "3600 1 300 100 60 10000"}
    with start().connect() as connection:
        found = {name: connection.ask("CONFIG", "GET", name)[1].decode() for name in survey.DEFAULTS}
    assert found | set_by_tests == survey.DEFAULTS


def test_quotes_and_backslashes_are_read_as_the_node_reads_them(new_host):
    host = new_host({"requirepass": "ends-with\\", "dbfilename": r"'it\'s.rdb'", "cluster-config-file": r'"a \"b\".conf"'}).start()
    state = host.state()
    assert state["keeps_cluster_file"] and state["wanted"]["dbfilename"].endswith("/" + host.ask("CONFIG", "GET", "dbfilename")[1])


def test_a_running_member_is_known_without_its_configuration_file(member):
    member.installed += "\ndir /nowhere\ncluster-enabled no\n"
    assert facts(member.state()) == (True, True, True)


def test_a_node_outside_cluster_mode_is_no_member_and_its_connections_are_unknown(new_host):
    state = new_host({"cluster-enabled": False, "appendonly": True}).start().state()
    assert (state["running"], facts(state)) == (True, (False, False, False))
    assert filters.coronet_removals(state, {}, USERS, [], reloads=True, restarts=True)["unconsented"] == ["app", "proxy"]


@pytest.mark.parametrize(("command", "reason"), [
    (["ACL", "SETUSER", "admin", "resetpass", ">other"], "WRONGPASS"),
    (["ACL", "SETUSER", "admin", "-cluster|nodes"], "CLUSTER NODES fails"),
    (["ACL", "SETUSER", "admin", "-client|list"], "CLIENT LIST fails"),
])
def test_a_node_that_cannot_be_asked_stops_the_run(member, command, reason):
    member.ask(*command)
    result = member.ask_node(member.survey())
    assert (result.returncode, result.stdout) == (1, "") and reason in result.stderr


def test_an_answer_from_another_node_or_from_none_stops_the_run(member, new_host):
    with pytest.raises(ValueError, match="not the one in this host's"):
        member.state(answer=new_host().start().answer())
    surveyed = member.survey()
    member.stop()
    result = member.ask_node(surveyed)
    assert result.returncode == 1 and "Connection refused" in result.stderr


@pytest.mark.parametrize(("changes", "obstacle"), [
    ({"cluster-enabled": False}, "cluster-enabled must be yes"),
    ({"tls-port": 0, "port": "{port}"}, "tls-port must not be 0"),
    ({"tls-auth-clients": True}, "tls-auth-clients must be no or optional"),
    ({"tls-cluster": False}, "tls-cluster must be yes"),
    ({"tls-replication": "no"}, "tls-replication must be yes"),
    ({"cluster-announce-ip": "127.0.0.2"}, "cluster-announce-ip must be"),
    ({"bind": "127.0.0.2 ::1"}, "bind must include"),
    ({"rename-command": ['FLUSHALL ""', 'config ""']}, "must not rename CONFIG"),
    ({"aclfile": ""}, "aclfile must not be empty"),
    *(({name: "{root}/missing"}, f"{name} names") for name in filters.OWN_FILES),
])
def test_settings_that_the_playbook_cannot_work_with_are_refused(new_host, changes, obstacle):
    assert obstacle in new_host().obstacles(changes)


def test_the_filters_know_where_the_role_puts_its_files():
    for name, path in filters.OWN_FILES.items():
        assert VARIABLES["coronet_base_settings"][name] == f"/etc/coronet/{path.rpartition('/')[2]}"


def test_a_member_keeps_its_identity_its_port_and_its_data(member):
    def check(table):
        answer = member.answer()
        for changes, obstacle in table:
            found = member.obstacles(changes, answer)
            assert obstacle in found if obstacle else found == "", changes

    always = [*((changes, "identity is in") for changes in MEMBER_FILES), ({"tls-port": "{next_port}"}, "tls-port cannot change"),
              ({"tls-cluster": False, "port": "{next_port}"}, "tls-cluster cannot change"), ({"appendonly": True}, ""),
              ({"cluster-config-file": "{root}/data/../data/nodes.conf"}, ""), ({"maxclients": 99}, "")]
    check([*always, ({"dbfilename": "new.rdb"}, "")])
    member.stop()
    check([*always, ({"dbfilename": "new.rdb"}, "data is in")])
    member.settings["appendonly"] = True
    member.start().stop()
    check([({"appendonly": False}, "data is in"), ({"appenddirname": "new"}, "data is in"), ({"appendfilename": "new"}, "data is in")])
    (member.root / "data").rename(member.root / "new")
    check([({"dir": "{root}/new"}, "")])
    assert member.state({"dir": "{root}/new"})["member"]


def test_a_node_that_the_service_does_not_own_and_a_shared_address_are_refused(member):
    state = filters.coronet_state(survey.node(0, ADDRESS, member.installed, member.installed), "") | {"name": "a"}
    found = " ".join(filters.coronet_obstacles(state, [state, state | {"name": "b"}]))
    assert "another process listens" in found and "a and b have the same coronet_address" in found


def test_removed_users_are_named_and_those_with_connections_need_consent(member):
    def removals(state, consent=(), reloads=True):
        return filters.coronet_removals(state, {}, USERS, consent, reloads=reloads, restarts=False)

    member.ask("ACL", "SETUSER", "unsaved", "on")
    with member.connect("app"):
        state = member.state()
    counts = {"app": 1, "proxy": 0, "unsaved": 0}
    assert removals(state) == {"lines": [f"Removes the user {user} (connections: {count})." for user, count in counts.items()],
                               "unconsented": ["app"]}
    assert [removals(state, consent)["unconsented"] for consent in (["app"], "proxy, app", "apps", ["proxy"])] == [[], [], ["app"], ["app"]]
    assert removals(state, reloads=False)["lines"] == []

    (member.root / "mine.acl").write_text("user admin on\nuser replication on\nuser app on\nuser unsaved on\n")
    assert removals(member.state({"aclfile": "{root}/mine.acl"}))["lines"] == ["Removes the user proxy (connections: 0)."]
    member.stop()
    assert removals(member.state()) == {"lines": [f"Removes the user {user} (connections: 0)." for user in ("app", "proxy")],
                                        "unconsented": []}


def test_removed_settings_are_named_without_their_values(member):
    old = member.configuration({"key-group": ["pages p:", "carts c:"], "maxmemory-policy": "noeviction", "masterauth": "secret"})
    changes = survey.changes(old, member.configuration({"key-group": "pages p:", "maxclients": 99}))
    member.ask("CONFIG", "SET", "slowlog-max-len", 5)
    state = wait_for(lambda: (state := member.state())["unsaved"] and state, "the node does not report the setting", every=0.2)
    assert filters.coronet_removals(state, changes, state["users"], [], reloads=False, restarts=True)["lines"] == [
        "Removes the setting key-group carts.", "Removes the setting masterauth.", "Changes the setting maxmemory-policy.",
        "A restart discards the values that are in force but not in coronet.conf: slowlog-max-len."]


@pytest.mark.parametrize(("own", "service", "is_kept"), [
    ("", {}, True),
    ("cpus 0-3", {}, True),
    ("", {"LoadState": "not-found", "LimitRTPRIOSoft": "0"}, True),
    ("cpus 0-7", {}, False),
    ("CPU-Pinning NO", {}, False),
    ("", {"LimitRTPRIOSoft": "0"}, False),
    ("", {"RestrictRealtime": "yes"}, False),
])
def test_realtime_priority_is_left_out_if_the_operator_moves_the_cores_or_forbids_it(own, service, is_kept):
    packaged = {"LoadState": "loaded", "LimitRTPRIOSoft": "1", "RestrictRealtime": "no"}
    host = {"wanted": survey.settings(own), "forbids_realtime": survey.forbids_realtime(packaged | service)}
    lines = filters.coronet_advised(["cpus 0-3", "core-realtime yes\ncpu-pinning yes"], host)
    assert lines == ["cpus 0-3", *["core-realtime yes"] * is_kept, "cpu-pinning yes"]
