"""What an operator sees of a proxy and can do to its clients: metrics, CLIENT LIST, CLIENT KILL and SLOWLOG."""

import contextlib
import os

import pytest

from support.metrics import Port
from support.proxy import Proxy
from support.resp import encode
from support.waiting import wait_for

THREADS = "--cpus", ",".join(map(str, sorted(os.sched_getaffinity(0))[:2]))


@pytest.fixture
def only(cluster):
    node = cluster.add()
    node.run("ACL", "SETUSER", "app", "on", ">secret", "~*", "&*", "+@all", "-@admin")
    node.run("ACL", "SETUSER", "viewer", "on", ">secret", "+@connection", "+@transaction", "-client|kill", "+slowlog|get")
    return cluster.form(primaries=1).nodes[0]


def listed(client, *filters):
    lines = client.ask("CLIENT", "LIST", *filters).decode().splitlines()
    return [dict(field.split("=", 1) for field in line.split()) for line in lines]


def test_the_metrics_count_each_nodes_requests_errors_and_failures(cluster):
    first, second = cluster.start(2, {"cluster-require-full-coverage": "no"})
    cluster.form(primaries=2)
    port = Port()

    def series(name, node, more=""):
        return f'proxy_node_{name}{{node="{node}",node_id="{node.id}"{more}}}'

    with Proxy("--cluster", first, "--metrics-port", port.number, "--timeout", 3600) as proxy, proxy.connect() as client:
        port.expect_ready()
        one, other = next(first.keys()), next(second.keys())
        client.pipeline([("SET", one, "text"), ("INCR", one), ("GET", one), ("GET", other), ("BLPOP", other, 0.01)])
        values = port.expect(**{
            series("requests_total", first): 3, series("errors_total", first, ',kind="reply"'): 1,
            series("duration_seconds_count", first): 3, series("requests_total", second): 2,
            series("duration_seconds_count", second): 1, series("errors_total", second, ',kind="unanswered"'): 0})
        # With the PING by which the test has waited for the proxy.
        assert values["proxy_request_duration_seconds_count"] == values['proxy_request_duration_seconds_bucket{le="+Inf"}'] == 5
        assert 0 < values[series("duration_seconds_sum", first)] <= values["proxy_request_duration_seconds_sum"]

        second.run("CLIENT", "PAUSE", 600_000, "WRITE")
        client.send(encode("SET", other, 1))
        wait_for(lambda: b"cmd=set" in second.run("CLIENT", "LIST") or second.info("clients")["blocked_clients"] != "0")
        second.kill()
        assert b"may or may not have run" in client.read()
        port.expect(**{series("errors_total", second, ',kind="unanswered"'): 1})


def test_client_list_has_a_nodes_fields_and_filters(only):
    with Proxy("--cluster", only, *THREADS) as proxy, proxy.connect() as admin, proxy.log_in("app") as app, only.connect() as direct:
        assert list(listed(admin)[0]) == list(listed(direct)[0])
        app.pipeline([("CLIENT", "SETNAME", "shop"), ("MULTI",), ("SET", "a", "v" * 100_000)])
        [line] = wait_for(lambda: listed(admin, "USER", "app", "FLAGS", "x", "IDLE", 1))
        assert (line["name"], line["user"], line["cmd"], line["multi"]) == ("shop", "app", "set", "1")
        assert int(line["tot-mem"]) > 100_000 and int(line["idle"]) >= 1
        assert line["addr"] == f"127.0.0.1:{app.socket.getsockname()[1]}" and line["laddr"] == f"127.0.0.1:{proxy.port}"
        assert [line["cmd"] for line in listed(admin, "ID", admin.ask("CLIENT", "ID"))] == ["client|list"]
        assert admin.ask("CLIENT", "LIST", "TYPE", "odd") == direct.ask("CLIENT", "LIST", "TYPE", "odd")


def test_client_kill_closes_the_clients_of_every_thread_if_the_user_may(only):
    with Proxy("--cluster", only, *THREADS) as proxy, contextlib.ExitStack() as stack:
        admin, viewer = stack.enter_context(proxy.connect()), stack.enter_context(proxy.log_in("viewer"))
        apps = [stack.enter_context(proxy.log_in("app")) for _ in range(16)]
        apps[0].send(encode("BLPOP", "jobs", 0))
        wait_for(lambda: only.info("clients")["blocked_clients"] == "1")
        assert viewer.ask("CLIENT", "KILL", "USER", "app").startswith("NOPERM")
        assert admin.ask("CLIENT", "KILL", "USER", "app") == 16
        assert [app.read_to_close() for app in apps] == [b""] * 16
        wait_for(lambda: only.info("clients")["blocked_clients"] == "0")
        assert admin.ask("CLIENT", "KILL", "127.0.0.1:1") == "ERR No such client"
        assert admin.ask("CLIENT", "KILL", "USER", "default", "ID", admin.ask("CLIENT", "ID")) == 0
        admin.send(encode("CLIENT", "KILL", "ID", admin.ask("CLIENT", "ID"), "SKIPME", "no"))
        assert (admin.read_to_close(), viewer.ask("PING")) == (b":1\r\n", b"PONG")


def test_the_slow_log_is_the_proxys_own_and_under_the_nodes_permissions(only):
    only.run("CONFIG", "SET", "slowlog-log-slower-than", 0)
    with Proxy("--cluster", only, "--slowlog-log-slower-than", 0) as proxy, proxy.connect() as admin:
        with proxy.log_in("app") as app, proxy.log_in("viewer") as viewer:
            app.pipeline([("CLIENT", "SETNAME", "shop"), ("SET", "a", "v" * 200), ("BLPOP", "jobs", 0.01)])
            assert app.ask("SLOWLOG", "GET").startswith("NOPERM") and viewer.ask("SLOWLOG", "RESET").startswith("NOPERM")
            [(_, _, _, words, address, name)] = viewer.ask("SLOWLOG", "GET")
            assert (words, name) == ([b"SET", b"a", b"v" * 128 + b"... (72 more bytes)"], b"shop")
            assert address == b"127.0.0.1:%d" % app.socket.getsockname()[1]
        on_node = only.run("SLOWLOG", "LEN")
        assert (admin.ask("SLOWLOG", "LEN"), admin.ask("SLOWLOG", "RESET"), admin.ask("SLOWLOG", "LEN")) == (1, b"OK", 0)
        assert only.run("SLOWLOG", "LEN") >= on_node > 0
        wait_for(lambda: admin.pipeline([("GET", "a")] * 100) and admin.ask("SLOWLOG", "GET", 1)[0][0] > 300)
        assert admin.ask("SLOWLOG", "LEN") == 128
