"""What tests of snapshots share: data of every form, and what a server says of its file."""

import contextlib
import random
import subprocess
import time

import pytest

from .points import held, reach
from .resp import ErrorReply, parse
from .waiting import wait_for

CORES = pytest.mark.parametrize("cores", [1, 2])


def call(server, *arguments):
    """The meaning of one reply, which is no error."""
    with server.connect() as client:
        reply = client.ask(*arguments)
    assert not isinstance(reply, ErrorReply), reply
    return reply


def refused(server, *arguments):
    """The text of the error that a command gets; None where it gets none."""
    with server.connect() as client:
        reply = client.ask(*arguments)
    return str(reply) if isinstance(reply, ErrorReply) else None


def info(server):
    return server.info("persistence")


def spoil(file):
    """Its last byte, of the checksum, is another one. Gives the content."""
    content = file.read_bytes()
    content = content[:-1] + bytes([content[-1] ^ 1])
    file.write_bytes(content)
    return content


def wait_for_save(server):
    wait_for(lambda: info(server)["rdb_bgsave_in_progress"] == "0")


@contextlib.contextmanager
def held_snapshot(server):
    """A BGSAVE that goes on until the block ends, and is then cancelled."""
    with held(server, "snapshot-slice"):
        assert call(server, "BGSAVE") == b"Background saving started"
        reach(server, "snapshot-slice")
        yield
        assert call(server, "BGSAVE", "CANCEL") == b"Background saving cancelled"


def fill(server, keys=2000, seed=1):
    """Strings of every form, in two databases, some expiring. Gives what is there."""
    dice = random.Random(seed)
    known = {}
    with server.connect() as client:
        for database in (0, 3):
            commands = [("SELECT", database)]
            for number in range(keys // 2):
                key = b"%d" % number if dice.random() < 0.2 else b"key:%d" % number
                value = dice.choice([
                    b"%d" % dice.randrange(-2**40, 2**40), b"", b"x" * dice.randrange(300),
                    dice.randbytes(dice.randrange(200)), b"%d" % dice.randrange(-300, 300),
                    bytes(dice.choices(b"ab", k=dice.randrange(100)))])
                commands.append(("SET", key, value))
                expiry = -1
                if dice.random() < 0.3:
                    expiry = int(time.time() * 1000) + dice.randrange(10**6, 10**9)
                    commands.append(("PEXPIREAT", key, expiry))
                known[database, key] = (value, expiry)
            client.pipeline(commands)
    return known


def contents(server):
    known = {}
    with server.connect() as client:
        for database in (0, 3):
            client.ask("SELECT", database)
            keys = client.ask("KEYS", "*")
            values, expiries = (client.pipeline([(verb, key) for key in keys]) for verb in ("GET", "PEXPIRETIME"))
            for key, value, expiry in zip(keys, values, expiries):
                known[database, key] = (parse(value), parse(expiry))
    return known


def check_rdb(path):
    """redis-check-rdb has nothing to say against it."""
    run = subprocess.run(["redis-check-rdb", str(path)], capture_output=True, text=True)
    assert run.returncode == 0, run.stdout + run.stderr
    assert "RDB looks OK" in run.stdout, run.stdout


def _crc64_of_byte(value: int) -> int:
    for _ in range(8):
        value = value >> 1 ^ (0x95AC9329AC4BC9B5 if value & 1 else 0)
    return value


_CRC64_TABLE = [_crc64_of_byte(byte) for byte in range(256)]


def crc64(data: bytes) -> int:
    value = 0
    for byte in data:
        value = _CRC64_TABLE[value & 0xFF ^ byte] ^ value >> 8
    return value


def payload_of(value: bytes) -> bytes:
    """What DUMP gives for a serialised value."""
    data = value + b"\x0a\x00"
    return data + crc64(data).to_bytes(8, "little")
