"""Finds the files that the lint and wording checks apply to in full. Older files predate those checks."""

import pathlib
import subprocess
import sys

ROOT = pathlib.Path(__file__).resolve().parent.parent
OLD = "cd0cba5"  # the last commit whose files are left alone


def git(*arguments: str) -> str:
    return subprocess.run(["git", *arguments], cwd=ROOT, check=True, capture_output=True, text=True).stdout


def old_files() -> set[str]:
    """Every name that a file of OLD has had. A file that was edited and then moved may not resemble the original."""
    names = set(git("ls-tree", "-r", "--name-only", OLD).splitlines())
    moves = git("log", "--reverse", "--format=", "--name-status", "--diff-filter=R", "-M80%", f"{OLD}..")
    for move in filter(None, moves.splitlines()):
        _, source, target = move.split("\t")
        if source in names:
            names.add(target)
    return names


def young_files() -> list[str]:
    """The files added since OLD, including untracked files. Moving an old file doesn't make it young."""
    try:
        added = git("diff", "--name-only", "--diff-filter=A", "-M40%", "-l0", OLD)
    except subprocess.CalledProcessError:
        sys.exit(f"This clone lacks {OLD}, which tells old files from new ones: git fetch --unshallow")
    untracked = git("ls-files", "--others", "--exclude-standard")
    return sorted({*added.splitlines(), *untracked.splitlines()} - old_files())
