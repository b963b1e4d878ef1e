"""Unchanged Django, Rails and node-redis programs under `stampede-prefix`, and the manual's lease recipes. All count queries."""

import contextlib
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from support import programs
from support.stampede import Database, entrance, fresh_keys
from support.swift_checks import calls
from support.waiting import wait_for

CLIENTS = Path(__file__).parent / "stampede_clients"
MANUAL = Path(__file__).parents[3] / "docs/stampede.md"
GOPATH = Path("/usr/share/gocode")
PROCESSES, REQUESTS = 2, 20
ALL = PROCESSES * REQUESTS
DJANGO = [sys.executable, CLIENTS / "django_app.py"]
RAILS = ["ruby", CLIENTS / "rails_app.rb"]
# The command up to the cache's address, and whether that is the Memcached port.
APPLICATIONS = {
    "django": ([*DJANGO, "django.core.cache.backends.redis.RedisCache"], False),
    "django-redis": ([*DJANGO, "django_redis.cache.RedisCache"], False),
    "django-memcached": ([*DJANGO, "django.core.cache.backends.memcached.PyMemcacheCache"], True),
    "rails": ([*RAILS, "redis"], False),
    "rails-memcached": ([*RAILS, "memcached"], True),
    "node-redis": (["node", CLIENTS / "node_app.js"], False),
}


@pytest.fixture(scope="module", params=["2cores", pytest.param("proxy", marks=pytest.mark.long)])
def cache(request):
    with entrance(request.param) as cache:
        yield cache


@contextlib.contextmanager
def fleet(command):
    """Runs the processes, and gives a function that returns all their pages."""
    environment = {**os.environ, "NODE_PATH": "/usr/share/nodejs", "no_proxy": "127.0.0.1"}
    with contextlib.ExitStack() as stack:
        processes = []
        for _ in range(PROCESSES):
            process = subprocess.Popen(list(map(str, command)), stdout=subprocess.PIPE, text=True, env=environment)
            processes.append(stack.enter_context(process))
            stack.callback(process.kill)

        def pages():
            words = [word for process in processes for word in process.communicate(timeout=120)[0].split()]
            assert [process.returncode for process in processes] == [0] * PROCESSES
            return words
        yield pages


def application(name, cache, database, key):
    command, is_memcached = APPLICATIONS[name]
    programs.require(str(command[0]))
    location = f"127.0.0.1:{cache.memcached[1]}" if is_memcached else f"redis://127.0.0.1:{cache.front.port}"
    return fleet([*command, location, database.url, key, REQUESTS])


@pytest.mark.quick("2cores-django", "2cores-rails-memcached")
@pytest.mark.parametrize("name", APPLICATIONS)
def test_an_unchanged_application_makes_one_query(cache, name):
    with Database() as database, application(name, cache, database, fresh_keys(1)[0]) as pages:
        cache.wait_for_waiting(ALL - 1)
        database.finish.set()
        assert pages() == ["row"] * ALL
        assert len(database.queries) == 1


@pytest.mark.medium
def test_outside_the_prefixes_every_request_queries(cache):
    with Database() as database, application("node-redis", cache, database, "other") as pages:
        wait_for(lambda: len(database.queries) == ALL, seconds=90)
        database.finish.set()
        assert pages() == ["row"] * ALL


def recipe_text(language):
    [text] = [block for block in re.findall(rf"```{language}\n(.*?)```", MANUAL.read_text(), re.DOTALL) if "LEASE.GET" in block]
    return text


@pytest.fixture(scope="module", params=["python", "python-text", "node", pytest.param("go", marks=pytest.mark.long)])
def recipe(request, tmp_path_factory):
    """A function from the arguments of a driver in `stampede_clients` to the command that runs the manual's recipe."""
    folder = tmp_path_factory.mktemp("recipe")
    if request.param == "node":
        programs.require("node")
        (folder / "main.js").write_text(recipe_text("js") + (CLIENTS / "recipe.js").read_text())
        return lambda *arguments: ["node", folder / "main.js", *arguments]
    if request.param == "go":
        if not shutil.which("go") or not (GOPATH / "src/github.com/gomodule/redigo").exists():
            pytest.skip("Go or redigo is not installed: run tuning/setup long")
        (folder / "cached.go").write_text("package main\n" + recipe_text("go"))
        shutil.copy(CLIENTS / "recipe.go", folder)
        environment = {**os.environ, "GO111MODULE": "off", "GOPATH": str(GOPATH), "CGO_ENABLED": "0"}
        subprocess.run(["go", "build", "-o", "main"], cwd=folder, env=environment, check=True, timeout=600)
        return lambda *arguments: [folder / "main", *arguments]
    (folder / "cached.py").write_text(recipe_text("python"))
    replies = "text" if request.param == "python-text" else "bytes"
    return lambda *arguments: [sys.executable, CLIENTS / "recipe.py", folder / "cached.py", *arguments, replies]


@pytest.mark.quick("2cores-python")
def test_a_recipe_makes_one_query_even_if_that_outlasts_a_wait(cache, recipe):
    def requests():
        return sum(calls(node, "lease.get") for node in cache.nodes)

    key, busy, before = "leased:" + fresh_keys(1)[0], cache.count("lease_busy_replies"), requests()
    with Database() as database, fleet(recipe(cache.front.port, database.url, key, REQUESTS)) as pages:
        wait_for(lambda: database.queries, seconds=90)
        # A slow query: the others are told `busy` more than once.
        wait_for(lambda: requests() >= before + 3 * ALL, seconds=90)
        wait_for(lambda: cache.count("lease_busy_replies") > busy)
        database.finish.set()
        assert pages() == ["row"] * ALL
        assert len(database.queries) == 1
    with cache.connect() as client:
        assert client.ask("GET", key) == b"row"


@pytest.mark.long
def test_a_recipe_passes_the_lease_on_when_its_query_fails(cache, recipe):
    key, released = "leased:" + fresh_keys(1)[0], cache.count("leases_released")
    with Database() as database, fleet(recipe(cache.front.port, database.url + "fail", key, 2)) as pages:
        database.finish.set()
        assert pages() == ["failed"] * 2 * PROCESSES
    assert cache.count("leases_released") - released == 2 * PROCESSES
