"""MkDocs hooks that turn doc/ into a self-contained site.

Pages link to files outside doc/, which MkDocs doesn't publish. Those files are added under source/, Markdown as pages
and source code as plain text. A link to a missing file stays unchanged, so MkDocs reports it.
"""

import os
import re
from pathlib import Path
from typing import Any
from urllib.parse import quote, unquote

from mkdocs.structure.files import File  # type: ignore[import-not-found]  # only tool/build-site installs MkDocs

ROOT = Path(__file__).resolve().parents[2]
CODE_OR_LINK = re.compile(r"^ *```(?s:.*?)^ *```|`[^`\n]*`|(?<=\]\()(?P<path>[^):#\s]+)(?=[#)])", re.MULTILINE)
# A search should list settings and guides before the generated references, and the pages for contributors last.
SEARCH_BOOSTS = {
    "reference/configuration.md": 4,
    "guides/": 2,
    "internals/": 0.3,
    "source/": 0.3,
    "reference/c.md": 0.2,
    "rules/": 0.1,
}


def site_path(source: Path, doc: Path) -> str:
    if source.is_relative_to(doc):
        path = str(source.relative_to(doc))
    else:
        path = f"source/{source.relative_to(ROOT)}".replace("/.", "/")  # MkDocs omits hidden files
    if source.is_dir():
        return f"{path}/README.md"
    return path if source.suffix in (".md", ".png", ".svg") else f"{path}.txt"


def rewrite_links(page: Path, doc: Path) -> tuple[str, list[Path]]:
    """Returns the page's text with links that work in the site, and the files that it links to."""
    targets = []

    def rewrite(match: re.Match[str]) -> str:
        if not match["path"] or not (target := (page.parent / unquote(match["path"])).resolve()).exists():
            return match[0]
        targets.append(target / "README.md" if (target / "README.md").exists() else target)
        return quote(os.path.relpath(site_path(target, doc), Path(site_path(page, doc)).parent))

    return CODE_OR_LINK.sub(rewrite, page.read_text()), targets


def on_config(config: Any) -> None:
    doc = Path(config.docs_dir).resolve()
    index, _ = rewrite_links(doc / "README.md", doc)
    config.nav = [{"Contents": "README.md"}]
    for section in index.split("\n## ")[1:]:
        entries = re.findall(r"(?m)^- \[(.*?)\]\((.*?)\)", section)
        config.nav.append({section.splitlines()[0]: [{title: path} for title, path in entries]})


def on_files(files: Any, config: Any) -> None:
    doc = Path(config.docs_dir).resolve()
    sources = sorted(doc.rglob("*.md"))
    for source in sources:  # grows as links are found
        content: str | bytes
        if source.is_dir():
            content = f"# {source.name}\n\nSee the folder `{source.relative_to(ROOT)}` in the repository.\n"
        elif source.suffix == ".md":
            content, targets = rewrite_links(source, doc)
            sources += sorted(set(targets) - set(sources))
        else:
            content = source.read_bytes()
        path = site_path(source, doc)
        if original := files.get_file_from_path(path):
            files.remove(original)
        files.append(File.generated(config, path, content=content))


def on_page_markdown(_markdown: str, page: Any, **_: Any) -> None:
    boost = next((boost for prefix, boost in SEARCH_BOOSTS.items() if page.file.src_uri.startswith(prefix)), 1)
    page.meta["search"] = {"boost": boost}
