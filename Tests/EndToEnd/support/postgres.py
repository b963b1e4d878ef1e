"""PostgreSQL in a temporary directory, a plain connection to it, and `coronet follow-postgres` as a test server."""

import contextlib
import os
import shutil
import signal
import socket
import struct
import subprocess
from pathlib import Path

import pytest

from . import peers
from .metrics import Port
from .ports import free_port
from .server import Server, directories
from .settings import POSTGRES_BIN
from .waiting import wait_for

# PostgreSQL refuses to run as root.
OWNER = "postgres" if os.geteuid() == 0 else None
SETTINGS = {
    "wal_level": "logical", "fsync": "off", "shared_buffers": "16MB", "autovacuum": "off", "listen_addresses": "127.0.0.1",
    "unix_socket_directories": "", "max_replication_slots": 64, "dynamic_shared_memory_type": "mmap",
    "password_encryption": "scram-sha-256",
}


# Debian's, which is 15 on Debian 12, and conda-forge's.
VERSIONS = ["debian", "18"]


def programs(version: str) -> Path:
    if version == "debian":
        if POSTGRES_BIN:
            return Path(POSTGRES_BIN)
        installed = sorted(Path("/usr/lib/postgresql").glob("*/bin/initdb"))
        if not installed:
            pytest.fail("PostgreSQL is not installed: run tuning/setup tests", pytrace=False)
        return installed[-1].parent
    return Path(peers.postgres18()).parent


class SQLError(Exception):
    pass


class Session:
    """A connection as a trusted user, with the simple query protocol."""

    def __init__(self, port: int, database: str) -> None:
        self.socket = socket.create_connection(("127.0.0.1", port), timeout=120)
        self.stream = self.socket.makefile("rb")
        greeting = b"\0\3\0\0user\0admin\0database\0%b\0client_encoding\0UTF8\0\0" % database.encode()
        try:
            self.socket.sendall(struct.pack(">I", len(greeting) + 4) + greeting)
            self.result()
        except (OSError, SQLError):
            self.close()
            raise

    def __enter__(self) -> "Session":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        self.stream.close()
        self.socket.close()

    def send(self, sql: str) -> None:
        text = sql.encode() + b"\0"
        self.socket.sendall(b"Q" + struct.pack(">I", len(text) + 4) + text)

    def result(self) -> list[list[str | None]]:
        rows: list[list[str | None]] = []
        error = None
        while len(header := self.stream.read(5)) == 5:
            body = self.stream.read(int.from_bytes(header[1:], "big") - 4)
            if header[:1] == b"E":
                error = body.replace(b"\0", b" ").decode()
            elif header[:1] == b"D":
                rows.append([])
                position = 2
                while position < len(body):
                    [length] = struct.unpack_from(">i", body, position)
                    rows[-1].append(None if length < 0 else body[position + 4 : position + 4 + length].decode())
                    position += 4 + max(length, 0)
            elif header[:1] == b"Z":
                if error:
                    raise SQLError(error)
                return rows
        raise ConnectionError(error or "PostgreSQL closed the connection")

    def run(self, sql: str) -> list[list[str | None]]:
        self.send(sql)
        return self.result()


class Postgres:
    """A server whose superuser `admin` needs no password. Other roles do."""

    def __init__(self, standby_of: "Postgres | None" = None, version: str = "debian", **settings: object) -> None:
        self.tools: Path = standby_of.tools if standby_of else programs(version)
        self.binary = self.tools / "postgres"
        self.port, self.directory = free_port(), directories.make()
        self.data = self.directory / "data"
        if OWNER:
            shutil.chown(self.directory, OWNER)
        if standby_of:
            self.tool("pg_basebackup", "-d", standby_of.url(), "-D", "data", "--no-sync", "--checkpoint=fast", "-R")
        else:
            self.tool("initdb", "--no-sync", "--username=admin", "--encoding=UTF8", "--locale=C", "--wal-segsize=1", "data")
        rules = ["all admin 127.0.0.1/32 trust", "replication admin 127.0.0.1/32 trust", "all all 127.0.0.1/32 scram-sha-256"]
        (self.data / "pg_hba.conf").write_text("".join(f"host {rule}\n" for rule in rules))
        with open(self.data / "postgresql.conf", "a") as file:
            file.writelines(f"{name} = '{value}'\n" for name, value in {**SETTINGS, "port": self.port, **settings}.items())

    def tool(self, name: str, *arguments: str) -> None:
        done = subprocess.run([self.tools / name, *arguments], user=OWNER, cwd=self.directory, capture_output=True, text=True)
        assert done.returncode == 0, done.stderr

    def start(self) -> "Postgres":
        with open(self.directory / "log", "ab") as log:
            self.process = subprocess.Popen([self.binary, "-D", "data"], user=OWNER, cwd=self.directory, stderr=log)

        def answers() -> bool:
            assert self.process.poll() is None, (self.directory / "log").read_text()
            with contextlib.suppress(OSError, SQLError):
                return bool(self.run("SELECT 1"))
            return False

        wait_for(answers, "PostgreSQL does not start", seconds=90)
        return self

    def stop(self, how: signal.Signals = signal.SIGQUIT) -> None:
        """By default every process ends at once, and the next start recovers from the log."""
        self.process.send_signal(how)
        self.process.wait(90)

    def __enter__(self) -> "Postgres":
        return self.start()

    def __exit__(self, *_: object) -> None:
        self.stop()

    def url(self, database: str = "postgres", login: str = "admin") -> str:
        return f"postgresql://{login}@127.0.0.1:{self.port}/{database}"

    def connect(self, database: str = "postgres") -> Session:
        return Session(self.port, database)

    def run(self, *statements: str, database: str = "postgres") -> list[list[str | None]]:
        """Each in a transaction of its own. Returns the rows of the last."""
        with self.connect(database) as session:
            return [session.run(statement) for statement in statements][-1]


class Follower(Server):
    """`start` returns once it streams."""

    def __init__(self, url: str, caches: list[Server], *options: object, environment: dict[str, str] | None = None) -> None:
        super().__init__(environment={"REDISCLI_AUTH": "", **(environment or {})})
        self.metrics = Port(self.port)
        self.options = ["--postgres", url, *(f"--cache=127.0.0.1:{cache.port}" for cache in caches), *map(str, options)]

    def arguments(self) -> list[str]:
        return [self.binary, "follow-postgres", "--metrics-port", str(self.port), *self.options]

    def _wait_until_it_answers(self) -> None:
        def streams() -> bool:
            assert self.is_alive(), self.log_end()
            with contextlib.suppress(OSError):
                return self.metrics.request("/readyz").status == 200
            return False

        try:
            wait_for(streams, seconds=90)
        except AssertionError:
            self.kill()
            raise AssertionError(f"the follower does not stream\n{self.log_end()}") from None

    def metric(self, name: str) -> float:
        [value] = [value for series, value in self.metrics.metrics().items() if series.startswith(f"postgres_{name}{{")]
        return float(value)

    def run_once(self, *options: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run(
            [*self.arguments(), *options], capture_output=True, text=True, timeout=120, env={**os.environ, **self.environment})
