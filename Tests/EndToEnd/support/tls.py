"""Certificates made by the openssl program, and servers that are reached over TLS."""

import functools
import ssl
import subprocess
from dataclasses import dataclass
from pathlib import Path

from .cluster import Node
from .ports import free_port
from .resp import Connection, ConnectionClosed
from .server import Server, ServerFailed, directories
from .waiting import wait_for

NEW_KEY = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes"]


def openssl(*arguments: object) -> None:
    subprocess.run(["openssl", *map(str, arguments)], check=True, capture_output=True, stdin=subprocess.DEVNULL)


@dataclass(frozen=True)
class Identity:
    """A certificate, its key, and the authority that its holder trusts."""

    cert: Path
    key: Path
    ca: Path

    @property
    def directives(self) -> dict[str, object]:
        return {"tls-cert-file": self.cert, "tls-key-file": self.key, "tls-ca-cert-file": self.ca}

    @property
    def flags(self) -> list[str]:
        """For redis-cli and for Coronet's tools."""
        return ["--tls", "--cacert", str(self.ca), "--cert", str(self.cert), "--key", str(self.key)]

    def context(self, shows_certificate: bool = True) -> ssl.SSLContext:
        context = ssl.create_default_context(cafile=self.ca)
        if shows_certificate:
            context.load_cert_chain(self.cert, self.key)
        return context


class Authority:
    def __init__(self, name: str) -> None:
        self.directory = directories.make()
        self.cert, self.key = self.directory / "ca.crt", self.directory / "ca.key"
        usage = ["-addext", "keyUsage=keyCertSign"]
        openssl("req", "-x509", *NEW_KEY, "-subj", f"/CN={name}", *usage, "-out", self.cert, "-keyout", self.key)

    def issue(self, name: str, days: int = 2, names: str = "IP:127.0.0.1,DNS:localhost", usage: str = "") -> Identity:
        """A certificate for servers and clients, or for one `usage`. With negative `days` it has expired."""
        cert, key, request = (self.directory / f"{name}.{suffix}" for suffix in ("crt", "key", "csr"))
        extensions = ["-addext", f"subjectAltName={names}", *(["-addext", f"extendedKeyUsage={usage}"] if usage else [])]
        openssl("req", *NEW_KEY, "-subj", f"/CN={name}", *extensions, "-out", request, "-keyout", key)
        signer = ["-CA", self.cert, "-CAkey", self.key]
        openssl("x509", "-req", "-in", request, *signer, "-days", days, "-copy_extensions", "copy", "-out", cert)
        return Identity(cert, key, self.cert)


@functools.cache
def authority() -> Authority:
    return Authority("test authority")


@functools.cache
def identity() -> Identity:
    return authority().issue("node")


@functools.cache
def expired() -> Identity:
    return authority().issue("expired", days=-1)


@functools.cache
def stranger() -> Identity:
    """Trusts our authority, but has its certificate from another."""
    issued = Authority("another authority").issue("stranger")
    return Identity(issued.cert, issued.key, authority().cert)


@functools.cache
def _default_context() -> ssl.SSLContext:
    return identity().context()


class TLSConnection(Connection):
    def __init__(
        self, address: tuple[str, int], context: ssl.SSLContext | None = None, session: ssl.SSLSession | None = None, timeout: float = 30
    ) -> None:
        super().__init__(address, timeout=timeout)
        self.socket = (context or _default_context()).wrap_socket(self.socket, server_hostname=address[0], session=session)


class TLSOnly(Server):
    """Makes `port` a server's TLS port, and turns the plain one off."""

    def arguments(self) -> list[str]:
        given = dict(self.directives)
        defaults = {"port": 0, "tls-port": self.port, **identity().directives}
        self.directives += [(name, value) for name, value in defaults.items() if name not in given]
        return super().arguments()

    def connect(self, **options: float) -> Connection:
        return TLSConnection(self.address, timeout=options.get("timeout", 30))

    def _wait_until_it_answers(self) -> None:
        def answers() -> bool:
            if not self.is_alive():
                raise ServerFailed(f"{self.arguments()} has ended\n{self.log_end()}")
            try:
                with self.connect() as connection:
                    return not connection.command("PING").startswith(b"-LOADING")
            except (OSError, ConnectionClosed):
                return False

        wait_for(answers, f"{self.arguments()} did not answer", seconds=30)


class TLSNode(Node, TLSOnly):
    """A cluster member whose bus and replication use TLS. With `both`, it has a plain port too."""

    def __init__(self, directives: dict[str, object] | None = None, both: bool = False, binary: str | None = None, cores: int = 1) -> None:
        self.plain_port = free_port() if both else 0
        given = {"port": self.plain_port, "tls-cluster": "yes", "tls-replication": "yes", **(directives or {})}
        super().__init__(given, binary=binary, cores=cores)
