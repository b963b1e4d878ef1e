"""A cluster node that starts from a configuration file, so that CONFIG REWRITE works."""

from .cluster import Node
from .resp import Connection


class FileNode(Node):
    """`text` ends its file, and `others` are files beside it. Its connections log in with `password`."""

    def __init__(self, text: str = "", others: dict[str, str] | None = None, password: str | None = None) -> None:
        super().__init__({"cluster-node-timeout": 600_000})
        self.password, self.file = password, self.directory / "coronet.conf"
        words = " ".join(word or '""' for word in super().arguments()[2:])
        self.file.write_text(words.removeprefix("--").replace(" --", "\n") + "\n" + text)
        for name, content in (others or {}).items():
            (self.directory / name).write_text(content)

    def arguments(self) -> list[str]:
        return [self.binary, "node", str(self.file)]

    def connect(self, **options: float) -> Connection:
        connection = super().connect(**options)
        if self.password:
            assert connection.ask("AUTH", self.password) == b"OK"
        return connection
