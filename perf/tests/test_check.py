"""perf/check: its verdicts, its arguments, and what it says about real programs."""

import json
import os
import random
import re
import subprocess
import sys
from pathlib import Path

import pytest

from harness.check import BadInput, CannotMeasure, builds, callgrind, findings, loads, session, stepped, stored, times
from harness.check.counts import Counter, Counts
from harness.check.report import Report
from harness.servers import settings

CHECK = Path(__file__).resolve().parents[1] / "check"
PROGRAM = os.path.abspath(settings.CORONET)


def check(*arguments, environment=None):
    return subprocess.run([sys.executable, CHECK, *map(str, arguments)], capture_output=True, text=True, env=environment)


@pytest.mark.parametrize(("old", "new", "verdict"), [
    (1000, 1000, "same"), (1000, 1019, "same"), (1000, 1030, "worse"), (1000, 1700, "worse"), (1000, 970, "better"),
    (0, 0, "same"), (0, 0.001, "same"), (0, 1 / 128, "worse"), (1, 0, "better"), (0.008, 0.016, "worse")])
def test_a_count(old, new, verdict):
    assert findings.of_count("case", "metric", old, new, findings.COUNT_THRESHOLD).verdict == verdict


def pairs(ratio, scatter, count):
    chance = random.Random(1)
    return [(1.0, ratio * chance.lognormvariate(0, scatter)) for _ in range(count)]


@pytest.mark.parametrize(("measured", "status"), [
    (pairs(1, 0.02, 7), 0), (pairs(0.5, 0.02, 7), 0), (pairs(1.15, 0, 7), 1), (pairs(1.4, 0.2, 60), 1),
    (pairs(1.4, 0.5, 7), 3), (pairs(1, 0, 3), 3), ([], 3)])
def test_a_time(measured, status):
    assert findings.status([findings.of_times("case", measured, 0.1)]) == status


def test_pairs_are_added_until_the_interval_decides(monkeypatch):
    chance = random.Random(1)
    scatter = {"get": 0.0, "set": 0.2}
    monkeypatch.setattr(times, "measure_pair", lambda _programs, _setup, names, _number: {
        name: (1.0, 1.25 * chance.lognormvariate(0, scatter[name])) for name in names})
    quiet, noisy = session.Session(["one-core/get", "one-core/set"], print).times((Path(), Path()), 0.1, 150)
    assert (quiet.verdict, noisy.verdict) == ("worse", "worse")
    assert findings.PAIRS_MIN == quiet.pairs < noisy.pairs


class Scripted:
    """A counter whose runs give these instructions, or raise."""

    def __init__(self, *runs):
        self.runs = list(runs)

    def count(self, name, _setup, names):
        run = self.runs.pop(0)
        if isinstance(run, Exception):
            raise run
        return {f"{name}/{load}": Counts({"instructions": run}) for load in names}


@pytest.mark.parametrize(("runs", "status"), [
    ([100], 0), ([110, 110], 1), ([110, 100], 3), ([CannotMeasure("it has ended")], 3), ([110, CannotMeasure("it has ended")], 3)])
def test_a_regression_is_counted_twice(runs, status):
    assert findings.status(session.Session(["aof/set"], print).counts(Scripted(100, 100), Scripted(*runs), 0.02)) == status


PROFILE = """events: Ir
ob=/somewhere/coronet
fn=work
0 100
cob=/lib/libc.so.6
cfn=malloc
calls=3 0
0 60
cfn=__libc_pwrite64
calls=2 0
0 7
cfn=clock_gettime
calls=9 0
0 90
0 5

ob=/lib/libc.so.6
fn=malloc
12 60
fn=pwrite
+3 7

ob=/lib/libssl.so.3
fn=0x0000000000012345
0 30
cfn=malloc
calls=1 0
0 20
"""


def test_a_profile_is_read():
    whole, own = callgrind.read(PROFILE), callgrind.read(PROFILE, "coronet")
    assert whole.instructions == {"work": 105, "malloc": 60, "pwrite": 7, "libssl.so.3": 30}
    assert (whole.allocations, whole.system_calls) == (4, 2)
    assert (own.instructions.total(), own.allocations) == (105, 3)
    with pytest.raises(CannotMeasure, match="nothing"):
        callgrind.read("events: Ir\n")


