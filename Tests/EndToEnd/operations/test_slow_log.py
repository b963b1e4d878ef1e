"""SLOWLOG: every command once, and before whoever asks behind it hears of it."""

import pytest

from support.slots import keys_on_each_core

KEYS = keys_on_each_core(2, 2)
SETS = [(b"SET", key, b"v") for key in KEYS]


def _commands(entries) -> list:
    return [b" ".join(entry[3]) for entry in entries]


@pytest.fixture
def connection(start, cores):
    with start({"slowlog-log-slower-than": "0"}, cores=cores).connect() as connection:
        yield connection


def test_what_goes_from_shard_to_shard_is_logged_once(connection):
    for command in ("SCAN 0", "RANDOMKEY", "SCAN 0 COUNT 100"):
        connection.command("SLOWLOG", "RESET")
        connection.command(*command.split())
        assert _commands(connection.ask("SLOWLOG", "GET")) == [command.encode(), b"SLOWLOG RESET"]


def test_a_transaction_sees_its_own_commands(connection):
    connection.pipeline([("SLOWLOG", "RESET"), ("MULTI",), *SETS, ("SLOWLOG", "GET", "-1"), ("SLOWLOG", "LEN")])
    *_, entries, length = connection.ask("EXEC")
    assert sorted(_commands(entries)) == sorted([b"SLOWLOG RESET", b"MULTI", *map(b" ".join, SETS)])
    assert length == len(entries) + 1


def test_a_pipeline_sees_what_stands_in_front(connection):
    connection.pipeline([("SLOWLOG", "RESET"), *SETS, ("SLOWLOG", "RESET")])
    assert _commands(connection.ask("SLOWLOG", "GET")) == [b"SLOWLOG RESET"]
