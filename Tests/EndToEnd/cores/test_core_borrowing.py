"""`core-borrowing` and `borrowed_turns` remain for programs that use them, and have no effect."""

import pytest

from support import settings
from support.slots import keys_on_each_core

pytestmark = pytest.mark.skipif(settings.is_redis(settings.CORONET), reason="Redis has no cores")


@pytest.mark.parametrize("value", ["yes", "no"])
def test_the_directive_is_accepted_and_no_turn_is_borrowed(start, value):
    node = start({"core-borrowing": value, "cpu-pinning": "no"}, cores=2)
    with node.connect() as client:
        assert client.ask("CONFIG", "GET", "core-borrowing")[1] == value.encode()
        assert client.ask("CONFIG", "SET", "core-borrowing", "yes") == b"OK"
        for count in range(1, 101):
            assert {client.ask("INCR", key) for key in keys_on_each_core(2, 1)} == {count}
    assert node.info("coronet")["borrowed_turns"] == "0"