def test_every_case_has_a_load_and_the_stored_ones_are_stored():
    assert {load for setup in loads.SETUPS.values() for load in setup.counted} == loads.LOADS.keys()
    assert set(loads.timed_cases()) <= set(loads.cases())
    assert {case.removesuffix(" (replica)") for case in stored.read(stored.FILE)[1]} <= set(loads.cases())


def test_stored_counts_are_accepted_and_checked(tmp_path, monkeypatch):
    def measuring(platform, instructions):
        counts = {case: Counts({"instructions": instructions, "allocations": 0, "messages": 0, "turns": 1}) for case in cases}
        monkeypatch.setattr(stored, "measure", lambda *_: counts)
        monkeypatch.setattr(stored, "platform_of", lambda _: platform)

    file, cases, counter = tmp_path / "counts.json", stored.read(stored.FILE)[1], Counter(Path(), Path())
    measuring("here", 1000)
    stored.accept(counter, file, print)
    for instructions, status in [(1010, 0), (1030, 1), (970, 3)]:
        measuring("here", instructions)
        assert stored.status(stored.check(counter, file, 0.02, print)) == status
    measuring("elsewhere", 1000)
    with pytest.raises(stored.OtherPlatform):
        stored.check(counter, file, 0.02, print)


@pytest.mark.parametrize(("pattern", "replacement"), [
    (r'"instructions": [\d.]+, ', ""), (r'(?<="instructions": )[\d.]+', "NaN"), (r'(?<="instructions": )[\d.]+', '"1"'),
    ("one-core/get", "one-core/other"), (r'.*"aof/set".*', ""), (r"(?s)counts.*", ""), (r"(?s).*", "[]"), ('"platform"', '"other"')])
def test_a_damaged_file_of_counts_is_refused(tmp_path, pattern, replacement):
    (tmp_path / "counts").write_text(re.sub(pattern, replacement, stored.FILE.read_text(), count=1))
    with pytest.raises(BadInput, match="no usable counts"):
        stored.read(tmp_path / "counts")


def test_each_form_of_the_report_has_the_regression_and_the_reason():
    found = findings.of_counts("a/b", Counts({"instructions": 100, "allocations": 0}, {"kept": 100}),
                               Counts({"instructions": 150, "allocations": 1}, {"kept": 100, "added": 50}), 0.02)
    found += [findings.of_times("a/b", pairs(1, 0.01, 7), 0.1), findings.unmeasured("c", "counts", "it has ended")]
    report = Report("old", "new", 0.02, 0.1, found, findings.status(found))
    for text in (report.as_text(), report.as_markdown()):
        assert all(part in text for part in ("Regression from old to new: 2 worse", "+50.0 %", "+50  added", "it has ended"))
        assert "kept" not in text
    assert json.loads(report.as_json())["findings"][0]["grown"] == {"added": 50}


@pytest.mark.medium
@pytest.mark.parametrize(("arguments", "complaint"), [
    ([PROGRAM], "give two"), ([PROGRAM, "no-such-thing"], "neither a program nor a commit"), ([PROGRAM, __file__], "not executable"),
    (["--only", "get,gte", PROGRAM, PROGRAM], "matches gte"), (["--no-counts", "--only", "hash", PROGRAM, PROGRAM], "no timed case"),
    (["--count-threshold", "nan", PROGRAM, PROGRAM], "above zero"), (["--json", "/no/such/file", PROGRAM, PROGRAM], "no place"),
    (["--stored", PROGRAM, PROGRAM], "give one"), ([PROGRAM, "/bin/true"], "is not Coronet")])
def test_wrong_arguments(arguments, complaint):
    result = check(*arguments)
    assert result.returncode == 2 and complaint in result.stderr


def test_without_valgrind_it_cannot_tell_and_no_earlier_report_stays(tmp_path):
    (tmp_path / "report").write_text('{"status": 0}')
    result = check(PROGRAM, PROGRAM, "--json", tmp_path / "report", environment={"PATH": str(tmp_path)})
    assert result.returncode == json.loads((tmp_path / "report").read_text())["status"] == 3
    assert "needs valgrind" in result.stdout


