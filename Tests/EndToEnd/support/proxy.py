"""`coronet proxy` as a test server."""

import collections
import contextlib
import itertools
import re
import select

from .ports import free_port
from .resp import encode, parse
from .server import Server
from .waiting import wait_for

# The rights that docs/acl.md gives the proxy's own user, and the options that make a proxy use it.
OWN_USER = ["proxy", "on", ">secret", "+info", "+cluster|info", "+cluster|nodes"]
AS_OWN_USER = ["--user", "proxy", "--password", "secret"]
# For each node, by docs/proxy.md.
SCRIPT_CONNECTIONS_MAX = 8


class Proxy(Server):
    def __init__(self, *options, environment=None):
        super().__init__(environment={"REDISCLI_AUTH": "", **(environment or {})})
        self.options = options
        self.memcached_address = ("127.0.0.1", free_port())

    def arguments(self):
        return [self.binary, "proxy", *map(str, ["--port", self.port, "--memcached-port", self.memcached_address[1], *self.options])]

    def ask(self, *command):
        with self.connect(timeout=60) as connection:
            return connection.ask(*command)

    def log_in(self, user):
        connection = self.connect(timeout=60)
        assert connection.ask("AUTH", user, "secret") == b"OK"
        return connection

    def stop(self):
        assert super().stop() == 0, self.log_end()


def has_reply(connection):
    poll = select.poll()
    poll.register(connection.socket, select.POLLIN)
    return bool(connection.buffer or poll.poll(0))


def read_until_message(subscriber, text):
    while parse(subscriber.read())[2] != text:
        pass


def script_connections_max(node):
    return SCRIPT_CONNECTIONS_MAX + node.cores * (dict(node.directives).get("core-ports") == "yes")


def connections_by_user(node):
    return collections.Counter(re.findall(r" user=(\S+)", node.run("CLIENT", "LIST").decode()))


def connections_added_by_held_scripts(proxy, node, user):
    """How many more connections the user has to the node after scripts have piled up there than after plain reads and writes."""
    def micros():
        return int(node.info("server")["server_time_usec"])

    keys = list(itertools.islice(node.keys("held"), 48))
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(proxy.log_in(user)) for _ in keys]
        for command, key in itertools.product(("DEL", "EXISTS"), keys):
            assert clients[0].ask(command, key) == 0
        before = connections_by_user(node)[user]
        node.run("CLIENT", "PAUSE", 600_000, "WRITE")
        for client, key in zip(clients, keys, strict=True):
            client.send(encode("EVAL", "return redis.call('DEL', KEYS[1])", 1, key))
            # The proxy opens another connection once a script has waited for 5 ms.
            due = micros() + 6000
            wait_for(lambda due=due: micros() > due, every=0.006)
        node.run("CLIENT", "UNPAUSE")
        assert [client.read() for client in clients] == [b":0\r\n"] * len(keys)
        return connections_by_user(node)[user] - before
