"""`coronet top`, in tmux and without a terminal."""

import os
import re
import shlex
import subprocess

import pytest
from support import settings
from support.key_groups import PREFIX, SIZED, give_a_curve
from support.metrics import traffic
from support.ports import free_port
from support.waiting import wait_for


class Terminal:
    """A shell in a tmux server of the test's own."""

    def __init__(self, socket):
        self.socket = socket
        self.tmux("-f", "/dev/null", "new-session", "-d", "-x", 120, "-y", 30, "env -u REDISCLI_AUTH PS1='$ ' sh")

    def tmux(self, *arguments):
        return subprocess.check_output(["tmux", "-S", self.socket, *map(str, arguments)], text=True, timeout=60)

    def top(self, *arguments):
        line = shlex.join([str(settings.CORONET), "top", "--interval", "0.3", *map(str, arguments)])
        self.tmux("send-keys", f"before=$(stty -g); {line}; echo exit=$?; [ $before = $(stty -g) ] && echo tty=$((6 * 7))", "Enter")

    def shows(self, pattern):
        try:
            return wait_for(lambda: re.search(pattern, self.tmux("capture-pane", "-p"), flags=re.MULTILINE), seconds=60, every=0.2)
        except AssertionError:
            raise AssertionError(f"no {pattern!r} in\n{self.tmux('capture-pane', '-p')}") from None

    def is_restored(self):
        self.shows(r"exit=0\ntty=42")
        return self.tmux("display-message", "-p", "#{alternate_on} #{cursor_flag} #{wrap_flag}") == "0 1 1\n"


@pytest.fixture
def terminal(tmp_path):
    terminal = Terminal(tmp_path / "tmux")
    yield terminal
    terminal.tmux("kill-server")


def once(*arguments, status=0):
    done = subprocess.run([settings.CORONET, "top", "--interval", "0.2", *map(str, arguments)], stdin=subprocess.DEVNULL,
                          capture_output=True, text=True, timeout=60, env={**os.environ, "REDISCLI_AUTH": ""})
    assert done.returncode == status, done.stderr
    return done.stdout + done.stderr


def test_it_follows_a_cluster_through_the_loss_of_the_node_it_was_given(cluster, terminal):
    first, second, _, replica = cluster.start(4)
    cluster.form(primaries=3)
    key = next(second.keys())
    second.run("SET", key, 1)
    terminal.top(first.endpoint)
    terminal.shows("4 of 4 nodes up, 16384 of 16384 slots served")
    terminal.shows(rf"^{first.endpoint} +primary +ok .* 5461\n {replica.endpoint} +replica +ok .*[KM] +[\d.]+(ms|s)? ")
    terminal.shows(rf"^NODE +CORE +OPS/S +HOPS/S(.*\n)+{first.endpoint} +0 .*%.*\n +1 .*%")
    with traffic(second, ("GET", key)):
        terminal.shows(rf"^{second.endpoint} +primary +ok +([\d.]+k|\d\d+) +100% +[\d.]+[um]s ")

    terminal.tmux("resize-window", "-x", 60, "-y", 8)
    terminal.shows(r"\Acoronet top(.*\n){7}q quit .* lines 1-7 of")
    terminal.tmux("send-keys", "Down", "Down")
    terminal.shows("lines 3-9 of")
    terminal.tmux("resize-window", "-x", 120, "-y", 30)

    with cluster.detecting_failures():
        with first.frozen():
            terminal.shows(rf"^{replica.endpoint} +primary +ok .* 5461$")
            terminal.shows(rf"^{first.endpoint} +primary +failed")
        terminal.shows(rf"^ {first.endpoint} +replica +ok")
    terminal.tmux("send-keys", "q")
    assert terminal.is_restored()


def test_it_fits_80_columns(cluster, terminal):
    [node] = cluster.start(1, {"maxmemory": "100mb"})
    cluster.form(primaries=1)
    terminal.tmux("resize-window", "-x", 80, "-y", 24)
    terminal.top(node.endpoint)
    terminal.shows(rf"^NODE +ROLE .* MEMORY +LAG .*SLOTS *\n{node.endpoint} +primary +ok .* 16384$")
    terminal.shows(r" 1 .*% +\[.{10}\]$")


def test_a_key_name_cannot_control_the_terminal(start, terminal):
    node = start({"requirepass": "secret", "hotkeys-min-rate": 10})
    terminal.top(f"127.0.0.1:{node.port}", "--password", "secret")
    with traffic(node, ("GET", b"\x1b]2;title\x07\x1b[2J\n\x9b"), password="secret"):
        terminal.shows(r"HOT KEY\n.* " + re.escape(r"\x1b]2;title\x07\x1b[2J\x0a\x9b"))
    terminal.tmux("send-keys", "C-c")
    assert terminal.is_restored()


@pytest.mark.parametrize("binary", [settings.CORONET, settings.REDIS], ids=["coronet", "redis"])
def test_without_a_terminal_it_prints_a_primary_and_its_replica_once(start, binary):
    primary = start({"repl-diskless-sync-delay": 0, "core-ports": "yes"}, binary=binary)
    replica = start({"replicaof": list(primary.address)}, binary=binary)
    wait_for(lambda: replica.info("replication")["master_link_status"] == "up")
    text = once(f"localhost:{primary.port}")
    assert re.search(rf"^127.0.0.1:{primary.port} +primary +ok .*\n 127.0.0.1:{replica.port} +replica +ok", text, flags=re.MULTILINE), text
    assert "2 of 2 nodes up\n" in text and "\x1b" not in text


def test_errors_name_their_cause(start):
    node = start({"requirepass": "secret"})
    assert "a password is required" in once(f"127.0.0.1:{node.port}", status=1)
    assert "Connection refused" in once(f"127.0.0.1:{free_port()}", status=1)
    assert "--interval must be" in once(f"127.0.0.1:{node.port}", "--interval", "nan", status=64)


def test_key_groups_and_the_curve_are_summed_over_a_cluster(cluster):
    first, second = cluster.start(2, SIZED)
    cluster.form(primaries=2)
    for node in (first, second):
        give_a_curve(node, next(node.keys(PREFIX)))
    text = once(first.endpoint)
    assert re.search(rf"(?m)^pages +2 +\d+B +2\.0M +- .*{re.escape(PREFIX)}$", text), text
    assert re.search(r"MEMORY +32\.0M +64\.0M +128M \(now\) +256M +512M\nestimated hit rate( +100%){5}", text), text


def test_a_key_that_is_only_the_most_requested_is_not_called_hot(start):
    node = start({"hotkeys-min-rate": 1_000_000})
    with traffic(node, ("GET", "lukewarm")), node.connect() as connection:
        wait_for(lambda: connection.ask("HOTKEYS"), "the key is not sampled")
        view = subprocess.run([settings.CORONET, "top", f"127.0.0.1:{node.port}", "--once"], capture_output=True, text=True, check=True)
    assert "primary" in view.stdout and "lukewarm" not in view.stdout
