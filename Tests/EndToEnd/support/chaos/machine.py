"""Processes that each have a network namespace and a small disk of their own."""

import contextlib
import errno
import os
import shutil
import subprocess
from collections.abc import Callable, Iterator
from typing import Any

from ..cluster import Node
from ..network import Network
from ..proxy import Proxy
from ..server import Server

# The same on every host, as in a set of containers.
PORT, TLS_PORT = 6379, 6380
DISK_MB = 96


class Hosted(Server):
    """Starts in the namespace of `host`, and knows whether it should be running."""

    network: Network
    host: str
    name: str
    is_expected_up = False

    def __repr__(self) -> str:
        return f"{self.name} ({self.host})"

    @property
    def address(self) -> tuple[str, int]:
        return (self.host, self.port)

    def boot(self) -> None:
        with self.network.on(self.host):
            self.start()
        self.is_expected_up = True

    def crash(self) -> None:
        self.check_alive()
        self.is_expected_up = False
        self.kill()

    def shut_down(self) -> None:
        self.is_expected_up = False
        status = Server.stop(self)
        assert status == 0, f"{self} ended with status {status} after SIGTERM"


class Machine(Hosted, Node):
    """A node, in a cluster or not. Its `dir` is a tmpfs."""

    def __init__(self, network: Network, name: str, directives: dict[str, Any]) -> None:
        Node.__init__(self, directives, host=network.add_host(), port=PORT)
        self.network, self.name = network, name
        self.disk = self.directory / "disk"
        self.disk.mkdir()
        self.configure(dir=self.disk)

    @contextlib.contextmanager
    def mounted(self) -> Iterator[None]:
        """After a failure, the files stay in `files` beside the log."""
        subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={DISK_MB}m", "tmpfs", self.disk], check=True)
        try:
            yield
        except BaseException:
            self.kill()
            shutil.copytree(self.disk, self.directory / "files", ignore=shutil.ignore_patterns("filler"))
            raise
        finally:
            self.kill()
            subprocess.run(["umount", "-l", self.disk], check=True)

    def configure(self, **changes: Any) -> None:
        """For the next start. None removes a directive."""
        merged = {**dict(self.directives), **{name.replace("_", "-"): value for name, value in changes.items()}}
        self.directives = [(name, value) for name, value in merged.items() if value is not None]

    def start(self, wait: bool = True) -> "Machine":
        Server.start(self, wait)
        if dict(self.directives)["cluster-enabled"] == "yes":
            self.id = self.run("CLUSTER", "MYID").decode()
        return self

    def lose_data_files(self) -> None:
        """Leaves nodes.conf and a region's state."""
        (self.disk / "dump.rdb").unlink(missing_ok=True)
        if (self.disk / "appendonlydir").exists():
            shutil.rmtree(self.disk / "appendonlydir")

    @contextlib.contextmanager
    def disk_full(self) -> Iterator[Callable[[], None]]:
        """Yields a function that takes whatever space has become free since."""
        filler = self.disk / "filler"

        def fill() -> None:
            with open(filler, "ab", buffering=0) as file:
                for step in (1 << 22, 1 << 12):
                    try:
                        while True:
                            os.posix_fallocate(file.fileno(), filler.stat().st_size, step)
                    except OSError as error:
                        if error.errno != errno.ENOSPC:
                            raise

        fill()
        yield fill
        filler.unlink()


class HostedProxy(Hosted, Proxy):
    def __init__(self, network: Network, nodes: list[Machine], port: int, flags: list[str]) -> None:
        self.network, self.name, self.host = network, "proxy", network.add_host()
        seeds = [word for node in nodes for word in ("--cluster", f"{node.host}:{port}")]
        Proxy.__init__(self, "--bind", self.host, "--bind", "127.0.0.1", "--timeout", 3, *seeds, *flags)
