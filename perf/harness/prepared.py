"""A load of pipelines that are encoded beforehand, and whose replies are not parsed. If they are deep, the load needs so little CPU time
that the rate is the server's own, also where the two share their CPUs.

A mix names kinds of request: `get=3,set` has three GETs for each SET.
"""

import contextlib
import functools
import itertools
import random
import resource
import select
import socket
import time
from collections.abc import Mapping, Sequence
from typing import Any

from .scenario import Load
from .servers import Connection, Contender

Address = tuple[str, int]

# `{k}` is a random string key, drawn anew each time. `{n}`, `{s}` and `{h}` are a request's counter, set and hash.
REQUESTS = {
    "get": "GET {k}",
    "set": "SET {k} {value} EX 900",
    "mget": "MGET" + " {k}" * 8,
    "unlink": "UNLINK {k} {k} {k}",
    "mset": "MSET" + " {k} {value}" * 3,
    "exists": "EXISTS {k} {k}",
    "publish": "PUBLISH news v",
    "script": "EVAL return(redis.call('incr',KEYS[1])) 1 {n}",
    "limit": "MULTI; INCR {n}; EXPIRE {n} 60; EXEC",
    "job": "MULTI; SADD {s} q; HSET {h} f v; EXEC",
}
# Requests that are encoded for one load, which repeats them.
REQUESTS_PREPARED = 48_000
# The last request of each pipeline, and its reply. It does not count as an operation.
END, END_REPLY = "ECHO end", b"$3\r\nend\r\n"
SILENCE_SECONDS_MAX = 60


def weights(mix: str) -> dict[str, int]:
    """The weight of each kind of request. The mix `all` has every kind."""
    parts = [part.partition("=") for part in (REQUESTS if mix == "all" else mix.split(","))]
    if unknown := [kind for kind, _, _ in parts if kind not in REQUESTS]:
        raise RuntimeError(f"no request {', '.join(unknown)}: choose of {', '.join(REQUESTS)}")
    return {kind: int(weight or 1) for kind, _, weight in parts}


def _encoded(commands: str) -> bytes:
    lines = (command.split() for command in commands.split(";"))
    return "".join(f"*{len(words)}\r\n" + "".join(f"${len(word)}\r\n{word}\r\n" for word in words) for words in lines).encode()


def string_keys(load: Load) -> list[str]:
    return [f"k{number}" for number in range(load.keys)]


@functools.lru_cache(maxsize=1)
def pipelines(load: Load) -> list[bytes]:
    """Every server gets the same requests."""
    return pipelines_for(string_keys(load), load)


def pipelines_for(keys: Sequence[str], load: Load) -> list[bytes]:
    """Pipelines whose string keys are drawn from `keys`."""
    dice, mix, value = random.Random(1), weights(load.mix), "v" * int(load.value_size)

    def request(kind: str) -> bytes:
        first, *rest = REQUESTS[kind].split("{k}")
        text = first + "".join(dice.choice(keys) + part for part in rest)
        return _encoded(text.format(value=value, **{name: f"{name}{dice.randrange(load.keys)}" for name in "nsh"}))

    count = max(1, REQUESTS_PREPARED // load.pipeline)
    return [b"".join(map(request, dice.choices(list(mix), list(mix.values()), k=load.pipeline))) + _encoded(END) for _ in range(count)]


def populate(server: Contender, load: Load) -> None:
    """Stores every string key. An earlier load may have removed some."""
    store(server.name, server.address, string_keys(load), load)


def store(name: str, address: Address, keys: Sequence[str], load: Load) -> None:
    """`name` is the server's, for errors."""
    with Connection(address) as connection:
        for first in range(0, len(keys), 1000):
            stores = [("SET", key, "v" * int(load.value_size)) for key in keys[first : first + 1000]]
            if (replies := set(connection.pipeline(stores))) != {b"+OK\r\n"}:
                raise RuntimeError(f"{name} answered SET with {replies}")


def run(server: Contender, load: Load, seconds: float) -> dict[str, Any]:
    """The report has the fields that `tools.run` gives."""
    return send(server.name, {server.address: pipelines(load)}, load, seconds)


def send(name: str, by_address: Mapping[Address, Sequence[bytes]], load: Load, seconds: float) -> dict[str, Any]:
    """Divides the connections among the addresses. Each sends the next of its address's pipelines once the last is answered."""
    cycles, answered = {address: itertools.cycle(own) for address, own in by_address.items()}, 0
    addresses = list(itertools.islice(itertools.cycle(by_address), load.connections))
    with contextlib.ExitStack() as stack, select.epoll() as poll:
        connections = (stack.enter_context(Connection(address)) for address in addresses)
        sockets: dict[int, socket.socket] = {each.socket.fileno(): each.socket for each in connections}
        waiting = {descriptor: cycles[address] for descriptor, address in zip(sockets, addresses, strict=True)}
        # The last bytes that each busy connection has received.
        tails = dict.fromkeys(sockets, END_REPLY[-1:])
        before, began = resource.getrusage(resource.RUSAGE_SELF), time.monotonic()
        for descriptor, each in sockets.items():
            # With a time-out, Python polls before each call.
            each.settimeout(None)
            poll.register(each, select.EPOLLIN)
            each.sendall(next(waiting[descriptor]))
        while tails:
            if not (events := poll.poll(SILENCE_SECONDS_MAX)):
                raise RuntimeError(f"{name} did not answer in {SILENCE_SECONDS_MAX} s")
            for descriptor, _ in events:
                received = sockets[descriptor].recv(1 << 16)
                _check(name, tails[descriptor], received)
                tails[descriptor] = (tails[descriptor] + received[-len(END_REPLY) :])[-len(END_REPLY) :]
                if tails[descriptor] == END_REPLY:
                    answered += 1
                    if time.monotonic() - began < seconds:
                        sockets[descriptor].sendall(next(waiting[descriptor]))
                    else:
                        poll.unregister(descriptor)
                        del tails[descriptor]
        elapsed, after = time.monotonic() - began, resource.getrusage(resource.RUSAGE_SELF)
    used = {"user": after.ru_utime - before.ru_utime, "system": after.ru_stime - before.ru_stime}
    return {"operations": answered * load.pipeline, "elapsedSeconds": elapsed, "cpuSeconds": used}


def _check(name: str, tail: bytes, received: bytes) -> None:
    """Refuses an error reply. No value holds a `-`, so each one begins an error or belongs to a miss; searching for one byte is cheap."""
    if not received:
        raise RuntimeError(f"{name} closed a connection")
    if b"-" in received and (at := (both := tail[-1:] + received).find(b"\n-")) >= 0:
        raise RuntimeError(f"{name} answered {both[at + 1 :].splitlines()[0][:200]!r}")
