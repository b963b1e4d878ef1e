"""`Tests/lint c`, in a repository with one C file."""

import shutil
import subprocess

import pytest

from support.settings import ROOT

UNUSED = "int one(void) { int unused; return 1; }"


@pytest.mark.parametrize(("name", "code", "complaint"), [
    ("new.c", "int one(void) { return 1; }", None),
    ("new.h", "#pragma once\nstatic inline int one(void) { return 1; }", None),
    ("new.c", UNUSED, "unused variable"),
    ("new.h", UNUSED, "unused variable"),
    ("new.c", "int first(int *numbers) { return numbers ? 0 : *numbers; }", "null pointer"),
    ("old.c", UNUSED, None),
])
def test_a_new_file_with_a_warning_fails(tmp_path, name, code, complaint):
    subprocess.run(["git", "init", "--quiet", tmp_path], check=True)
    (tmp_path / "Tests").mkdir()
    shutil.copy(ROOT / "Tests/lint", tmp_path / "Tests")
    (tmp_path / "Tests/unlinted-c.txt").write_text("old.c\n")
    (tmp_path / name).write_text(code + "\n")
    result = subprocess.run([tmp_path / "Tests/lint", "c"], capture_output=True, text=True, timeout=120)
    assert result.returncode == (1 if complaint else 0), result.stderr
    assert (complaint or "") in result.stderr
