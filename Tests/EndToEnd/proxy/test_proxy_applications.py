"""Small real applications give the same output on a node and through the proxy, with the flags that docs/proxy.md names."""

import contextlib
import os
import subprocess
import sys
from dataclasses import dataclass, field
from pathlib import Path

import pytest

from support.cluster import Cluster
from support.programs import require
from support.proxy import Proxy

HERE = Path(__file__).parent
DEBIAN_PYTHON = "/usr/bin/python3"
PYPI_PYTHON = str(HERE.parents[2] / ".build-tests/job-queues/bin/python")
SPLIT = ("--split-transactions",)


@dataclass
class Application:
    command: list
    output: str
    flags: tuple = ()
    worker: list | None = None
    folder: str = "applications"
    is_long: bool = True
    # Succeeds where `tuning/setup long` has installed the library.
    probe: list | None = None
    environment: dict = field(default_factory=dict)


APPLICATIONS = {
    "django": Application([sys.executable, "django_cache.py", "built-in"], "True True False 3 made 150 True None 0", SPLIT, is_long=False),
    "django-redis": Application(
        [sys.executable, "django_cache.py", "django-redis"], "True True False 3 made 150 True 150 True None 0", SPLIT),
    "redis-py-cache": Application([sys.executable, "redis_py_cache.py"], "20 fresh fresh", is_long=False),
    "redis-py-locks": Application([sys.executable, "redis_py_locks.py"], "20 20 0"),
    "rate-limiter": Application([sys.executable, "rate_limiter.py"], "35 30", SPLIT),
    "node-redis": Application(["node", "node_redis.js"], "2 2 10 90 queued mail", SPLIT),
    "php-sessions": Application(["php", "php_sessions.php"], "60 5", is_long=False),
    "rails": Application(
        ["ruby", "rails_cache.rb"], "true built built 3 10 0 true false true", probe=["ruby", "-e", "gem 'activesupport'"]),
    "rq": Application(
        [DEBIAN_PYTHON, "rq_jobs.py"], "55 True 6", ("--split-watched-transactions",), probe=[DEBIAN_PYTHON, "-c", "import rq"]),
    "celery": Application(
        [DEBIAN_PYTHON, "celery_jobs.py"], "49 2470", SPLIT, folder="../clients/job_queues",
        worker=[DEBIAN_PYTHON, "-m", "celery", "-A", "celery_jobs", "worker", "--pool", "solo", "--without-mingle"]),
    "rq-from-pypi": Application([PYPI_PYTHON, "rq_jobs.py"], "55 True 6", environment={"RQ_KEY_PREFIX": "{rq}"}),
    "rq-from-pypi-one-queue": Application(
        [PYPI_PYTHON, "rq_one_queue.py"], "102 True 8 1", is_long=False, environment={"RQ_KEY_PREFIX": "{rq}"}),
    "celery-from-pypi": Application(
        [PYPI_PYTHON, "celery_jobs.py"], "49 2470", folder="../clients/job_queues", environment={"KEY_PREFIX": "{celery}:"},
        worker=[PYPI_PYTHON, "-m", "celery", "-A", "celery_jobs", "worker", "--pool", "solo"]),
    "sidekiq": Application(
        ["ruby", "sidekiq_jobs.rb"], "2870 0", SPLIT, folder="../clients/job_queues",
        worker=["sidekiq", "-r", "./sidekiq_jobs.rb", "-c", "4", "-q", "urgent", "-q", "default"]),
}
CASES = [pytest.param(each, id=name, marks=[pytest.mark.long] if each.is_long else []) for name, each in APPLICATIONS.items()]


@pytest.fixture(scope="module")
def nodes():
    with Cluster() as cluster:
        cluster.start(3, {"core-ports": "yes"})
        yield cluster.form(primaries=3).nodes


def check(application, server, folder):
    require(application.command[0])
    if application.probe and subprocess.run(application.probe, capture_output=True, timeout=60).returncode:
        pytest.skip("its library is not installed: run tuning/setup long")
    settings = {"REDIS_URL": f"redis://127.0.0.1:{server.port}/0", "NODE_PATH": "/usr/share/nodejs"}
    options = {"cwd": HERE / application.folder, "env": {**os.environ, **settings, **application.environment}}
    log = folder / "worker.log"
    with contextlib.ExitStack() as stack:
        output = stack.enter_context(log.open("w"))
        if application.worker:
            stack.callback(stack.enter_context(subprocess.Popen(application.worker, stdout=output, stderr=output, **options)).kill)
        result = subprocess.run(application.command, capture_output=True, text=True, timeout=120, **options)
    assert (result.returncode, result.stdout.split()) == (0, application.output.split()), result.stderr + log.read_text()


@pytest.mark.long
@pytest.mark.parametrize("application", CASES)
def test_on_a_node(application, start, folder):
    check(application, start(cores=2), folder)


@pytest.mark.quick("redis-py-cache", "php-sessions")
@pytest.mark.parametrize("application", CASES)
def test_through_the_proxy(application, nodes, folder):
    with Proxy("--cluster", nodes[0], *application.flags) as proxy:
        assert proxy.ask("FLUSHALL") == b"OK"
        check(application, proxy, folder)
