"""What Redis 8 and Valkey 9 have and Coronet lacks is exactly what docs/limits.md lists."""

import re
from fnmatch import fnmatchcase

from support import peers, settings


def tokens(arguments):
    own = {argument[b"token"].decode().upper() for argument in arguments if b"token" in argument}
    return own.union(*(tokens(argument.get(b"arguments", [])) for argument in arguments))


def commands(server):
    """The options of each command and subcommand."""
    with server.connect(protocol=3, timeout=60) as connection:
        docs = connection.ask("COMMAND", "DOCS")
    for doc in list(docs.values()):
        docs |= doc.get(b"subcommands", {})
    return {name.decode().upper().replace("|", " "): tokens(doc.get(b"arguments", [])) for name, doc in docs.items()}


def test_the_manual_lists_what_is_missing(node1, start):
    ours, missing = commands(node1), set()
    for binary in peers.redis8(), peers.valkey9():
        for name, options in commands(start(binary=binary)).items():
            missing |= {f"{name} {option}" for option in options - ours[name]} if name in ours else {name}
    section = (settings.ROOT / "docs/limits.md").read_text().split("## Not supported")[1].split("\n## ")[0]
    cells = [line.split("|")[2] for line in section.splitlines() if line.startswith("|")]
    listed = [name for cell in cells for name in re.findall("`([^`]+)`", cell)]
    assert {name for name in missing if not any(fnmatchcase(name, pattern) for pattern in listed)} == set()
    assert [pattern for pattern in listed if not any(fnmatchcase(name, pattern) for name in missing)] == []
    assert [name for name in ours if any(fnmatchcase(name, pattern) for pattern in listed)] == []
