"""The manual: generated tables are current, and links resolve."""

import re
import subprocess
import sys

import pytest

from support.settings import CORONET, ROOT

MANUAL = sorted((ROOT / "docs").glob("*.md"))
OTHERS = sorted(page for top in ("docs/internals", "Sources", "Tests", "perf", "tuning") for page in (ROOT / top).rglob("*.md"))
PAGES = [ROOT / "README.md", *MANUAL, *(page for page in OTHERS if "/." not in str(page.relative_to(ROOT)))]


def prose(page):
    return re.sub(r"```.*?```", "", page.read_text(), flags=re.DOTALL)


def anchors(page):
    headings = re.findall(r"^#+ (.+)$", prose(page), flags=re.MULTILINE)
    return {re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-") for heading in headings}


def links(page):
    return re.findall(r"\]\((?!\w+:)([^)\s]+)\)", prose(page))


def broken_links(page):
    broken = []
    for link in links(page):
        path, _, anchor = link.partition("#")
        target = page.parent / path if path else page
        if not target.exists() or (anchor and anchor not in anchors(target)):
            broken.append(link)
    return broken


def test_generated_tables_are_current():
    command = [sys.executable, ROOT / "docs/generate", CORONET, "--check"]
    result = subprocess.run(command, capture_output=True, text=True, timeout=120, check=False)
    assert result.returncode == 0, result.stdout + result.stderr


def test_links_resolve():
    assert [f"{page}: {link}" for page in PAGES for link in broken_links(page)] == []


def test_links_resolve_in_the_tarball(tmp_path):
    subprocess.run([ROOT / "tuning/package/copy-manual", tmp_path], check=True, timeout=120)
    assert [f"{page}: {link}" for page in tmp_path.rglob("*.md") for link in broken_links(page)] == []
    for page in MANUAL:
        lost = set(links(page)) - set(links(tmp_path / "docs" / page.name))
        assert page.name == "contributing.md" or all(link.endswith(".swift") for link in lost), (page, lost)


def test_missing_files_and_headings_are_found(tmp_path):
    page = tmp_path / "page.md"
    page.write_text("# The `AOF`\n[a](#the-aof) [b](page.md#gone) ![c](gone.svg)\n```\n# gone\n```\n")
    assert broken_links(page) == ["page.md#gone", "gone.svg"]


@pytest.mark.parametrize("folder", ["docs", "docs/internals"])
def test_the_index_lists_every_page(folder):
    assert {page.name for page in (ROOT / folder).glob("*.md")} - set(links(ROOT / folder / "README.md")) == {"README.md"}
