"""A program that crashes is gone at once, and leaves a report that leads to the function."""

import json
import re
import signal
import subprocess

import pytest
from support import settings
from support.proxy import Proxy
from support.resp import encode
from support.server import Server

# Far less than the half minute that Swift's backtracer takes.
EXIT_SECONDS = 15


def crash(server):
    server.start()
    with server.connect() as connection:
        connection.send(encode("DEBUG", "SEGFAULT"))
        assert server.process.wait(EXIT_SECONDS) == -signal.SIGSEGV


@pytest.mark.parametrize("backtracer", ["", "enable=yes", "enable=no"])
def test_the_report_names_version_signal_core_and_functions(backtracer):
    server = Server(cores=2, environment={"SWIFT_BACKTRACE": backtracer} if backtracer else None)
    crash(server)
    log = server.log.read_text()
    assert len(re.findall(r"coronet \d\S+ crashed: SIGSEGV at address 0x\w+, in thread core-[01] ", log)) == 1, log
    assert re.search(r"#0 coronet\+0x\w+ coronet_crash\n", log) and re.search(r"#\d+ coronet\+0x\w+ \$s4Node", log), log


@pytest.mark.parametrize("form", ["plain", "json", "logfmt"])
def test_the_report_is_in_the_log_file_and_has_its_format(folder, form):
    server = Server(directives={"logfile": folder / "node.log", "log-format": form})
    crash(server)
    lines = [line for line in (folder / "node.log").read_text().splitlines() if "critical" in line]
    assert len(lines) > 3 and "crashed: SIGSEGV" in server.log.read_text()
    time = r"20\d\d-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z"
    for line in lines:
        if form == "json":
            assert list(json.loads(line)) == ["time", "level", "message"]
        else:
            assert re.fullmatch(f"{time} critical core=- .+" if form == "plain" else f'time={time} level=critical message="[^"]+"', line)


def test_the_addresses_of_a_stripped_program_lead_to_the_function(folder):
    subprocess.run(["strip", "--strip-all", "-o", folder / "coronet", settings.CORONET], check=True)
    server = Server(binary=str(folder / "coronet"))
    crash(server)
    address = re.search(r"#0 coronet\+(0x\w+)\n", server.log.read_text())[1]
    found = subprocess.run(["addr2line", "-f", "-e", settings.CORONET, address], capture_output=True, text=True, check=True)
    assert found.stdout.startswith("coronet_crash\n")


def assert_reported(server, number):
    server.start().process.send_signal(number)
    assert server.process.wait(EXIT_SECONDS) == -number
    assert f"crashed: {number.name} sent by process" in server.log.read_text()


@pytest.mark.parametrize("name", ["SIGILL", "SIGTRAP", "SIGABRT", "SIGBUS", "SIGFPE", "SIGSYS"])
def test_every_fatal_signal_is_reported(name):
    assert_reported(Server(), signal.Signals[name])


def test_the_proxy_reports_too(cluster):
    cluster.start(1)
    assert_reported(Proxy("--cluster", cluster.form(primaries=1).endpoints[0], "--cpus", 0), signal.SIGSEGV)


def test_only_a_client_that_may_debug_crashes_the_node(start):
    with start({"enable-debug-command": "no"}).connect() as connection:
        assert "not allowed" in connection.ask("DEBUG", "SEGFAULT")


@pytest.mark.parametrize(("at_start", "later"), [("no", None), ("yes", "no"), ("no", "yes")])
def test_the_report_can_be_turned_off(at_start, later):
    server = Server(directives={"crash-log-enabled": at_start})
    server.start()
    with server.connect() as connection:
        assert not later or connection.ask("CONFIG", "SET", "crash-log-enabled", later) == b"OK"
        connection.send(encode("DEBUG", "SEGFAULT"))
        assert server.process.wait(EXIT_SECONDS) == -signal.SIGSEGV
    assert ("crashed: SIGSEGV" in server.log.read_text()) == (later == "yes")
