"""The parts of pages that scripts write. Each lies between two marks, which are HTML comments."""

import re


def with_part(page: str, name: str, part: str, script: str = "headline") -> str:
    """The page's text with `part` between the marks of `name`, which perf/`script` writes."""
    begin, end = f"<!-- {name}: written by perf/{script} -->", f"<!-- end of {name} -->"
    text, found = re.subn(f"(?s){begin}.*{end}", lambda _: f"{begin}\n\n{part}\n\n{end}", page)
    if not found:
        raise RuntimeError(f"a page lacks the lines {begin} and {end}")
    return text
