#!/usr/bin/env python3
"""The docs and help pages don't promise that work runs only once, and the README's speed is like for like."""

import json
import math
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
LANGUAGES = {"Python": "python", "Node.js": "node", "Go": "go"}
CHARTED_LANGUAGES = ("Python", "Node.js")
# The time that one unit of work takes, for each column. This is deliberately independent of bench/peers/report.py.
TIMES = {
    "Jobs/s, single submits": lambda row: 1 / row["single"] + 1 / row["drain"],
    "Jobs/s, bulk submits": lambda row: 1 / row["bulk"] + 1 / row["drain"],
    "Job latency": lambda row: row["latency_p50"],
    "Ten-step latency": lambda row: row["ten_steps_p50"],
    "Steps/s": lambda row: 1 / row["steps"],
}


def speed_problems(section):
    """Each cell must compare the same language, store and method. No measured engine or loss may be left out."""
    measured = json.loads((ROOT / "bench/results.json").read_text())["peers"]["rows"]
    engines = {(row["language"], row["engine"], row["store"].replace("Built-in", "SQLite")): row for row in measured}
    header, *lines = ([cell.strip() for cell in line.split("|")] for line in re.findall(r"(?m)^\| (.*)\|$", section))
    if header[3:] != list(TIMES):
        yield f"the speed table must have the columns {list(TIMES)}, not {header[3:]}"
        return
    shown = {(LANGUAGES[language], engine, store): cells for language, engine, store, *cells in lines}
    if unmatched := shown.keys() ^ {key for key in engines if key[1] != "FlowFabric"}:
        yield f"these engines are not both measured and shown: {sorted(unmatched)}"
        return
    for (language, engine, store), cells in shown.items():
        ours, theirs = engines[language, "FlowFabric", store], engines[language, engine, store]
        for (column, time_of), cell in zip(TIMES.items(), cells, strict=True):
            our_time, where = time_of(ours), f"{language}, {engine} on {store}, {column}"
            try:
                ratio = time_of(theirs) / our_time
            except KeyError:
                if cell:
                    yield f"{where}: {cell} was not measured"
                continue
            if not cell or not math.isclose(float(re.sub("[*,]", "", cell)), ratio, rel_tol=0.006, abs_tol=0.006):
                yield f"{where}: the measured ratio is {ratio:.2f}, not {cell!r}"
            elif cell.startswith("**") != (ratio < 1):
                yield f"{where}: {cell} must be bold if and only if it is below 1"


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
problems += [f"README.md: {problem}" for problem in speed_problems(performance)]
swapped = re.sub(r"(?m)^(\| Node\.js (?:\|[^|]*){2})(\|[^|]*)(\|[^|]*)", r"\1\3\2", performance)
if not problems and not any(speed_problems(swapped)):
    problems.append("this test accepts a table that mixes the two submit methods")
chart = (ROOT / "doc/peers.svg").read_text()
for language in LANGUAGES:
    table = texts["doc/reference/comparison.md"].partition(f"### Jobs from {language}\n")[2].partition("###")[0]
    for column in "Jobs/s, single submits", "Jobs/s, bulk submits":
        if column not in table:
            problems.append(f"comparison.md must show {column!r} for {language}")
        if language in CHARTED_LANGUAGES and f"{language}: {column}" not in chart:
            problems.append(f"peers.svg must show {column!r} for {language}")
sys.exit("\n".join(problems) or 0)
