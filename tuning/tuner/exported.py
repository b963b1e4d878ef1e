"""A host as `tune export` wrote it: the answer to each question that a plan asks of a `Machine`.

    {"format": "coronet-tune export", "version": 1, "answers": {
        "read /proc/sys/vm/swappiness": "60",
        "names /sys/class/net": ["eth0", "lo"],
        "run ethtool -g eth0": {"absent": "ethtool is not installed"}}}

The file may come from anyone. Its paths and commands are only keys to look up, so none is ever opened or run.
"""

import json
from pathlib import Path
from typing import Any

from .machine import Absent, Machine, Refused

FORMAT, VERSION = "coronet-tune export", 1
#: A host of 512 CPUs and 1,000 NIC queues takes less than 1 MiB.
BYTES_MAX = 16 << 20

#: The type of the answer, by the question's first word.
_TYPES = {"read": str, "link": str, "run": str, "exists": bool, "names": list, "glob": list}
_ERRORS = {"absent": Absent, "refused": Refused}


class BadExport(Exception):
    """The file is not an export, or lacks an answer. The text names the file."""


class ExportedMachine(Machine):
    def __init__(self, file: str):
        super().__init__()
        self.is_real = False
        self.file = file
        self.answers = _load(file)

    def _answer(self, question: str) -> Any:
        if question not in self.answers:
            raise BadExport(
                f"{self.file} has no answer to `{question}`; export again with this version of tune, "
                "and the same --nic, --cgroup and --profiles")
        answer = self.answers[question]
        if isinstance(answer, dict):
            [(kind, text)] = answer.items()
            raise _ERRORS[kind](text)
        return answer

    def read(self, path: str) -> str:
        return str(self._answer(f"read {path}"))

    def link_name(self, path: str) -> str:
        return str(self._answer(f"link {path}"))

    def run(self, name: str, *arguments: str) -> str:
        return str(self._answer(" ".join(["run", name, *arguments])))

    def exists(self, path: str) -> bool:
        return bool(self._answer(f"exists {path}"))

    def names(self, folder: str) -> list[str]:
        return list(self._answer(f"names {folder}"))

    def glob(self, pattern: str) -> list[str]:
        return list(self._answer(f"glob {pattern}"))

    def path(self, path: str) -> Path:
        """Every write, and every read besides those above, needs this."""
        raise BadExport(f"{self.file} is an export, so {path} cannot be opened")


def _load(file: str) -> dict[str, Any]:
    with open(file, "rb") as stream:
        data = stream.read(BYTES_MAX + 1)
    if len(data) > BYTES_MAX:
        raise BadExport(f"{file} is larger than {BYTES_MAX >> 20} MiB, so it is not from `tune export`")
    try:
        content = json.loads(data)
    except (ValueError, RecursionError) as error:
        raise BadExport(f"{file} is not from `tune export`, or is cut short: {error}") from None
    if not isinstance(content, dict) or content.get("format") != FORMAT or not isinstance(content.get("answers"), dict):
        raise BadExport(f"{file} is not from `tune export`")
    if content.get("version") != VERSION:
        raise BadExport(f"{file} has format version {content.get('version')!r}, and this tune reads version {VERSION}")
    answers: dict[str, Any] = content["answers"]
    for question, answer in answers.items():
        if not _is_valid(question, answer):
            raise BadExport(f"{file} has an invalid answer to {question!r}")
    return answers


def _is_valid(question: str, answer: object) -> bool:
    """No text may control the reviewer's terminal, and no name may add a line to the output."""
    kind = question.partition(" ")[0]
    if isinstance(answer, dict):
        return kind in ("read", "run") and len(answer) == 1 and set(answer) <= set(_ERRORS) and all(map(_is_line, answer.values()))
    if type(answer) is not _TYPES.get(kind):
        return False
    if isinstance(answer, list):
        return all(map(_is_line, answer))
    return not isinstance(answer, str) or _is_line(answer.replace("\n", "").replace("\t", ""))


def _is_line(text: object) -> bool:
    return isinstance(text, str) and text.isprintable()
