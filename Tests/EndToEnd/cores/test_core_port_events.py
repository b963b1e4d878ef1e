"""A client that subscribes on every core port gets each keyspace event once."""

import contextlib

import pytest

from support.resp import Connection, parse
from support.slots import keys_on_each_core

CORES = 4
KEYS = keys_on_each_core(CORES, 5)


@pytest.mark.parametrize("subscription", [("SUBSCRIBE", "__keyevent@0__:set"), ("PSUBSCRIBE", "__keyevent@*")], ids=["channel", "pattern"])
def test_a_core_port_has_the_events_of_its_keys_and_the_main_port_has_all(start, subscription):
    node = start({"core-ports": "yes", "notify-keyspace-events": "E$", "cpu-pinning": "no"}, cores=CORES)
    ports = map(int, node.info("coronet")["core_ports"].split(","))
    expected = {node.port: KEYS} | {port: KEYS[core::CORES] for core, port in enumerate(ports)}
    with contextlib.ExitStack() as stack, node.connect() as writer:
        subscribers = {port: stack.enter_context(Connection(("127.0.0.1", port))) for port in expected}
        for subscriber in subscribers.values():
            assert subscriber.ask(*subscription)[-1] == 1
            assert subscriber.ask("SUBSCRIBE", "news")[-1] == 2
        for key in KEYS:
            assert writer.ask("SET", key, 1) == b"OK"
        for port, subscriber in subscribers.items():
            assert sorted(parse(event)[-1] for event in subscriber.read_many(len(expected[port]))) == sorted(expected[port])
        # Other messages still reach every port.
        assert writer.ask("PUBLISH", "news", "end") == len(subscribers)
        assert all(parse(subscriber.read()) == [b"message", b"news", b"end"] for subscriber in subscribers.values())
