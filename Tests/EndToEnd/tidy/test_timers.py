"""A quick or medium test may sleep, delay a job or set a TTL of under 10 s only if `timers.txt` in its folder says why.

Each line of that file is `FILE::FUNCTION KIND COUNT: REASON`, where KIND is `sleep`, `delay` or `ttl`.
Most tests need none: they wait for a condition, hold a job (support/points.py) or send DEBUG ADVANCE-CLOCK."""

import ast
import collections
import re
from pathlib import Path

import pytest

TESTS = Path(__file__).resolve().parents[1]
FOLDERS = sorted({path.parent for path in TESTS.rglob("*.py")} - {TESTS / "tidy"})
DELAYS = re.compile(r"rdb[-_]key[-_]save[-_]delay|key[-_]load[-_]delay")
SHORT_MILLIS = 10_000
# The words that set a TTL: how many words later its value stands, and its unit in milliseconds.
TTL_WORDS = {
    "EX": (1, 1000), "PX": (1, 1), "EXPIRE": (2, 1000), "PEXPIRE": (2, 1), "HEXPIRE": (2, 1000), "HPEXPIRE": (2, 1),
    "SETEX": (2, 1000), "PSETEX": (2, 1), "RESTORE": (2, 1)}


def word(node):
    value = node.value if isinstance(node, ast.Constant) else None
    return value.decode("latin-1") if isinstance(value, bytes) else str(value)


def short_ttls(words):
    found = 0
    for index, name in enumerate(words):
        distance, unit = TTL_WORDS.get(name.upper(), (len(words), 0))
        value = words[index + distance] if index + distance < len(words) else ""
        found += bool(re.fullmatch(r"\d{1,9}", value)) and 0 < int(value) * unit < SHORT_MILLIS
    return found


def timers_of(node):
    """The kinds of timer that one node of the syntax tree sets."""
    if isinstance(node, ast.Call):
        name = getattr(node.func, "attr", getattr(node.func, "id", ""))
        yield from ["sleep"] * (name == "sleep")
        yield from ["ttl"] * short_ttls([name, *map(word, node.args)])
    elif isinstance(node, ast.keyword) and node.arg:
        yield from ["delay"] * bool(DELAYS.search(node.arg))
        yield from ["ttl"] * short_ttls([node.arg, word(node.value)])
    elif isinstance(node, ast.Tuple | ast.List):
        yield from ["ttl"] * short_ttls(list(map(word, node.elts)))
    elif isinstance(node, ast.Constant):
        yield from ["delay"] * bool(DELAYS.search(word(node)))
        yield from ["ttl"] * short_ttls(re.split(r"""[\s,'"()]+""", word(node)))


def is_long(marks):
    return any(re.search(r"pytest\.mark\.long\b", ast.unparse(mark)) and "pytest.param" not in ast.unparse(mark) for mark in marks)


def timers(source):
    """How many timers of each kind each top-level definition has."""
    body, found = ast.parse(source).body, collections.Counter()
    if is_long(node for node in body if isinstance(node, ast.Assign) and ast.unparse(node.targets[0]) == "pytestmark"):
        return found
    for node in body:
        if not is_long(getattr(node, "decorator_list", [])):
            name = ast.unparse(node.targets[0]) if isinstance(node, ast.Assign) else getattr(node, "name", "module")
            docstrings = {part.value for part in ast.walk(node) if isinstance(part, ast.Expr) and isinstance(part.value, ast.Constant)}
            found.update((name, kind) for part in ast.walk(node) if part not in docstrings for kind in timers_of(part))
    return found


@pytest.mark.parametrize("folder", FOLDERS, ids=lambda folder: str(folder.relative_to(TESTS)))
def test_every_timer_is_listed_with_its_reason(folder):
    found = {f"{path.name}::{name} {kind} {count}"
             for path in folder.glob("*.py") for (name, kind), count in timers(path.read_text()).items()}
    listing = folder / "timers.txt"
    lines = [line.partition(": ") for line in listing.read_text().splitlines()] if listing.exists() else []
    listed = {timer for timer, _, reason in lines if reason.strip()}
    complaints = [f"not listed with a reason: {timer}" for timer in sorted(found - listed)]
    complaints += [f"listed, but not there: {timer}" for timer in sorted(listed - found)]
    if complaints:
        pytest.fail("\n".join([str(listing.relative_to(TESTS)), *complaints]), pytrace=False)


@pytest.mark.parametrize(("line", "kinds"), [
    ("time.sleep(0.1)", ["sleep"]),
    ("asyncio.sleep(1)", ["sleep"]),
    ("start({'rdb-key-save-delay': 100})", ["delay"]),
    ("start(rdb_key_save_delay=100)", ["delay"]),
    ("ask('SET', 'k', 'v', 'PX', 9999)", ["ttl"]),
    ("ask('SET', 'k', 'v', 'PX', 10_000)", []),
    ("pipeline([(b'expire', key, b'9')])", ["ttl"]),
    ("ask('EXPIRE', key, 0)", []),
    ("ask('SETEX k 1 v')", ["ttl"]),
    ("ask('EVAL', \"redis.call('pexpire', KEYS[1], 50)\", 1, 'k')", ["ttl"]),
    ("client.set('k', 'v', ex=1)", ["ttl"]),
    ("client.pexpire('k', 100)", ["ttl"]),
    ("client.expire('k', 100)", []),
])
def test_timers_are_recognised(line, kinds):
    assert [kind for _, kind in timers(f"def test(): {line}").elements()] == kinds
    assert not timers(f"@pytest.mark.long\ndef test(): {line}")
