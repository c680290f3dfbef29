#!/usr/bin/env python3
"""Checks that every relative link in the Markdown files points to an existing file and, if it has one, anchor.

usage: links.py [FILE…]    without arguments, checks every Markdown file of the project, and the comments that
                           exempt a case from a test: `Exception: PAGE#ANCHOR`, relative to doc/
"""

import collections
import functools
import os
import pathlib
import re
import sys
import urllib.parse
from collections.abc import Iterator

ROOT = pathlib.Path(__file__).resolve().parent.parent.parent
NOT_OURS = {".git", "build", "node_modules", "target", "released"}  # released: snapshots of earlier versions
FENCED_CODE = re.compile(r"^ *```.*?^ *```", re.MULTILINE | re.DOTALL)
INLINE_CODE = re.compile(r"`[^`\n]*`")
LINK = re.compile(r"""\]\(([^)\s]+)(?: "[^"]*")?\)|^\[[^\]]+\]: +(\S+)|\b(?:href|src)="([^"]+)\"""", re.MULTILINE)
HEADING = re.compile(r"^#{1,6} +(.*?) *$", re.MULTILINE)
EXEMPTION = re.compile(r'(?:# |""")Exception: (\S*\w)')
EXPLICIT_ANCHOR = re.compile(r'<a (?:id|name)="([^"]+)"')


def markdown_files() -> Iterator[pathlib.Path]:
    for folder, subfolders, names in os.walk(ROOT):
        subfolders[:] = sorted(name for name in subfolders if name not in NOT_OURS and not name.endswith("venv"))
        yield from (pathlib.Path(folder, name) for name in sorted(names) if name.endswith(".md"))


def without_code_blocks(page: pathlib.Path) -> str:
    """Line numbers stay the same."""
    return FENCED_CODE.sub(lambda block: "\n" * block[0].count("\n"), page.read_text())


@functools.cache
def anchors(page: pathlib.Path) -> set[str]:
    """The anchors that GitHub generates. A repeated heading gets the suffix -1, -2 and so on."""
    text = without_code_blocks(page)
    found = set(EXPLICIT_ANCHOR.findall(text))
    seen: collections.Counter[str] = collections.Counter()
    for heading in HEADING.findall(text):
        title = re.sub(r"\]\([^)]*\)", "", heading)
        slug = re.sub(r"[^\w -]", "", title.lower()).replace(" ", "-")
        found.add(f"{slug}-{seen[slug]}" if seen[slug] else slug)
        seen[slug] += 1
    return found


def relative_links(page: pathlib.Path) -> Iterator[tuple[int, str]]:
    text = INLINE_CODE.sub("code", without_code_blocks(page))
    for match in LINK.finditer(text):
        link = match[1] or match[2] or match[3]
        if not urllib.parse.urlsplit(link).scheme:
            yield text.count("\n", 0, match.start()) + 1, link


def problem_with(page: pathlib.Path, link: str) -> str | None:
    path, _, anchor = urllib.parse.unquote(link).partition("#")
    target = (page.parent / path).resolve() if path else page
    if not target.exists():
        return "no such file"
    if anchor and target.suffix == ".md" and anchor not in anchors(target):
        return "no such heading"
    return None


def exemption_links() -> Iterator[tuple[pathlib.Path, int, str]]:
    for source in (*ROOT.glob("test/**/*.py"), *ROOT.glob("sdk/conformance/*.py")):
        for line, text in enumerate(source.read_text().splitlines(), 1):
            if cited := EXEMPTION.search(text):
                yield source, line, os.path.relpath(ROOT / "doc" / cited[1], source.parent)


def main() -> int:
    pages = [pathlib.Path(name).resolve() for name in sys.argv[1:]] or list(markdown_files())
    links = [(page, line, link) for page in pages for line, link in relative_links(page)]
    if not sys.argv[1:]:
        links += exemption_links()
    broken = 0
    for page, line, link in links:
        if problem := problem_with(page, link):
            print(f"{os.path.relpath(page, ROOT)}:{line}: {link}: {problem}")
            broken += 1
    print(f"{len(links)} links in {len(pages)} files, {broken} broken")
    return 0 if links and not broken else 1


if __name__ == "__main__":
    sys.exit(main())
