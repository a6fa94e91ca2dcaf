"""built.py SITE: checks that each link of a built manual leads to a file and an anchor inside it."""

import re
import sys
from collections.abc import Iterator
from pathlib import Path
from urllib.parse import unquote, urlsplit

LINK = re.compile(r'<\w+ [^>]*?\b(?:href|src)="([^"]+)"')
ANCHOR = re.compile(r'<\w+ [^>]*?\bid="([^"]+)"')
NEEDED = ["index.html", "searchindex*.js", "project/clients/go/index.html", "project/clients/typescript/index.html"]


def faults(site: Path) -> Iterator[str]:
    yield from (f"the site lacks {pattern}" for pattern in NEEDED if not any(site.glob(pattern)))
    # The links of 404.html start at a web server's root.
    pages = {page: page.read_text() for page in site.rglob("*.html") if page.name != "404.html"}
    anchors = {page: set(ANCHOR.findall(text)) for page, text in pages.items()}
    for page, text in pages.items():
        for link in map(urlsplit, set(LINK.findall(text))):
            if link.scheme:
                continue
            target = (page.parent / unquote(link.path)).resolve() if link.path else page
            has_anchor = not link.fragment or unquote(link.fragment) in anchors.get(target, ())
            if not (target.is_relative_to(site) and target.is_file() and has_anchor):
                yield f"{page.relative_to(site)}: {link.geturl()}"


if __name__ == "__main__":
    sys.exit("\n".join(sorted(faults(Path(sys.argv[1]).resolve()))) or 0)
