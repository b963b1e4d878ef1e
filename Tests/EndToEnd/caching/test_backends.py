"""The Python package and the Ruby gem of Backends/, built and installed outside the checkout, under the real frameworks."""

import contextlib
import os
import shutil
import socket
import subprocess
import sys
from pathlib import Path

import pytest

from support import programs, settings
from support.stampede import Database, entrance, fresh_keys
from support.waiting import wait_for

BACKENDS = Path(__file__).parents[3] / "Backends"
CLIENTS = Path(__file__).parent / "backend_clients"


@pytest.fixture(scope="module", params=["node", pytest.param("proxy", marks=pytest.mark.long), "cluster"])
def cache(request):
    """The servers, and the arguments that tell an application about them."""
    with entrance("2cores" if request.param == "node" else "proxy") as servers:
        front = servers.nodes[0] if request.param == "cluster" else servers.front
        yield servers, [f"redis://127.0.0.1:{front.port}", request.param]


@pytest.fixture(scope="session")
def django(tmp_path_factory):
    folder = tmp_path_factory.mktemp("wheel")
    source = shutil.copytree(BACKENDS / "python", folder / "source")
    subprocess.run([sys.executable, "-m", "flit_core.wheel", "--outdir", folder, source], check=True, timeout=120)
    install = [sys.executable, "-m", "pip", "install", "--quiet", "--no-index", "--no-deps", "--target", folder / "site"]
    subprocess.run([*install, *folder.glob("*.whl")], check=True, timeout=120)
    # Tests/Versions/run chooses redis-py and Django by PYTHONPATH.
    path = os.pathsep.join(filter(None, [str(folder / "site"), os.environ.get("PYTHONPATH")]))
    return [sys.executable, CLIENTS / "django_app.py"], {"PYTHONPATH": path}


@pytest.fixture(scope="session")
def rails(tmp_path_factory):
    programs.require("ruby")
    folder = tmp_path_factory.mktemp("gem")
    source = shutil.copytree(BACKENDS / "ruby", folder / "source")
    environment = {"GEM_HOME": str(folder / "gems")}
    for words in (["build", "coronet-cache.gemspec", "--output", "built.gem"], ["install", "--local", "--no-document", "built.gem"]):
        subprocess.run(["gem", *words], cwd=source, env={**os.environ, **environment}, check=True, timeout=120)
    return ["ruby", CLIENTS / "rails_app.rb"], environment


@pytest.fixture(params=["django", "rails"])
def launch(request, cache, tmp_path):
    command, environment = request.getfixturevalue(request.param)
    with contextlib.ExitStack() as stack:
        def launch(*arguments):
            process = stack.enter_context(subprocess.Popen(
                list(map(str, [*command, *cache[1], *arguments])), cwd=tmp_path, stdout=subprocess.PIPE, text=True,
                env={**os.environ, **environment, "no_proxy": "127.0.0.1"}))
            stack.callback(process.kill)
            return process
        yield launch


@pytest.mark.quick("node-*")
def test_the_framework_checks_pass(launch):
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        process = launch("checks", closed.getsockname()[1])
        output = process.communicate(timeout=150)[0]
    assert process.returncode == 0, output


@pytest.mark.medium
@pytest.mark.each_value_once("node-rails")
def test_200_requests_of_two_processes_make_one_query(cache, launch):
    servers, key = cache[0], "herd:" + fresh_keys(1)[0]
    busy = servers.count("lease_busy_replies")
    with Database() as database:
        processes = [launch("herd", database.url, key, 100) for _ in range(2)]
        wait_for(lambda: database.queries and servers.count("lease_busy_replies") - busy >= 1000, seconds=90)
        database.finish.set()
        assert [word for process in processes for word in process.communicate(timeout=120)[0].split()] == ["row"] * 200
        assert len(database.queries) == 1


def check_python(django, script, *arguments):
    """Runs a file of checks on the installed package."""
    words = [sys.executable, CLIENTS / script, *map(str, arguments)]
    environment = {**os.environ, "PYTHONPATH": os.pathsep.join([django[1]["PYTHONPATH"], str(Path(__file__).parents[1])])}
    done = subprocess.run(words, env=environment, capture_output=True, text=True, timeout=1500 if settings.LONG else 500)
    assert done.returncode == 0, done.stderr


@pytest.mark.medium
def test_pages_are_cached_as_django_caches_them(cache, django):
    # The steps are prime, so that every value of each column of the table is used.
    steps = (1, 11) if settings.LONG else (23, 211)
    check_python(django, "django_pages.py", *cache[1], steps[cache[1][1] != "node"])


@pytest.mark.medium
def test_arguments_make_keys_of_their_own(node1, django):
    check_python(django, "python_keys.py", f"redis://127.0.0.1:{node1.port}", "node")


@pytest.mark.medium
def test_leases_end_and_stale_values_stay_stale(cache, django):
    if cache[1][1] != "node" and not settings.LONG:
        pytest.skip("the long tier runs this on a cluster")
    check_python(django, "django_leases.py", *cache[1], "long" if settings.LONG else "quick")


@pytest.mark.medium
def test_removals_and_client_errors_end_what_they_should(cache, django):
    check_python(django, "django_removals.py", *cache[1], "quick")


@pytest.mark.medium
def test_options_mean_what_they_do_in_djangos_backend(start, django, tmp_path_factory):
    path = tmp_path_factory.mktemp("unix") / "socket"
    check_python(django, "django_options.py", f"redis://127.0.0.1:{start({'unixsocket': str(path)}).port}", path)


@pytest.mark.medium
@pytest.mark.each_value_once("gevent-*", "asgi-direct")
@pytest.mark.parametrize("start_up", ["direct", "fork"])
@pytest.mark.parametrize("host", ["wsgi", "threads", "asgi", "gevent"])
def test_the_applications_code_runs_as_under_djangos_backend(node1, django, tmp_path, host, start_up):
    check_python(django, "django_hosts.py", f"redis://127.0.0.1:{node1.port}", host, start_up, tmp_path)


@pytest.mark.medium
@pytest.mark.parametrize("before", ["made", "used"])
@pytest.mark.parametrize("change", ["patch", "fork", "fork,patch"])
def test_a_cache_from_before_a_fork_or_gevents_patching_survives_a_time_out(start, django, before, change):
    node = start()
    check_python(django, "python_workers.py", f"redis://127.0.0.1:{node.port}", node.process.pid, before, change)
