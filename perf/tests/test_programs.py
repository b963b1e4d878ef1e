"""Every program in perf/ still builds and runs. The sizes are tiny, so the figures mean nothing and a target may be missed."""

import lzma
import os
import random
import re
import shlex
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path

import pytest

from harness import code, published, servers
from support import peers, settings

ROOT = servers.ROOT
VERDICT = r"\b(met|MISSED)\b"


@dataclass(frozen=True)
class Row:
    """`line` may use {bin}, {tmp}, {trace}, and {swift}, the path of the Swift program `builds`. Without a line, that is only built."""

    line: str
    # What the output holds once the program has measured something: a regular expression.
    shows: str = ""
    builds: str = ""
    needs_root: bool = False


SCRIPTS = [
    Row("perf/backends --coronet {bin} --requests 5 --rounds 3", VERDICT),
    Row("perf/check --only one-core/get --no-time {bin} {bin}", "(?i)instructions"),
    Row("perf/cluster-scale 32", "primaries lost", builds="cluster-scale"),
    Row("perf/commands --coronet {bin} --only ^SINTER --size 10 --once --out {tmp}/out.json", "SINTER"),
    Row("perf/compare perf/charts/headline.json perf/charts/headline.json --threshold 1000", r"\d+ same"),
    Row("perf/compression --coronet {bin} --only memory --out {tmp}/out.svg", VERDICT),
    Row("perf/copies --coronet {bin} --gb 0.01 --rate 500 --no-peers", VERDICT),
    Row("perf/density --coronet {bin} --megabytes 1 --chart {tmp}/out.svg", VERDICT),
    Row("perf/headline --samples perf/charts/headline.json --out {tmp}", "Other programs used"),
    Row("perf/hitratio/curve {trace} --coronet {bin} --loads --policies allkeys-lru --requests 40000", VERDICT),
    Row("perf/hitratio/memcached {trace} --coronet {bin} --megabytes 16 --requests 5000", "resident MiB"),
    Row("perf/hitratio/run scan --coronet {bin} --keys 2000 --requests 10000 --only keys --servers coronet", "keys held", "hitratio"),
    Row("perf/many-cores/count --program {swift} --operations get --cores 2", "zero-hop", builds="many-cores"),
    Row("perf/order --coronet {bin} --out {tmp}/functions.order", r"[1-9]\d* functions", needs_root=True),
    Row("perf/overload --coronet {bin} --only coronet --seconds 1 --timeout 1000 --check-targets --out {tmp}/out.svg", VERDICT),
    Row("perf/plots perf/charts/headline.json --out {tmp}", "report.html"),
    Row(
        "perf/run --coronet {bin} --generator {bin} --baseline {bin} --scenario memory --server coronet "
        "--check-targets --out {tmp}/out.json",
        r"\d+ same",
    ),
    Row("perf/shop/run --coronet {bin} --app python --rate 30 --viral-rate 30 --out {tmp}", "pages failed"),
    Row("perf/tags --coronet {bin} --keys 2000 --requests 16000 --rounds 1", VERDICT),
]
# Swift programs that no script above runs.
SWIFT = [
    Row("{swift} bytes", r"\d", builds="shard-bench"),
    Row("", builds="floor"),
    Row("", builds="MicroBenchmarks"),
    Row("", builds="shop"),
]
# The folder of each Swift program that is in a package of its own.
PACKAGES = {"shop": "shop"}


def name(row):
    """`-k 'not swift'` leaves out the rows that build Swift."""
    script = row.line.split()[0] if row.line.startswith("perf/") else row.builds
    return f"{script}-swift" if row.builds else script


def files(*options):
    """The paths that `git ls-files` gives with these options."""
    return subprocess.check_output(["git", "ls-files", "-z", *options], cwd=ROOT, text=True).split("\0")[:-1]


def test_no_tracked_link_dangles():
    links = [path for path in files() if (ROOT / path).is_symlink()]
    assert links
    assert [path for path in links if not (ROOT / path).exists()] == []


def test_every_script_has_a_row():
    paths = files("--cached", "--others", "--exclude-standard", "perf")
    scripts = {path for path in paths if os.access(ROOT / path, os.X_OK)}
    assert "perf/run" in scripts
    assert scripts - {row.line.split()[0] for row in SCRIPTS} == set()


def test_every_swift_program_has_a_row():
    found = set()
    for manifest in files("Package.swift", "perf/*/Package.swift"):
        for target in re.split(r"\.(?=\w*[tT]arget\(\s*name)", (ROOT / manifest).read_text()):
            program = re.match(r'executableTarget\(\s*name: "([^"]+)"', target)
            if program and (manifest.startswith("perf/") or 'path: "perf/' in target):
                found.add(program[1])
    assert found == {row.builds for row in SCRIPTS + SWIFT} - {"", "cluster-scale"}


def built(product):
    """The path of a Swift program. `perf/cluster-scale` compiles its own."""
    if product in ("", "cluster-scale"):
        return ""
    if product not in PACKAGES:
        environment = os.environ | ({"CORONET_MICRO": "1"} if product == "MicroBenchmarks" else {})
        subprocess.run([ROOT / "tuning/build", "-c", "release", "--product", product], cwd=ROOT, env=environment, check=True)
        return servers.RELEASE / product
    # A debug build shows as well that it compiles, in a fraction of the time.
    package, scratch = ROOT / "perf" / PACKAGES[product], ROOT / ".build-perf" / f"debug-{PACKAGES[product]}"
    subprocess.run([ROOT / "tuning/build", "--package-path", package, "--scratch-path", scratch, "--product", product], check=True)
    return scratch / "debug" / product


def published_files():
    pages = [ROOT / page for page in published.PAGES]
    return {path: path.read_bytes() for path in [*pages, code.ORDER, *ROOT.glob("perf/charts/*"), *ROOT.glob("perf/docs/*")]}


@pytest.fixture
def trace(tmp_path):
    """A recorded trace as the programs of perf/hitratio read it."""
    generator, path = random.Random(1), tmp_path / "skewed.trace.xz"
    path.write_bytes(lzma.compress(b"".join(int(20_000 * generator.random() ** 2).to_bytes(4, "big") for _ in range(40_000))))
    return path


@pytest.mark.long
@pytest.mark.timeout(1800)
@pytest.mark.parametrize("row", SCRIPTS + SWIFT, ids=name)
def test_a_brief_run(row, tmp_path, trace):
    if row.needs_root and os.geteuid():
        pytest.skip("needs root")
    if row.line.startswith(("perf/commands", "perf/density")):
        peers.redis8()
        peers.valkey9()
    swift = built(row.builds)
    if not row.line:
        assert os.access(swift, os.X_OK)
        return
    words = [word.format(bin=settings.CORONET, tmp=tmp_path, trace=trace, swift=swift) for word in shlex.split(row.line)]
    # The scripts take the first python3 on PATH, and this one has their libraries.
    environment = os.environ | {"PATH": f"{Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}"}
    before = published_files()
    done = subprocess.run(words, cwd=ROOT, env=environment, stdin=subprocess.DEVNULL, capture_output=True, text=True)
    output = done.stdout + done.stderr
    status = 3 if "too few repetitions" in done.stdout else "MISSED" in done.stdout
    assert done.returncode == status and "Traceback" not in done.stderr, output
    assert re.search(row.shows, output), output
    assert [path for path, content in published_files().items() if before.get(path) != content] == []
