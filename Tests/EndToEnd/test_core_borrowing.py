"""core-borrowing: a core runs short commands on a sleeping core's shard instead of waking it."""

import pytest

from support import settings
from support.bench import bench, good
from support.slots import keys_on_each_core
from support.waiting import wait_for

pytestmark = pytest.mark.skipif(settings.is_redis(settings.CORONET), reason="Redis has no cores")


def borrowed(node):
    return int(node.info("coronet")["borrowed_turns"])


@pytest.mark.parametrize("backend", ["auto", "epoll"])
def test_switching_it_on_and_off(start, backend):
    node = start({"core-borrowing": "no", "io-backend": backend, "cpu-pinning": "no"}, cores=2)
    keys = keys_on_each_core(2, 1)
    with node.connect() as client:

        def count_both():
            assert len({client.ask("INCR", key) for key in keys}) == 1

        for _ in range(100):
            count_both()
        assert borrowed(node) == 0
        assert client.ask("CONFIG", "SET", "core-borrowing", "yes") == b"OK"
        wait_for(lambda: count_both() or borrowed(node) > 0, "no core is borrowed")


@pytest.mark.parametrize("directives", [{}, {"appendonly": "yes"}], ids=["plain", "aof"])
def test_many_threads_on_few_processors(start, directives):
    """Borrowers lose their CPU while they hold a core."""
    node = start({"cpu-pinning": "no", **directives}, cores=6)
    result = good(bench(node.port, "--populate", "--verify", "--keys", 2000, "--mix", "get=40,set=20,mget=10,incr=10,del=5,setex=15",
                        "--mget-keys", 5, "--value-size", "32-500", "--requests", 30_000))
    assert result["operations"] == 30_000
    assert borrowed(node) > 0
