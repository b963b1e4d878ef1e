"""Servers with `stampede-prefix`, and a database that counts its queries."""

import contextlib
import http.server
import itertools
import threading

from .cluster import Cluster
from .ports import free_port
from .proxy import Proxy
from .resp import encode
from .server import Server
from .waiting import wait_for

LONG = 600_000
# Django puts its version before each key. Reads wait for as long as a test needs.
PROTECTED = {"stampede-prefix": ["page:", ":1:page:"], "stampede-lease-ms": LONG, "stampede-wait-factor": 0}
_numbers = itertools.count()


def fresh_keys(count=2):
    """Keys that no test has used. In turn, they belong to the first and the second of two cores or nodes."""
    return [f"page:{{{'ba'[index % 2]}}}{next(_numbers)}" for index in range(count)]


class Entrance:
    """Where clients connect: a node, or a proxy in front of `nodes`."""

    def __init__(self, front, memcached, nodes):
        self.front, self.memcached, self.nodes = front, memcached, nodes
        self.is_proxy = isinstance(front, Proxy)

    def connect(self, **options):
        return self.front.connect(timeout=60, **options)

    def count(self, name):
        return sum(int(node.info("coronet")[name]) for node in self.nodes)

    def waiting(self):
        return int(self.front.info()["proxy_waiting_reads"]) if self.is_proxy else self.count("stampede_waiting_reads")

    def wait_for_waiting(self, count):
        wait_for(lambda: self.waiting() == count, f"not {count} waiting reads", seconds=90)

    def configure(self, name, value):
        for node in self.nodes:
            with node.connect() as connection:
                assert connection.ask("CONFIG", "SET", name, value) == b"OK"

    @contextlib.contextmanager
    def readers(self, key, count, **options):
        """Connections whose GET waits."""
        with contextlib.ExitStack() as stack:
            connections = [stack.enter_context(self.connect(**options)) for _ in range(count)]
            for connection in connections:
                connection.send(encode("GET", key))
            self.wait_for_waiting(count)
            yield connections


@contextlib.contextmanager
def entrance(kind, directives=None, proxy_options=()):
    """`kind` is 1core, 2cores or proxy."""
    directives = {**PROTECTED, **(directives or {})}
    if kind == "proxy":
        with Cluster() as cluster:
            cluster.start(2, directives)
            nodes = cluster.form(primaries=2).nodes
            with Proxy("--cluster", nodes[0], "--cpus", "0,1", *proxy_options) as proxy:
                yield Entrance(proxy, proxy.memcached_address, nodes)
    else:
        port = free_port()
        with Server(cores=int(kind[0]), directives={"memcached-port": port, **directives}) as node:
            yield Entrance(node, ("127.0.0.1", port), [node])


class Database(http.server.ThreadingHTTPServer):
    """Answers every HTTP request with `row`, once `finish` is set. The path /fail gets an error."""

    request_queue_size = 256

    def __init__(self):
        super().__init__(("127.0.0.1", 0), _Query)
        self.url = f"http://127.0.0.1:{self.server_port}/"
        self.queries = []
        self.finish = threading.Event()
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    def __exit__(self, *_):
        self.finish.set()
        self.shutdown()
        self.server_close()


class _Query(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.server.queries.append(self.path)
        self.server.finish.wait()
        self.send_response(500 if self.path == "/fail" else 200)
        self.send_header("Content-Length", "3")
        self.end_headers()
        self.wfile.write(b"row")

    def log_message(self, *_):
        pass
