"""Works out which checks the changes since an earlier commit can affect. In doubt, they affect all of them."""

import dataclasses
import functools
import re
import subprocess
from pathlib import Path

from catalog import list_commands
from stage import ROOT

DOCS = re.compile(r"doc/.*|.*\.md|bench/results\.json")  # only the pages read the recorded figures
TEST_SOURCE = re.compile(r"(test/(?!harness/)|sdk/python/tests/).*\.(py|sh|c)")


@dataclasses.dataclass
class Changes:
    docs: bool = False
    tests: set[str] = dataclasses.field(default_factory=set)
    other: bool = False


def git_lines(*arguments: str) -> list[str]:
    done = subprocess.run(["git", *arguments], cwd=ROOT, text=True, stdout=subprocess.PIPE, check=False)
    if done.returncode > 1:  # git grep exits with 1 if nothing matches
        done.check_returncode()
    return done.stdout.splitlines()


def tests_of(path: str) -> set[str]:
    """Returns the tests whose command names the file, the program that is built from it, or one of its folders."""
    file, commands = ROOT / path, list_commands("dev")
    names = {str(file), *([str(ROOT / "build/dev/test" / file.stem)] if file.suffix == ".c" else [])}
    if not any(names & words for words in commands.values()):
        return set()
    names |= {str(folder) for folder in file.parents}
    return {test for test, words in commands.items() if names & words}


def users_of(path: str) -> list[str]:
    """Returns the other files that import, include or start this one."""
    name, stem = re.escape(Path(path).name), re.escape(Path(path).stem)
    pattern = rf"\b{name}\b|^\s*(from|import)\s.*\b{stem}\b|-m\W+[\w.]*\b{stem}\b"
    excluded = [":!doc", ":!*.md", ":!*CMakeLists.txt", ":!*.cmake", f":!{path}"]
    return git_lines("grep", "-lIP", pattern, "--", ".", *excluded)


@functools.cache
def changes_since(commit: str) -> Changes:
    changes, changed = Changes(), []
    for line in git_lines("diff", "--name-status", "--no-renames", commit, "HEAD"):
        status, path = line.split("\t")
        if DOCS.fullmatch(path):
            changes.docs = True
        elif status == "M":
            changed.append(path)
        else:  # a new or deleted test moves other tests to another part of their tier
            return Changes(other=True)
    for path in changed:  # the list grows
        if not (tests := TEST_SOURCE.fullmatch(path) and tests_of(path)):
            return Changes(other=True)
        changes.tests |= tests
        changed += [user for user in users_of(path) if user not in changed]
    return changes
