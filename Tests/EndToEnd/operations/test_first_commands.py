"""What a new user types first, and what the program answers."""

import subprocess

import pytest

from support import settings
from support.server import free_port


def run(*arguments):
    done = subprocess.run([settings.CORONET, *arguments], capture_output=True, text=True, timeout=60)
    return done.returncode, done.stdout + done.stderr


@pytest.mark.parametrize(
    ("name", "value"),
    [("port", "6391"), ("port", "70000"), ("save", ""), ("save", "60 1"), ("requirepass", "a=b 'c"), ("timeout", "a=b")],
)
def test_an_equals_sign_is_as_good_as_a_second_argument(name, value):
    assert run("node", f"--{name}={value}", "--check-config") == run("node", f"--{name}", value, "--check-config")


def test_a_value_may_look_like_a_directive():
    assert run("node", "--requirepass", "--port=x", "--check-config")[0] == 0
    assert run("node", "--requirepass a=b", "--check-config")[0] == 0


@pytest.mark.parametrize("arguments", [["redis.conf"], ["/etc/redis/6379"], ["--port", "6390"], ["--port=6390"]])
def test_arguments_of_a_server_point_to_node(arguments):
    code, said = run(*arguments)
    assert code == 64 and "coronet node [redis.conf]" in said


def test_short_help_fits_a_screen():
    code, said = run("node", "-h")
    assert code == 0 and len(said.splitlines()) <= 24 and "coronet node --maxmemory" in said
    assert "tcp-backlog" in run("node", "--help")[1]


@pytest.mark.parametrize("name", ["maxmemory", "maxmemory-clients"])
def test_a_wrong_unit_names_the_right_ones(name):
    code, said = run("node", f"--{name}", "1gib", "--check-config")
    assert code == 1 and "kb, mb or gb" in said


def test_bench_prints_no_figures_for_a_closed_port():
    code, said = run("bench", "--port", str(free_port()), "--duration", "1")
    assert code == 1 and "Connection refused" in said and "p99" not in said


def test_top_has_a_default_address():
    assert "127.0.0.1:6379" in run("top", "--help")[1]


def test_a_repair_has_one_verdict(tmp_path):
    path = tmp_path / "appendonly.aof"
    path.write_bytes(b"*3\r\n$3\r\nSET\r\n$1\r\na\r\n$1\r\nb\r\n*3\r\n$3\r\nSE")
    code, said = run("check", "aof", str(path), "--fix")
    assert code == 0 and "1 record," in said and "damaged" not in said and said.endswith("\nvalid\n")


@pytest.mark.parametrize(("name", "version"), [(b"get", b"1.0.0"), (b"lease.get", b"0.1.0"), (b"tag.set", b"0.2.0")])
def test_our_commands_are_dated_by_our_versions(node1, name, version):
    with node1.connect(protocol=3) as connection:
        assert connection.ask("COMMAND", "DOCS", name)[name][b"since"] == version
