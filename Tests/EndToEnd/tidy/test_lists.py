"""The lists of files that `Tests/run` reads. A test of the tour that needs more than the tour installs would fail or be skipped."""

import ast
import functools
import re
import sys
from pathlib import Path

import pytest

TESTS = Path(__file__).resolve().parents[1]
TOUR_LISTS = ["tour/files.txt", "tour/files-with-redis.txt"]


def listed(*lists):
    return [TESTS / line for name in lists for line in (TESTS / name).read_text().splitlines() if line and not line.startswith("#")]


@functools.cache
def imports(path):
    """The files of the suite that a file imports, and the names of the other packages."""
    files, packages = set(), set()
    for node in ast.walk(ast.parse(path.read_text())):
        if isinstance(node, ast.Import | ast.ImportFrom):
            module, level = getattr(node, "module", None) or "", getattr(node, "level", 0)
            folders = [path.parents[level - 1]] if level else [path.parent, TESTS]
            for alias in node.names:
                parts = f"{module}.{alias.name}".strip(".").split(".")
                stems = [folder.joinpath(*parts[:count + 1]) for folder in folders for count in range(len(parts))]
                found = {file for stem in stems for file in (stem.with_suffix(".py"), stem / "__init__.py") if file.exists()}
                files |= found
                packages.update([] if found else parts[:1])
    return files, packages


def test_each_file_exists_and_is_listed_once():
    files = listed(*TOUR_LISTS, "slow-files.txt")
    assert [path for path in files if not path.is_file() or files.count(path) > 1] == []


def test_the_tour_imports_only_what_its_setup_installs():
    installed = re.search(r"install_python \.build-tests/tour \S+ (.*)", (TESTS.parents[1] / "tuning/setup").read_text())[1].split()
    files = {TESTS / "conftest.py", *listed(*TOUR_LISTS)}
    while further := {file for path in files for file in imports(path)[0]} - files:
        files |= further
    assert {(path.name, name) for path in files for name in imports(path)[1] - {*installed, *sys.stdlib_module_names}} == set()


def test_only_the_module_peers_finds_a_peer_and_its_version():
    own_way = re.compile(r"settings\.(REDIS8|VALKEY|POSTGRES18)\b|server_version_num")
    assert {path.name for path in TESTS.rglob("*.py") if own_way.search(path.read_text())} == {"peers.py", Path(__file__).name}


@pytest.mark.parametrize(("lists", "need"), [
    (TOUR_LISTS, r"programs\.require|peers\.(?!version\()\w|swift_checks"),
    (TOUR_LISTS[:1], r"settings\.(REDIS|ORACLE)|def \w+\([^)]*\b(redis|oracle)\b"),
], ids=["other programs", "Redis"])
def test_the_tour_needs_nothing_further(lists, need):
    assert [path.name for path in listed(*lists) if path.parent.name != "tour" and re.search(need, path.read_text())] == []
