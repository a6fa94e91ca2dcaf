"""manual.py FOLDER: builds the manual as a site with search, which also works without a web server. Needs mdBook 0.5.

mdBook reads only one folder, but the pages link to files all over the project. So this collects them first.
"""

import os
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
DOCS = ROOT / "docs"
SUMMARY = DOCS / "SUMMARY.md"
# Code comes first, so that nothing in it counts as a link.
CODE_OR_LINK = re.compile(r"^ *```.*?^ *```$|`[^`\n]*`|\]\((?P<path>[^):#\s]+)(?=[#)])", re.MULTILINE | re.DOTALL)


def place(file: Path) -> Path:
    """Where a file goes in the book."""
    path = file.relative_to(DOCS) if file.is_relative_to(DOCS) else "project" / file.relative_to(ROOT)
    if path.name == "README.md":
        return path.with_name("index.md")
    if path.suffix in (".md", ".png"):
        return path
    # Browsers show a .txt instead of saving it. Web servers often hide names that begin with a dot.
    return Path(f"{path}.txt".replace("/.", "/"))


def targets(page: Path) -> set[Path]:
    return {(page.parent / path).resolve() for path in CODE_OR_LINK.findall(page.read_text()) if path}


def relinked(page: Path) -> str:
    def replace(found: re.Match[str]) -> str:
        if not found["path"]:
            return found[0]
        return "](" + os.path.relpath(place((page.parent / found["path"]).resolve()), place(page).parent)

    return CODE_OR_LINK.sub(replace, page.read_text())


def collect(folder: Path) -> None:
    pages = {SUMMARY, *targets(SUMMARY)}
    for file in sorted(pages.union(DOCS.rglob("*.md"), *map(targets, pages))):
        copy = folder / place(file)
        copy.parent.mkdir(parents=True, exist_ok=True)
        if not file.is_file():
            sys.exit(f"error: a page links to {file.relative_to(ROOT)}, which is not a file")
        elif file in pages:
            copy.write_text(relinked(file))
        elif file.suffix == ".md":
            sys.exit(f"error: docs/SUMMARY.md does not list {file.relative_to(ROOT)}")
        else:
            shutil.copyfile(file, copy)


def build(site: Path) -> None:
    if not shutil.which("mdbook"):
        sys.exit("error: the manual needs mdbook 0.5 in PATH")
    # mdBook would delete all that the folder has.
    if site.exists():
        sys.exit(f"error: {site} exists: name a new folder")
    with tempfile.TemporaryDirectory() as book:
        collect(Path(book, "src"))
        for name in ("book.toml", "site.css"):
            shutil.copy(DOCS / name, book)
        command = ["mdbook", "build", book, "--dest-dir", str(site)]
        ran = subprocess.run(command, env=os.environ | {"MDBOOK_LOG": "warn"}, capture_output=True, text=True, check=False)
    # A warning can mean lost text, such as a <NAME> that was taken for a tag.
    if ran.returncode != 0 or ran.stderr:
        sys.exit(f"error: mdbook failed or warned:\n{ran.stderr}")


if __name__ == "__main__":
    if len(sys.argv) != 2 or sys.argv[1].startswith("-"):
        sys.exit(__doc__)
    build(Path(sys.argv[1]).resolve())
