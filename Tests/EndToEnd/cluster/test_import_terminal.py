"""What the operator of an import types and reads."""

import signal

from support import settings
from support.cluster import admin, admin_running
from support.importing import AT_ONCE, arguments, endpoint, run, run_import


def test_ctrl_c_finishes_it_although_the_reader_of_its_output_has_ended(start):
    """Ctrl-C reaches every process of `coronet ... | tee`."""
    source, target = start(AT_ONCE, binary=settings.REDIS), start()
    with admin_running(*arguments(target, source, "--follow")) as tool:
        assert any("Caught up" in line for line in tool.stdout)
        tool.stdout.close()
        run(source, "SET last 1")
        tool.send_signal(signal.SIGINT)
        assert tool.wait(60) == 0
    assert run(target, "GET last") == [b"1"]


def test_a_missing_password_is_answered_with_the_option_of_its_side(start):
    locked, unlocked = start({"requirepass": "secret"}), start()
    of_source, of_target = run_import(unlocked, locked, status=1), run_import(locked, unlocked, status=1)
    assert "--from-password" in of_source and "--password" not in of_source
    assert "--password" in of_target and "--from-password" not in of_target


def test_a_source_without_a_port_is_a_mistake_in_the_command_line(start):
    assert "--from" in admin("import", endpoint(start()), "--from", "redis://127.0.0.1", status=64).splitlines()[0]
