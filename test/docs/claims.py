#!/usr/bin/env python3
"""The docs and help pages don't promise that work runs only once, and the README's speed is like for like."""

import os
import re
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent.parent
PAGES = ("README.md", "sdk/*/README.md", "doc/*.md", "doc/guides/*.md", "doc/reference/*.md", "doc/man/*.1")
OVERSTATED = re.compile(
    r"\b(?:step|part|command|line|that|which|each) runs once\b|\bcharged once\b|\bends? exactly once\b"
)


def help_text(*words):
    return subprocess.run([os.environ["FF"], "help", *words], capture_output=True, text=True).stdout


texts = {str(path.relative_to(ROOT)): path.read_text() for pattern in PAGES for path in ROOT.glob(pattern)}
texts |= {f"ff help {command}": help_text(command) for command in ("run", "work", "step", "steps", "flow")}
texts["ff help"] = help_text()
assert len(texts) > 30 and all(texts.values())
problems = [
    f'{name}: "{claim}" is not guaranteed; steps run at least once'
    for name, text in texts.items()
    for claim in OVERSTATED.findall(" ".join(text.split()))
]
performance = texts["README.md"].partition("\n## Performance\n")[2].partition("\n## ")[0]
if "`./dev bench peers`" not in performance:
    problems.append("README.md: the Performance section doesn't name the command that reproduces it")
for row in re.findall(r"^\| .*", performance, re.M)[1:]:
    if not row.startswith(("| Python |", "| Node.js |")):
        problems.append(f"README.md: this row doesn't compare SDKs of one language: {row}")
sys.exit("\n".join(problems) or 0)
