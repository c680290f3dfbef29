"""Remembers which C files have passed clang-tidy, so that check-lint skips them until something they depend on changes.

A result depends on the file, the project's headers that it includes, its compile command, and clang-tidy's version,
options and configuration. Clones on one machine share the results. CCACHE_DISABLE turns this cache off, as it does the
compiler's.
"""

import functools
import hashlib
import json
import os
import pathlib
import re
import subprocess

ROOT = pathlib.Path(__file__).resolve().parent.parent
INCLUDE = re.compile(rb'^\s*#\s*include\s*["<]([^">]+)', re.MULTILINE)
INCLUDE_FOLDERS = (ROOT, ROOT / "include", ROOT / "src", ROOT / "build/dev/made")


@functools.cache
def read_source(path: pathlib.Path) -> tuple[str, list[pathlib.Path]]:
    """Returns the file's digest, and every file of the project that one of its includes could refer to."""
    text = path.read_bytes()
    names = [name.decode() for name in INCLUDE.findall(text)]
    candidates = (folder / name for name in names for folder in (path.parent, *INCLUDE_FOLDERS))
    return hashlib.sha256(text).hexdigest(), [each.resolve() for each in candidates if each.is_file()]


def digest_sources(name: str) -> list[tuple[str, str]]:
    digests: dict[pathlib.Path, str] = {}
    pending = [ROOT / name]
    while pending:
        if (path := pending.pop()) not in digests:
            digests[path], included = read_source(path)
            pending += included
    return sorted((os.path.relpath(path, ROOT), digest) for path, digest in digests.items())


class LintCache:
    def __init__(self) -> None:
        folder = subprocess.check_output([ROOT / "tool/cache-path", "clang-tidy"], text=True)
        self._folder = pathlib.Path(folder.strip())
        version = subprocess.check_output(["clang-tidy-22", "--version"], text=True)
        self._setup = [version, (ROOT / ".clang-tidy").read_text()]
        self._commands: dict[str, list[str]] = {}
        for entry in json.loads((ROOT / "build/dev/compile_commands.json").read_text()):
            name = os.path.relpath(os.path.realpath(entry["file"]), ROOT)
            self._commands.setdefault(name, []).append(entry["command"].replace(str(ROOT), ""))

    def marker(self, name: str, options: list[str]) -> pathlib.Path:
        """Returns a path that exists if the file has passed with these options."""
        inputs = [name, self._setup, options, self._commands.get(name), digest_sources(name)]
        return self._folder / hashlib.sha256(json.dumps(inputs).encode()).hexdigest()
