"""The metrics port shows a key's name only to a caller who could read it over RESP."""

import os

import pytest
from support.metrics import Port, traffic
from support.network import Network
from support.tls import TLSOnly, identity
from support.waiting import wait_for
from test_top import once

READS = [("GET", "public:1"), ("GET", "private:1")]
BOTH = {"public:1", "private:1"}


def names(port, login=None, headers=None):
    """Those that are shown, at a moment when both keys are listed."""
    def listed():
        keys = port.status(login, headers)["hotKeys"]
        return len(keys) == 2 and keys

    return {key["name"] for key in wait_for(listed, "the keys are not listed", 60)} - {None}


def test_a_local_caller_sees_names_unless_another_site_may_be_asking(start, cores):
    port = Port()
    node = start({"metrics-port": port.number}, cores=cores)
    with traffic(node, *READS):
        assert names(port) == names(port, headers={"Host": f"localhost:{port.number}"}) == BOTH
        for headers in ({"Host": f"site.example:{port.number}"}, {"X-Forwarded-For": "192.0.2.1"}):
            # Any password fits a user that has none.
            assert names(port, None, headers) == names(port, "default:any", headers) == set()
        text = wait_for(lambda: 'rank="2"' in (text := port.get("/metrics").text) and text)
        assert "public:1" not in text and "private:1" not in text


def test_passwords_and_key_patterns_apply_and_follow_changes(start):
    port = Port()
    node = start({"metrics-port": port.number, "requirepass": "se:cret"})
    with node.connect() as admin, traffic(node, *READS, password="se:cret"):
        admin.ask("AUTH", "se:cret")
        for user, rules in {"reader": "+@all ~public:*", "writer": "+@all %W~*", "plain": "+get ~*"}.items():
            assert admin.ask("ACL", "SETUSER", user, "on", ">word", *rules.split()) == b"OK"
        assert names(port, "default:se:cret") == names(port, ":se:cret") == BOTH
        assert names(port, "reader:word") == {"public:1"}
        for login in (None, "default:wrong", "nobody:word", "writer:word", "plain:word"):
            assert names(port, login) == set(), login
        assert b"nobody" in admin.command("ACL", "LOG")
        admin.ask("ACL", "SETUSER", "reader", "off")
        assert names(port, "reader:word") == set()


def test_a_disabled_hotkeys_command_hides_names(start):
    port = Port()
    node = start({"metrics-port": port.number, "rename-command": ["HOTKEYS", ""]})
    with traffic(node, *READS):
        assert names(port) == set()


def test_a_node_without_a_plain_port_serves_metrics_but_no_names():
    port = Port()
    with TLSOnly(directives={"metrics-port": port.number}) as node, traffic(node, *READS):
        assert names(port) == names(port, "default:any") == set()
        assert port.metrics()["primary"] == 1
        port.expect_ready()
        assert "1 of 1 node up" in once(f"127.0.0.1:{node.port}", *identity().flags)


@pytest.mark.skipif(os.geteuid() != 0, reason="network namespaces need root")
def test_protected_mode_hides_names_from_other_hosts(start):
    with Network() as network:
        host, other = network.add_host(), network.add_host()
        port = Port(host=host)
        with network.on(host):
            node = start({"metrics-port": port.number, "bind": "*"})
            with node.connect() as admin, traffic(node, *READS), network.on(other):
                assert names(port) == names(port, "default:any") == set()
                assert port.metrics()["primary"] == 1
                assert admin.ask("CONFIG", "SET", "protected-mode", "no") == b"OK"
                assert names(port) == BOTH
