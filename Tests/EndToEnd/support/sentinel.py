"""A stock Sentinel with the configuration that we ship."""

from . import settings
from .server import Server

SHIPPED = settings.ROOT / "tuning/sentinel.conf"


class SentinelServer(Server):
    def __init__(self, primary):
        super().__init__(binary=settings.REDIS)
        text = SHIPPED.read_text()
        for old, new in [(" 6379 ", f" {primary.port} "), (" 26379\n", f" {self.port}\n"), (" 5000\n", " 3000\n"), (" 30000\n", " 8000\n")]:
            text = text.replace(old, new)
        (self.directory / "sentinel.conf").write_text(text + "bind 127.0.0.1\n")

    def arguments(self):
        return ["redis-sentinel", str(self.directory / "sentinel.conf")]
