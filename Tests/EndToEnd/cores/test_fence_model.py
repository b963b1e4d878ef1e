"""The protocol of the fence, in a model of which spin tries every interleaving. The simulation cannot see races between atomics."""

import pathlib
import subprocess

import pytest
from support.programs import require

pytestmark = pytest.mark.medium

MODEL = pathlib.Path(__file__).with_name("fence.pml")


def search(folder, cores, *macros):
    """With three cores that stall within their turns there are too many states, so there only the senders do."""
    require("spin")
    translate = ["spin", f"-DCORES={cores}", f"-DSTALLING={3 if cores == 2 else 0}", *macros, "-a", MODEL]
    for command in translate, ["gcc", "-O1", "-w", "-DSAFETY", "-DMEMLIM=2048", "-o", "pan", "pan.c"]:
        subprocess.run(command, cwd=folder, check=True)
    return subprocess.run(["./pan", "-w22"], cwd=folder, capture_output=True, text=True, check=False).stdout


@pytest.mark.parametrize("cores", [2, pytest.param(3, marks=pytest.mark.long)])
def test_all_cores_keep_one_order(tmp_path, cores):
    report = search(tmp_path, cores)
    assert "errors: 0" in report and "not completed" not in report and "too small" not in report, report


@pytest.mark.parametrize(("fault", "cores"), [
    ("PASS_OVER_SEALED", 2), ("LOOK_ONCE", 2), ("DRAW_BEFORE_SEAL", 2), pytest.param("CLOCK_PER_CORE", 3, marks=pytest.mark.long)])
def test_each_part_is_needed(tmp_path, fault, cores):
    assert "assertion violated" in search(tmp_path, cores, f"-D{fault}")
