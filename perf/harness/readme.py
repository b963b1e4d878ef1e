"""Puts a result's tables and two of its charts into perf/docs/results.md, between its two marks."""

import os
from pathlib import Path

from . import table
from .marks import with_part
from .results import Result

PERF = Path(__file__).resolve().parents[1]
CHARTS = {"latency": "Latency against load", "cpu": "CPU time per operation by server"}


def update(result: Result, charts: dict, readme: Path = PERF / "docs/results.md", folder: Path = PERF / "charts"):
    """`charts`: name -> SVG text that stands alone."""
    folder.mkdir(exist_ok=True)
    pictures = []
    for name, alternative in CHARTS.items():
        if name in charts:
            (folder / f"{name}.svg").write_text(charts[name])
            pictures.append(f"![{alternative}]({os.path.relpath(folder, readme.parent)}/{name}.svg)")
    readme.write_text(with_part(readme.read_text(), "figures", "\n\n".join([*pictures, table.whole(result)])))
