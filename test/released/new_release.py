"""Records the current commit as the last release. `./dev record-release` builds the programs and runs this."""

import re
import subprocess
import sys
from pathlib import Path

import record_release

ROOT = record_release.ROOT
FORMATS = ROOT / "doc/reference/stores.md"
# Only the last release's programs are supported, whereas the data of every release is.
PROGRAM_FILES = ("*.txt", "programs.tar.gz", "python.tar.gz", "go.tar.gz")


def git(*arguments: str) -> str:
    return subprocess.check_output(["git", *arguments], cwd=ROOT, text=True).strip()


def find(path: Path, pattern: str) -> re.Match[str]:
    return re.search(pattern, path.read_text(), re.MULTILINE) or sys.exit(f"record-release: {path} has no {pattern}")


def replace(path: Path, pattern: str, replacement: str) -> None:
    found = find(path, pattern)
    path.write_text(found.string[: found.start()] + found.expand(replacement) + found.string[found.end() :])


def main() -> None:
    if changes := git("status", "--porcelain"):
        sys.exit(f"record-release: only a commit can be recorded. Commit or stash these changes:\n{changes}")
    commit = git("rev-parse", "--short=8", "HEAD")
    version = find(ROOT / "sdk/python/pyproject.toml", r'^version = "(.+)"')[1]
    if f"| {version} (" in FORMATS.read_text():
        sys.exit(f"record-release: {version} is already recorded in {FORMATS}. Set the new version first.")
    previous = find(ROOT / "tool/previous-release", r"^default=(\w+)")[1]
    rows = rf"`{previous}`\)", "This version"
    old_format, new_format = (find(FORMATS, rf"{row} \| \d+ \| (\d+) ")[1] for row in rows)

    parts = list(record_release.PARTS)
    if old_format != new_format:
        parts += [part for part in record_release.UNRAISED_PARTS if part.startswith(f"unraised_{old_format}_")]
    if record_release.record(commit, parts):
        sys.exit(f"record-release: the recording failed. Delete test/released/{commit} before you try again.")

    for pattern in PROGRAM_FILES:
        for path in (ROOT / "test/released" / previous).glob(pattern):
            path.unlink()
    replace(ROOT / "tool/previous-release", r"^default=\w+", f"default={commit}")
    replace(ROOT / "test/CMakeLists.txt", rf"(foreach\(release .*{previous})\)", rf"\1 {commit})")
    replace(FORMATS, r"^\| This version (.*)$", rf"| {version} (`{commit}`) \1\n\g<0>")
    print(f"record-release: recorded {version} as {commit}. Run `./dev test released`, and commit these changes:")
    print(git("status", "--short"))


if __name__ == "__main__":
    main()
