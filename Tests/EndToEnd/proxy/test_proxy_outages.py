"""The proxy while a shard is down, and while a primary hands over and restarts."""

import itertools
from concurrent.futures import ThreadPoolExecutor

import pytest

from support.acl import keyed_calls, table, with_keys
from support.cluster import eventually
from support.proxy import Proxy
from support.resp import Connection, encode, parse

READS = [
    "GET k", "GETS k", "MGET k k", "EXISTS k", "TTL k", "TYPE k", "STRLEN k", "HGET k f", "HMGET k f g", "HGETALL k", "LRANGE k 0 -1",
    "SMEMBERS k", "SINTER k k", "ZRANGE k 0 -1 WITHSCORES", "ZSCORE k m", "XRANGE k - +", "HSCAN k 0", "PFCOUNT k", "XREAD STREAMS k 0",
]


def test_reads_of_a_shard_that_is_down_are_misses(cluster):
    down, up = cluster.start(2, {"cluster-node-timeout": 600_000}, cores=1)
    cluster.form(primaries=2)
    key, absent = itertools.islice(down.keys(), 2)
    healthy = next(up.keys())
    with Proxy("--cluster", up, "--miss-after-ms", 100, "--timeout", 600) as proxy, proxy.connect(timeout=60) as watcher:
        assert proxy.ask("MSET", key, "value", healthy, "fine") == b"OK"
        assert watcher.ask("WATCH", key) == b"OK"
        wanted = {}
        for protocol in (2, 3):
            with down.connect(protocol=protocol) as direct:
                wanted[protocol] = direct.pipeline([line.replace("k", absent).split() for line in READS])
        with down.connect(protocol=3) as direct:
            reads = {words[0] for words, _, flags in table(direct) if b"readonly" in flags and b"noscript" not in flags}
            calls = [with_keys(call, key) for call in keyed_calls(direct) if call[0] in reads]

        def check_misses():
            for protocol in (2, 3):
                with proxy.connect(protocol=protocol, timeout=60) as client:
                    assert client.pipeline([line.replace("k", key).split() for line in READS]) == wanted[protocol]
            assert proxy.ask("LEASE.GET", key, 1000, "WAIT", 5000) == [b"busy", None, None]
            # On a loaded machine the healthy shard can be late too.
            eventually(lambda: proxy.ask("MGET", key, healthy) == [None, b"fine"], "the healthy shard is not read")
            with Connection(proxy.memcached_address, timeout=60) as client:
                client.send(f"get {key}\r\nmg {key} v\r\nmg {key} v q\r\nmn\r\n".encode())
                assert client.read_until(b"MN\r\n") == b"END\r\nEN\r\nMN\r\n"

        with proxy.connect(timeout=60) as writer, proxy.connect(timeout=60) as every_read:
            with down.frozen():
                watcher.send(encode("GET", key))
                writer.send(encode("INCR", f"{{{key}}}count") + encode("GET", f"{{{key}}}count"))
                every_read.send(b"".join(encode(*call) for call in calls))
                check_misses()
            assert len(every_read.read_many(len(calls))) > 50
            assert parse(watcher.read()) == b"value" and writer.read() == b":1\r\n"
        eventually(lambda: proxy.ask("GET", key) == b"value", "the shard is not read again")
        down.kill()
        check_misses()
        assert int(proxy.info("proxy")["proxy_forced_misses"]) >= 4 * len(READS)


@pytest.mark.long
@pytest.mark.parametrize("traffic", ["keys", "publish"])
def test_a_primary_hands_over_and_restarts_without_an_error(cluster, traffic):
    primary, other, _, replica = cluster.start(4, {"core-ports": "yes"})
    cluster.form(primaries=3)
    key = next(primary.keys())

    def restart(node):
        node.is_expected_up = False
        with node.connect(timeout=60) as connection:
            connection.send(encode("SHUTDOWN", "FAILOVER"))
            assert connection.read_to_close() == b""
        node.process.wait(60)
        node.start()
        cluster.settle()

    counts = itertools.count(1)
    with Proxy("--cluster", other, "--split-transactions") as proxy, ThreadPoolExecutor() as pool:
        with proxy.connect(timeout=60) as client, proxy.connect(timeout=120) as worker:
            if traffic == "keys":
                worker.send(encode("BLPOP", f"{{{key}}}jobs", 0))
            for node in (primary, replica):
                restarting = pool.submit(restart, node)
                while not restarting.done():
                    # PUBLISH is never redirected, so only the topology tells the proxy.
                    assert client.ask("PUBLISH", "news", 1) == 0
                    if traffic == "keys":
                        count = next(counts)
                        lines = [["INCR", key], ["GET", key], ["MULTI"], ["INCR", "a"], ["INCR", "b"], ["EXEC"], ["DBSIZE"]]
                        replies = list(map(parse, client.pipeline(lines)))
                        assert replies[:2] + replies[5:] == [count, b"%d" % count, [count, count], 3]
                restarting.result()
            if traffic == "keys":
                assert client.ask("LPUSH", f"{{{key}}}jobs", "job") == 1 and parse(worker.read())[1] == b"job"
