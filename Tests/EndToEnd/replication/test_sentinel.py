"""Three stock sentinels, with the configuration that we ship, fail a Coronet primary over."""

from contextlib import suppress

from redis.sentinel import Sentinel

from support.replication import ask, assert_copies, follow, wait_for_link
from support.resp import ConnectionClosed
from support.sentinel import SentinelServer
from support.waiting import wait_for


def test_sentinels_promote_the_most_recent_replica(start):
    primary = start(cores=2)
    behind, ahead = follow(start(), primary), follow(start(cores=2), primary)
    with SentinelServer(primary) as a, SentinelServer(primary) as b, SentinelServer(primary) as c:
        wait_for(lambda: all("slaves=2,sentinels=3" in one.info("sentinel")["master0"] for one in (a, b, c)), seconds=60)
        sentinels = Sentinel([one.address for one in (a, b, c)], socket_timeout=10)
        client = sentinels.master_for("coronet")

        # The primary has no such user, so this replica cannot reconnect.
        ask(behind, "CONFIG", "SET", "masteruser", "nobody", "masterauth", "wrong")
        ask(behind, "CLIENT", "KILL", "TYPE", "master")
        wait_for_link(behind, "down")
        client.set("latest", "x" * 10_000)
        assert client.wait(1, 0) == 1
        primary.kill()
        ask(behind, "CONFIG", "SET", "masteruser", "", "masterauth", "")

        def announced():
            return {int(ask(one, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", "coronet")[1]) for one in (a, b, c)}

        wait_for(lambda: announced() == {ahead.port}, seconds=120)
        wait_for(lambda: all("status=ok" in one.info("sentinel")["master0"] for one in (a, b, c)), seconds=60)
        assert client.append("latest", "y") == 10_001
        primary.start()
        with suppress(ConnectionClosed, ConnectionResetError):  # Sentinel closes the clients of a node that it makes a replica.
            wait_for_link(primary)
        wait_for_link(primary)
        assert_copies(ahead, behind, primary)
