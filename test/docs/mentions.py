#!/usr/bin/env python3
"""Checks that `ff` knows every command and option that the manual mentions, such as `ff replay --from STEP`.

Such commands lack their arguments, so that examples.py cannot run them. FF names the program.
"""

import functools
import os
import pathlib
import re
import subprocess
import sys

ROOT = pathlib.Path(__file__).resolve().parent.parent.parent
PAGES = ("*.md", "doc/**/*.md", "sdk/*/README.md", "test/README.md")
MENTION = re.compile(r"`ff (?:--\w+ \S+ |execution )?([a-z][a-z-]*)([^`]*)`")
OPTION = re.compile(r"(?<![\w-])--?[a-z][a-z-]*")


@functools.cache
def help_of(*words: str) -> str:
    shown = subprocess.run([os.environ["FF"], *words, "--help"], capture_output=True, text=True)
    return shown.stdout if shown.returncode == 0 else ""


def unknown(verb: str, rest: str, common: str) -> list[str]:
    if not help_of(verb):
        return [verb]
    own = rest.partition(" -- ")[0]
    subcommand = [word for word in own.split()[:1] if not word.startswith("-")]  # an option would swallow --help
    known = OPTION.findall(common + help_of(verb) + help_of(verb, *subcommand))
    # The changelog also names options that are still accepted, but have no effect.
    return [option for option in OPTION.findall(own) if option not in known and not help_of(verb, option)]


def main() -> int:
    common = subprocess.run([os.environ["FF"], "help", "options"], capture_output=True, text=True, check=True).stdout
    found = [(page, m) for pattern in PAGES for page in ROOT.glob(pattern) for m in MENTION.finditer(page.read_text())]
    wrong = [(page, m[0], word) for page, m in found for word in unknown(m[1], m[2], common)]
    for page, command, word in wrong:
        print(f"{page.relative_to(ROOT)}: {command}: the help of ff knows no {word}")
    print(f"{len(found)} commands are named, {len(wrong)} words of them are unknown")
    return 0 if found and not wrong else 1


if __name__ == "__main__":
    sys.exit(main())
