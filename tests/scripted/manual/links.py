"""Checks the links and paths in all Markdown files, and the pages that alerts, messages and sources name."""

import re
import subprocess
import sys
from collections.abc import Iterator
from functools import cache
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
BLOCK = re.compile(r"^ *```.*?^ *```$", re.MULTILINE | re.DOTALL)
CODE = re.compile(r"`[^`\n]*`")
LINK = re.compile(r"\]\(([^)\s]+)\)")
# These two start at the project's folder.
PATH = re.compile(r"`((?:\.ci|\.fuzz|benches|deploy|docs|examples|proto|src|tests)/[\w/.-]*)`")
PAGE = re.compile(r"\b(docs/[\w/-]+\.md(?:#[\w-]+)?)")


def prose(text: str) -> str:
    """Empties the blocks of code. Line numbers stay."""
    return BLOCK.sub(lambda block: "\n" * block[0].count("\n"), text)


@cache
def anchors(page: Path) -> set[str]:
    headings = re.findall(r"^#+ (.*)", prose(page.read_text()), re.MULTILINE)
    return {re.sub(r"[^\w -]", "", heading).lower().replace(" ", "-") for heading in headings}


def references(file: Path) -> Iterator[tuple[Path, re.Match[str]]]:
    """Yields each reference with the folder that it starts from."""
    text = file.read_text(errors="replace")
    yield from ((ROOT, found) for found in PAGE.finditer(text))
    if file.suffix == ".md":
        yield from ((file.parent, found) for found in LINK.finditer(CODE.sub("", prose(text))) if "://" not in found[1])
        if file.parent == ROOT or file.is_relative_to(ROOT / "docs"):
            yield from ((ROOT, found) for found in PATH.finditer(prose(text)))


def broken(file: Path) -> Iterator[str]:
    for folder, found in references(file):
        path, _, anchor = found[1].partition("#")
        target = folder / path if path else file
        if not target.exists() or (anchor and anchor not in anchors(target.resolve())):
            line = found.string.count("\n", 0, found.start()) + 1
            yield f"{file.relative_to(ROOT)}:{line}: {found[1]}"


def all_broken() -> list[str]:
    names = subprocess.check_output(["git", "ls-files", "--cached", "--others", "--exclude-standard"], cwd=ROOT, text=True)
    return sorted({link for name in names.splitlines() if (ROOT / name).is_file() for link in broken(ROOT / name)})


if __name__ == "__main__":
    sys.exit("\n".join(all_broken()) or 0)
