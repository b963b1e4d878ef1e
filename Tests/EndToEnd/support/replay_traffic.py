"""Seeded traffic of several clients, to be recorded. One command runs at a time, so the recorded order is the real one."""

import contextlib
import random
import socket

from .resp import Connection, ErrorReply, encode
from .server import Server
from .waiting import wait_for

SCRIPT = "redis.call('rpush', KEYS[1], ARGV[1]) return redis.call('lrange', KEYS[1], -2, -1)"
AWKWARD = [b"", b'"', b"\\", b'a" "b', b"\\x41", b"\r\n", b"\a\b\t\0", b'] "', bytes(range(256)), "grüße".encode(), b"long\xff" * 4000]
# A word in braces is drawn anew: a key of that type, a value, a member or a number.
COMMANDS = [
    "SET {string} {value}", "GET {string}", "APPEND {string} {value}", "MGET {string} {string}", "MSET {string} {value} {string} {value}",
    "DEL {string}", "INCRBY {counter} {number}", "HSET {hash} {member} {value}", "HGETALL {hash}", "HKEYS {hash}", "HRANDFIELD {hash}",
    "SADD {set} {member} {member}", "SMEMBERS {set}", "SUNION {set} {set}", "SRANDMEMBER {set}", "SSCAN {set} 0", "RPUSH {list} {value}",
    "LPOP {list}", "LRANGE {list} 0 -1", "ZADD {zset} {number} {member}", "ZRANGE {zset} 0 -1 WITHSCORES", "KEYS *", "SCAN 0", "RANDOMKEY",
    "TIME", "EXPIREAT {counter} 4000000000", "PTTL {counter}", "PUBLISH news {value}", "EVAL {script} 1 {list} {value}",
    "EVALSHA {sha} 1 {list} {value}",
]


def has_ipv6() -> bool:
    try:
        socket.create_server(("::1", 0), family=socket.AF_INET6).close()
    except OSError:
        return False
    return True


class IPv6Connection(Connection):
    def __init__(self, port: int) -> None:
        self.address, self.timeout, self.buffer = ("::1", port), 60, bytearray()
        self.socket = socket.create_connection(self.address, self.timeout)


class Traffic:
    """The server listens on its `unixsocket`, and on ::1 if the machine has that."""

    def __init__(self, server: Server, seed: int) -> None:
        print(f"seed {seed}")
        self.server, self.dice, self.sha = server, random.Random(seed), b""

    def run(self, steps: int) -> None:
        with contextlib.ExitStack() as stack:
            self.clients = [stack.enter_context(self.server.connect()) for _ in range(3)]
            self.clients.append(stack.enter_context(Connection(str(dict(self.server.directives)["unixsocket"]))))
            if has_ipv6():
                self.clients.append(stack.enter_context(IPv6Connection(self.server.port)))
            self.sha = self.ask(self.clients[0], "SCRIPT", "LOAD", SCRIPT)
            subscriber = stack.enter_context(self.server.connect())
            self.ask(subscriber, "SUBSCRIBE", "news")
            kinds = [self.plain, self.select, self.transaction, self.watch, self.block]
            for step in self.dice.choices(kinds, [80, 4, 8, 6, 2], k=steps):
                step(*self.dice.sample(self.clients, 2))

    def ask(self, client: Connection, *command: object):
        reply = client.ask(*command)
        assert not isinstance(reply, ErrorReply), (command, reply)
        return reply

    def word(self, pattern: str) -> object:
        dice = self.dice
        match pattern:
            case "{value}":
                return dice.choice(AWKWARD) if dice.random() < 0.3 else dice.randbytes(dice.randrange(20))
            case "{member}":
                return b"m\xfe%d" % dice.randrange(30)
            case "{number}":
                return dice.randrange(-100, 100)
            case "{script}":
                return SCRIPT
            case "{sha}":
                return self.sha
        return f'{pattern[1:-1]} "\n{dice.randrange(3)}' if pattern[0] == "{" else pattern

    def plain(self, client: Connection, _: Connection) -> None:
        self.ask(client, *map(self.word, self.dice.choice(COMMANDS).split()))

    def select(self, client: Connection, _: Connection) -> None:
        self.ask(client, "SELECT", self.dice.choice([0, 1, 15]))

    def transaction(self, client: Connection, other: Connection) -> None:
        """The other client's commands run while it is being queued."""
        self.ask(client, "MULTI")
        for _ in range(self.dice.randrange(5)):
            self.dice.choices([self.plain, self.select], [9, 1])[0](client, other)
            self.plain(other, client)
        self.ask(client, "EXEC" if self.dice.random() < 0.8 else "DISCARD")

    def watch(self, client: Connection, other: Connection) -> None:
        is_disturbed = self.dice.random() < 0.5
        for each in (client, other):
            self.ask(each, "SELECT", 1)
        self.ask(client, "WATCH", "watched")
        self.ask(other, "INCR", "watched" if is_disturbed else "unwatched")
        self.ask(client, "MULTI")
        self.ask(client, "INCR", "commits")
        assert (self.ask(client, "EXEC") is None) == is_disturbed

    def block(self, client: Connection, other: Connection) -> None:
        for each in (client, other):
            self.ask(each, "SELECT", 0)
        client.send(encode("BLMOVE", "jobs", "done", "LEFT", "RIGHT", 0))
        wait_for(lambda: self.server.info("clients")["blocked_clients"] == "1", "the client does not block", every=0.002)
        self.ask(other, "RPUSH", "jobs", self.word("{value}"))
        assert client.read().startswith(b"$")
