"""coronet bench --replay: the forms that a recording comes in, whole and damaged."""

import json
import os
import re
import select
import signal
from pathlib import Path

import pytest

from support.replay import ask, piped, record, recorded, replay, replay_as_text
from support.waiting import wait_for


@pytest.fixture
def log(redis, tmp_path):
    """Five lines: OK, three pushes and an ECHO."""
    return record(redis, tmp_path / "traffic.log", "RPUSH list one", r'RPUSH list "two\r\n"', "RPUSH list three")


def pushed(server):
    return ask(server, "LRANGE", "list", 0, -1)


@pytest.mark.parametrize("change", [
    lambda text: text.replace(b"\n", b"\r\n"), lambda text: text.removeprefix(b"OK\n"), lambda text: b"OK\n" + text + b"\n",
], ids=["CRLF", "without OK", "a second OK and an empty line"])
def test_forms_of_a_whole_recording(node1, log, change):
    log.write_bytes(change(log.read_bytes()))
    report = replay(node1, log)["replay"]
    assert (report["unreadable"], report["lastLineCutOff"]) == (0, False)
    assert pushed(node1) == [b"one", b"two\r\n", b"three"]


@pytest.mark.parametrize("missing", [b'"', b'ree"', b' "three"'])
def test_a_last_line_that_is_cut_off_is_not_sent(node1, log, missing):
    text = log.read_bytes()
    log.write_bytes(text[: text.index(b'"three"') + len(b'"three"')].removesuffix(missing))
    result = replay(node1, log)
    assert (result["replay"]["lastLineCutOff"], result["replay"]["unreadable"], result["errors"]) == (True, 0, 0)
    assert pushed(node1) == [b"one", b"two\r\n"]


def test_unreadable_lines_are_named_and_skipped(node1, log):
    ok, one, two, three, _ = log.read_bytes().splitlines()
    damaged = [b"Error: secret", one[:-1], one + b"x", one.replace(b"one", rb"\xZZ"), one.replace(b"[0", b"[x"), one.partition(b' "')[0],
               b"\0\xff" * 200_000]
    log.write_bytes(b"\n".join([ok, one, *damaged, two, *damaged, three, b""]))
    report = replay(node1, log, status=1)["replay"]
    assert (report["unreadable"], report["unreadableLines"]) == (14, [3, 4, 5, 6, 7, 8, 9, 11, 12, 13])
    assert pushed(node1) == [b"one", b"two\r\n", b"three"]
    said = replay_as_text(node1, log)
    assert "3, 4, 5" in said.output + said.errors and "secret" not in said.output + said.errors


@pytest.mark.parametrize("given", [b"", b"OK\n", b"NOAUTH Authentication required.\n"])
def test_a_recording_without_requests_fails(node1, given):
    assert replay_as_text(node1, "-", given=given).code == 1


@pytest.mark.parametrize("name", ["missing.log", "."])
def test_a_file_that_cannot_be_read_is_named(node1, tmp_path, name):
    result = replay_as_text(node1, tmp_path / name)
    assert result.code == 1 and str(tmp_path / name) in result.errors


def test_a_value_of_megabytes(redis, node1, tmp_path):
    value = bytes(range(256)) * 8192
    with recorded(redis, tmp_path / "large.log") as log:
        ask(redis, "SET", "large", value)
    replay(node1, log)
    assert ask(node1, "GET", "large") == value


def test_a_pipe_is_replayed_as_it_comes(node1, log):
    text = log.read_bytes()
    middle = text.index(b"two") + 4
    with piped(node1) as process:
        process.stdin.write(text[:middle])
        process.stdin.flush()
        wait_for(lambda: pushed(node1) == [b"one"], "the first line waits for the end of the input")
        output, _ = process.communicate(text[middle:], timeout=60)
    assert (process.returncode, json.loads(output)["operations"]) == (0, 4)
    assert pushed(node1) == [b"one", b"two\r\n", b"three"]


@pytest.mark.medium
def test_a_line_beyond_the_limit_is_skipped(node1, log):
    _, one, two, *_ = log.read_bytes().splitlines(keepends=True)
    with piped(node1) as process:
        process.stdin.write(one.removesuffix(b'"\n'))
        for _ in range(257):
            process.stdin.write(b"v" * (1 << 20))
        output, _ = process.communicate(b'"\n' + two, timeout=60)
    assert (process.returncode, json.loads(output)["replay"]["unreadableLines"]) == (1, [1])
    assert pushed(node1) == [b"two\r\n"]


def test_a_terminal_shows_progress_and_an_interrupt_gives_the_report(node1, log):
    screen, terminal = os.openpty()
    with open(screen, "rb", buffering=0) as shown, open(terminal, "wb"), piped(node1, errors=terminal) as process:
        process.stdin.write(log.read_bytes())
        process.stdin.flush()
        wait_for(lambda: len(pushed(node1)) == 3)
        wait_for(lambda: select.select([shown], [], [], 0)[0] and b"ops/s" in shown.read(4096), "no progress is shown")
        process.send_signal(signal.SIGINT)
        assert json.loads(process.stdout.read())["commands"]["rpush"]["operations"] == 3


@pytest.mark.medium
def test_memory_does_not_grow_with_the_recording(redis, node1, tmp_path):
    """Each round has 20,000 requests, in 3 MB, from 1,000 clients that no earlier round had."""
    _, store, count, _ = record(redis, tmp_path / "two.log", f"SET key {'v' * 200}", "INCR count").read_bytes().splitlines(keepends=True)
    clients = b"".join(re.sub(rb"127\.0\.0\.1:\d+", b"HOST:%d" % port, store + count) * 10 for port in range(1000))

    def peak_after(rounds):
        for number in rounds:
            process.stdin.write(clients.replace(b"HOST", b"10.0.0.%d" % number))
        process.stdin.flush()
        wait_for(lambda: ask(node1, "GET", "count") == b"%d" % (rounds.stop * 10_000), "the replay does not catch up", seconds=120)
        return int(re.search(r"VmHWM:\s+(\d+)", Path(f"/proc/{process.pid}/status").read_text())[1]) << 10

    with piped(node1, "--connections", 100) as process:
        early, late = peak_after(range(5)), peak_after(range(5, 50))
        output, _ = process.communicate(timeout=60)
    assert json.loads(output)["operations"] == 1_000_000
    # Less than ten bytes for each further request.
    assert late - early < 8 << 20
