"""The suite's own guards, each seen to fail a small test that deserves it."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

TESTS = Path(__file__).resolve().parents[1]
START = "import threading, time\nfrom concurrent.futures import ThreadPoolExecutor\nimport pytest\ndef wrong(): assert 1 == 2\n"


@pytest.mark.parametrize(("body", "pauses", "complaint"), [
    ("thread = threading.Thread(target=wrong); thread.start(); thread.join()", "", "Exception in thread"),
    ("with ThreadPoolExecutor() as pool: pool.submit(wrong)", "", "did not read its result"),
    ("with ThreadPoolExecutor() as pool, pytest.raises(AssertionError): pool.submit(wrong).result()", "", None),
    ("began = time.monotonic()\n    assert time.monotonic() - began < 0.2", "1", "test_small.py:7"),
], ids=["thread", "unread future", "read future", "race under pauses"])
def test_a_guard(tmp_path, body, pauses, complaint):
    (tmp_path / "test_small.py").write_text(f"{START}def test_small():\n    {body}\n")
    result = subprocess.run(
        [sys.executable, "-m", "pytest", "-p", "no:cacheprovider", "-p", "conftest", "-c", TESTS / "pytest.ini",
         "--rootdir", tmp_path, "--confcutdir", tmp_path, tmp_path],
        env={**os.environ, "PYTHONPATH": str(TESTS), "CORONET_PAUSES": pauses}, cwd=tmp_path, capture_output=True, text=True)
    assert result.returncode == (1 if complaint else 0), result.stdout
    assert (complaint or "1 passed") in result.stdout


def test_the_long_tier_finds_the_tests_that_must_run_alone(tmp_path):
    (tmp_path / "test_small.py").write_text(
        "import pytest\nfrom support import settings\n"
        "def limit(): return 1 if settings.TIMED else 30\n"
        "def wait(again): return wait(False) if again else limit()\n"
        "def test_itself(): assert settings.TIMED\n"
        "def test_helper(): assert [wait(True) for _ in range(2)]\n"
        "@pytest.mark.timed\ndef test_marked(): pass\n"
        "def test_sized(): assert settings.by_tier(1, 2)\n")
    found = subprocess.check_output(
        [sys.executable, "-m", "pytest", "-p", "no:cacheprovider", "-p", "conftest", "-c", TESTS / "pytest.ini",
         "--rootdir", tmp_path, "--confcutdir", tmp_path, tmp_path, "-q", "--collect-only", "-m", "timed"],
        env={**os.environ, "PYTHONPATH": str(TESTS), "CORONET_FULL": "1"}, cwd=tmp_path, text=True)
    assert [line.partition("::")[2] for line in found.splitlines() if "::" in line] == ["test_itself", "test_helper", "test_marked"]


def test_a_thinned_test_keeps_each_value_and_leaves_the_other_cases_to_the_long_tier(tmp_path):
    def collect(pinned, marks):
        (tmp_path / "test_small.py").write_text(
            f"import pytest\n@pytest.mark.each_value_once({pinned!r})\n"
            "@pytest.mark.parametrize('size, unit', [(1, 'kb'), (2, 'mb'), (1, 'mb')])\n"
            "def test_small(cores, size, unit): pass\n")
        result = subprocess.run(
            [sys.executable, "-B", "-m", "pytest", "-p", "no:cacheprovider", "-p", "conftest", "-c", TESTS / "pytest.ini",
             "--rootdir", tmp_path, "--confcutdir", tmp_path, tmp_path, "-q", "--collect-only", "-m", marks],
            env={**os.environ, "PYTHONPATH": str(TESTS)}, cwd=tmp_path, capture_output=True, text=True)
        return result.stderr if result.returncode else {line.partition("[")[2][:-1] for line in result.stdout.splitlines() if "::" in line}

    assert collect("2cores-1-*", "not long") == {"2cores-1-kb", "2cores-1-mb", "1core-2-mb"}
    assert collect("2cores-1-*", "long") == {"1core-1-kb", "1core-1-mb", "2cores-2-mb"}
    assert "has no quick case that matches '3cores-*'" in collect("3cores-*", "not long")


@pytest.mark.parametrize(("folder", "medium"), [
    ("memory", {"fixture[1core]", "table[1-a]", "named[1core-b]", "named[2cores-b]"}),
    ("commands", {"named[1core-b]", "named[2cores-b]"}),
    ("tuning", {"fixture[1core]", "fixture[2cores]", "table[1-a]", "table[8-a]", "table[1-b]", "table[1-c]",
                "named[1core-b]", "named[2cores-b]"}),
])
def test_which_cases_are_medium(tmp_path, folder, medium):
    (tmp_path / folder).mkdir()
    (tmp_path / folder / "test_small.py").write_text(
        "import pytest\ndef test_fixture(node): pass\n"
        "@pytest.mark.parametrize('cores, kind', [(1, 'a'), (8, 'a'), (1, 'b'), (1, 'c'), pytest.param(2, 'c', marks=pytest.mark.long)])\n"
        "def test_table(cores, kind): pass\n"
        "@pytest.mark.quick('*-a')\n@pytest.mark.parametrize('kind', 'ab')\ndef test_named(cores, kind): pass\n")
    found = subprocess.check_output(
        [sys.executable, "-m", "pytest", "-p", "no:cacheprovider", "-p", "conftest", "-c", TESTS / "pytest.ini",
         "--rootdir", tmp_path, "--confcutdir", tmp_path, tmp_path, "-q", "--collect-only", "-m", "medium"],
        env={**os.environ, "PYTHONPATH": str(TESTS)}, cwd=tmp_path, text=True)
    assert {line.partition("::test_")[2] for line in found.splitlines() if "::" in line} == medium
