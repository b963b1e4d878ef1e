"""Libraries that depend on scripts, under concurrency, against a node of two cores."""

import subprocess
from concurrent.futures import ThreadPoolExecutor

import django.conf
import django_redis.cache
import pytest
import redis as redis_py

PHP_SESSION = """
session_id('shared');
for ($round = 0; $round < $argv[1]; $round++) {
    session_start() or exit(1);
    $count = $_SESSION['count'] = ($_SESSION['count'] ?? 0) + 1;
    session_write_close();
}
echo $count;
"""


@pytest.fixture
def node2(start):
    return start(cores=2)


def in_parallel(count, work):
    with ThreadPoolExecutor(count) as pool:
        return list(pool.map(lambda _: work(), range(count)))


def test_redis_py_lock(node2):
    client = redis_py.Redis(*node2.address)

    def count():
        for _ in range(25):
            with client.lock("a", timeout=60, sleep=0.001) as lock:
                client.set("b", int(client.get("b") or 0) + 1)
                assert lock.extend(1) and lock.reacquire()

    in_parallel(4, count)
    assert client.get("b") == b"100"
    lost = client.lock("a")
    assert lost.acquire()
    client.set("a", "another owner")
    with pytest.raises(redis_py.exceptions.LockNotOwnedError):
        lost.release()


def test_django_redis_counts_every_increment(node2):
    if not django.conf.settings.configured:
        django.conf.settings.configure()
    cache = django_redis.cache.RedisCache(f"redis://127.0.0.1:{node2.port}/1", {})
    cache.set("hits", 0)
    in_parallel(8, lambda: [cache.incr("hits") for _ in range(100)])
    assert cache.get("hits") == 800
    with pytest.raises(ValueError, match="not found"):
        cache.incr("missing")


def test_php_session_locking(node2):
    options = {
        "session.save_handler": "redis", "session.save_path": f"'tcp://127.0.0.1:{node2.port}'", "session.use_cookies": 0,
        "redis.session.locking_enabled": 1, "redis.session.lock_retries": 20000, "redis.session.lock_wait_time": 1000,
    }
    command = ["php", *(f"-d{name}={value}" for name, value in options.items()), "-r", PHP_SESSION, "25"]
    runs = in_parallel(4, lambda: subprocess.run(command, capture_output=True, text=True, check=True, timeout=90))
    assert [run.stderr for run in runs] == [""] * 4
    assert max(int(run.stdout) for run in runs) == 100
    assert redis_py.Redis(*node2.address).keys("*LOCK") == []
