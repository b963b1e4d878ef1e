"""The proxy over a long life: held writes, idle connections, a new password, and its peak memory."""

import contextlib
import re
import signal
import subprocess
from concurrent.futures import ThreadPoolExecutor

import pytest

from support.cluster import eventually
from support.ports import free_port
from support.proxy import Proxy
from support.relay import Relay
from support.resp import ConnectionClosed, encode
from support.waiting import wait_for

MIB = 1 << 20


@pytest.mark.parametrize("hold", [
    ("CLIENT", "PAUSE", 60_000, "WRITE"), ("CONFIG", "SET", "sync-replicas", 1, "sync-replicas-timeout", 60_000),
], ids=["pause", "replicas"])
def test_a_held_write_stalls_no_other_clients_read(cluster, hold):
    [node] = cluster.start(1)
    cluster.form(primaries=1)
    with Proxy("--cluster", node.endpoint, "--timeout", 60) as proxy, proxy.connect() as writer, proxy.connect(timeout=20) as reader:
        assert writer.ask("SET", "small", 1) == b"OK"
        node.run(*hold)
        before = int(proxy.info()["total_commands_processed"])
        writer.send(encode("SET", "page", 1))
        wait_for(lambda: int(proxy.info()["total_commands_processed"]) > before + 1)
        assert reader.ask("GET", "small") == b"1"
        assert reader.ask("KEYS", "s*") == [b"small"]
        node.run("CLIENT", "UNPAUSE")
        node.kill()


def test_a_full_disk_gives_other_clients_reads_and_misconf(cluster, folder):
    if subprocess.run(["mount", "-t", "tmpfs", "-o", "size=10m", "tmpfs", folder], capture_output=True).returncode:
        pytest.skip("this machine does not let us mount a tmpfs")
    try:
        [node] = cluster.start(1, {"dir": folder, "appendonly": "yes"})
        cluster.form(primaries=1)
        with Proxy("--cluster", node.endpoint, "--timeout", 600) as proxy:
            assert proxy.ask("SET", "small", 1) == b"OK"
            with contextlib.suppress(OSError):
                (folder / "filler").write_bytes(bytes(10 * MIB))
            reply = wait_for(lambda: (reply := proxy.ask("SET", "page", bytes(300_000))) != b"OK" and reply)
            assert "may or may not have run" in reply or reply.startswith("MISCONF")
            assert proxy.ask("GET", "small") == b"1"
            assert proxy.ask("SET", "small", 2).startswith("MISCONF")
        node.kill()
    finally:
        subprocess.run(["umount", "-l", folder])


def test_a_subscription_survives_a_relay_that_closes_idle_connections(cluster):
    [node] = cluster.start(1, {"cluster-announce-ip": "127.0.0.1", "cluster-port": free_port()})
    cluster.form(primaries=1)
    with Relay(node, idle_seconds=5) as relay:
        node.run("CONFIG", "SET", "cluster-announce-port", relay.port)
        with Proxy("--cluster", f"127.0.0.1:{relay.port}") as proxy, proxy.connect() as subscriber, proxy.connect() as other:
            subscriber.ask("SUBSCRIBE", "news")
            # The connection of this read is younger, and nothing keeps it open.
            assert other.ask("GET", "key") is None
            closes = relay.idle_closes
            wait_for(lambda: relay.idle_closes > closes)
            assert other.ask("PUBLISH", "news", "still here") == 1
            assert b"still here" in subscriber.read()
            assert other.ask("GET", "key") is None


def test_the_password_is_read_again_at_sighup(cluster, folder):
    [node] = cluster.start(1)
    cluster.form(primaries=1)
    file = folder / "password"
    file.write_text("old\n")
    with node.connect() as admin:
        admin.ask("ACL", "SETUSER", "default", "resetpass", ">old", ">new")
        with Proxy("--cluster", node.endpoint, "--password-file", file) as proxy, proxy.connect() as early:
            assert early.ask("GET", "a").startswith("NOAUTH")
            assert early.ask("AUTH", "old") == early.ask("SET", "a", 1) == b"OK"
            for content, line in [("", "keeping the old password"), ("new\r\n", "reloaded the password")]:
                file.write_text(content)
                proxy.process.send_signal(signal.SIGHUP)
                proxy.wait_for_log(line)
            admin.ask("ACL", "SETUSER", "default", "<old")
            admin.ask("CLIENT", "KILL", "USER", "default")
            with pytest.raises(ConnectionClosed):
                early.ask("GET", "a")
            with proxy.connect() as late:
                assert late.ask("AUTH", "old").startswith("WRONGPASS")
                assert late.ask("AUTH", "new") == b"OK"
                assert late.ask("GET", "a") == b"1"
            admin.ask("CONFIG", "RESETSTAT")
            eventually(lambda: re.search(rb"cmdstat_cluster\S*:calls=[1-9]", admin.ask("INFO", "commandstats")), "no polls")
        admin.ask("ACL", "SETUSER", "default", "nopass")


@pytest.mark.quick("1-MGET-30")
@pytest.mark.parametrize("clients, command, keys", [
    (1, "MGET", 30), (8, "MGET", 30), (1, "MGET", 2_400_000), (1, "SINTER", 2_400_000),
])
def test_the_peak_memory_is_three_times_the_limit_at_most(cluster, clients, command, keys):
    cluster.start(2, cores=1)
    cluster.form(primaries=2)
    for key in range(30):
        assert cluster.ask("SET", key, bytes(MIB)) == b"OK"
    with Proxy("--cluster", cluster.endpoints[0], "--client-buffer-mb", 32, "--total-buffer-mb", 32) as proxy:
        request, before = encode(command, *range(keys)), proxy.peak_rss()

        def send(_):
            with contextlib.suppress(OSError, ConnectionClosed), proxy.connect(timeout=60) as connection:
                connection.send(request)
                connection.read()

        with ThreadPoolExecutor(clients) as pool:
            list(pool.map(send, range(clients)))
        assert proxy.peak_rss() - before <= 3 * 32 * MIB
        assert proxy.ask("MGET", *range(8)) == [bytes(MIB)] * 8