def test_commits_are_built_once_and_beside_the_working_tree(tmp_path):
    def commit(script):
        (tmp_path / "tuning/build").write_text(f"#!/bin/sh\nmkdir -p .build/release\n{script}\n")
        (tmp_path / "tuning/build").chmod(0o755)
        for command in (["add", "tuning"], ["-c", "user.name=test", "-c", "user.email=test@localhost", "commit", "-m", "a change"]):
            subprocess.run(["git", "-C", tmp_path, *command], check=True, capture_output=True)

    (tmp_path / "tuning").mkdir()
    subprocess.run(["git", "init", tmp_path], check=True, capture_output=True)
    for script in ("echo old >.build/release/coronet", "echo new >.build/release/coronet", "echo a mistake; exit 1"):
        commit(script)
    said = []
    for name, text in [("HEAD~2", "old\n"), ("HEAD^", "new\n"), ("HEAD~2", "old\n")]:
        build = builds.find(name, tmp_path)
        builds.make(build, tmp_path, said.append)
        assert build.program.read_text() == text
    assert len(said) == 2 and not (tmp_path / ".build").exists()
    with pytest.raises(CannotMeasure, match="a mistake"):
        builds.make(builds.find("HEAD", tmp_path), tmp_path, said.append)


def with_directive(folder, name, value):
    """A program that is the node with one more directive."""
    node = stepped.without_debug_info(PROGRAM, folder / "node")
    source = f"""#include <unistd.h>
        int main(int count, char **words) {{
            char *all[256] = {{0}};
            for (int index = 0; index < count; index++) all[index] = words[index];
            if (words[1][0] == 'n') all[count] = "--{name}", all[count + 1] = "{value}";
            return execv("{node}", all);
        }}"""
    subprocess.run(["cc", "-x", "c", "-o", folder / "changed", "-"], input=source, text=True, check=True)
    return folder / "changed"


@pytest.mark.medium
@pytest.mark.timeout(900)
def test_more_work_is_a_regression_and_its_functions_are_named(tmp_path):
    slower = with_directive(tmp_path, "notify-keyspace-events", "KEA")
    result = check(PROGRAM, slower, "--no-time", "--only", "two-cores/set,memory/string", "--json", tmp_path / "report")
    assert result.returncode == 1, result.stdout + result.stderr
    found = {each["metric"]: each for each in json.loads((tmp_path / "report").read_text())["findings"]}
    assert found["instructions"]["verdict"] == "worse"
    grown = found["instructions"]["grown"]
    assert len(grown) == findings.FUNCTIONS_MAX and min(grown.values()) > 10, grown
    assert not any(name.startswith("$s") for name in grown), "the names are mangled"
    assert found["bytes per key"]["verdict"] == "same" and 80 < found["bytes per key"]["new"] < 160
    assert found["messages"]["old"] > 0 and found["turns"]["old"] > 0


@pytest.mark.long
@pytest.mark.timeout(900)
def test_counts_repeat_also_on_epoll(tmp_path):
    counter = Counter(with_directive(tmp_path, "io-backend", "epoll"), stepped.build_library(tmp_path))
    first, second = (counter.count("two", loads.SETUPS["two-cores"], ["mix-all"])["two/mix-all"].metrics for _ in range(2))
    assert "epoll" in stored.platform_of(counter.program) and all(first.values())
    assert second == pytest.approx(first, rel=0.01, abs=findings.NEGLIGIBLE)


@pytest.mark.medium
@pytest.mark.parametrize("setup", [name for name, setup in loads.SETUPS.items() if setup.timed])
def test_a_pair_is_timed(setup):
    names = loads.SETUPS[setup].timed[-1:]
    measured = times.measure_pair((Path(PROGRAM), Path(PROGRAM)), loads.SETUPS[setup], names, 0)
    assert list(measured) == names and all(micros > 0 for micros in measured[names[0]])


@pytest.mark.long
@pytest.mark.timeout(1800)
def test_a_build_is_no_slower_than_itself():
    result = check("--only", "*/set", PROGRAM, PROGRAM)
    assert result.returncode == 0, result.stdout + result.stderr
