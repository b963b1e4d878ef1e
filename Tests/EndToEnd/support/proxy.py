"""`coronet proxy` as a test server."""

from .ports import free_port
from .server import Server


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

    def stop(self):
        assert super().stop() == 0, self.log_end()
