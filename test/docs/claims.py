#!/usr/bin/env python3
"""The docs and help pages don't promise that work runs only once, and the published speed is like for like."""

import json
import math
import os
import re
import subprocess
import sys
from functools import partial
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent.parent
PAGES = ("README.md", "sdk/*/README.md", "doc/*.md", "doc/guides/*.md", "doc/reference/*.md", "doc/man/*.1")
OVERSTATED = re.compile(
    r"\b(?:step|part|command|line|that|which|each) runs once\b|\bcharged once\b|\bends? exactly once\b"
)
LANGUAGES = {"Python": "python", "Node.js": "node", "Go": "go"}
CHARTED_LANGUAGES = ("Python", "Node.js")
# The time that one unit of work takes, for each column. This is deliberately independent of bench/peers/ratios.py.
TIMES = {
    "Jobs/s, single submits": lambda row: 1 / row["single"] + 1 / row["drain"],
    "Jobs/s, bulk submits": lambda row: 1 / row["bulk"] + 1 / row["drain"],
    "Job latency": lambda row: row["latency_p50"],
    "Ten-step latency": lambda row: row["ten_steps_p50"],
    "Steps/s": lambda row: 1 / row["steps"],
}


def table_rows(text, block):
    table = text.partition(f"<!-- figures: {block} -->")[2].partition("<!-- end")[0]
    return [[cell.strip() for cell in line.split("|")] for line in re.findall(r"(?m)^\| (.*)\|$", table)]


def numbers_in(cell):
    return [float(number) for number in re.findall(r"[\d.]+", cell.replace(",", ""))]


def cell_problems(cell, ours, theirs, time_of):
    try:
        ratio = time_of(theirs) / time_of(ours)
    except KeyError:
        if cell:
            yield "was not measured"
        return
    our_times, their_times = ([time_of(each) for each in row.get("rounds", [row])] for row in (ours, theirs))
    lowest, highest = min(their_times) / max(our_times), max(their_times) / min(our_times)
    shown, expected = numbers_in(cell), [ratio] if lowest == highest else [ratio, lowest, highest]
    if len(shown) != len(expected) or not all(
        map(partial(math.isclose, rel_tol=0.006, abs_tol=0.006), shown, expected, strict=True)
    ):
        yield f"must show {expected}"
    is_tie = lowest <= 1 <= highest or 0.85 <= ratio <= 1.15
    if cell.startswith("tie") != is_tie:
        yield "must be a tie if and only if the difference is within the spread or 15%"
    if cell.startswith("**") != (ratio < 1 and not is_tie):
        yield "must be bold if and only if it is a loss"


def speed_problems(header, *lines):
    """Each cell must compare the same language, store and method. No measured engine or loss may be left out."""
    engines = {
        (row["language"], f"{row['engine']} {row['version']}".strip(), row["store"].replace("Built-in", "SQLite")): row
        for row in json.loads((ROOT / "bench/results.json").read_text())["peers"]["rows"]
    }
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
            for problem in cell_problems(cell, ours, theirs, time_of):
                yield f"{language}, {engine} on {store}, {column}: {cell!r} {problem}"


def headline_problems(headlines, lines):
    cells = [[*line[:3], column, cell] for line in lines for column, cell in zip(TIMES, line[3:], strict=True)]
    if not headlines or any(headline not in cells for headline in headlines):
        yield "each headline figure must be a cell of the comparison page"
        return
    losses = [numbers_in(cell)[0] for *_, cell in cells if cell.startswith("**")]
    if losses and numbers_in(headlines[-1][-1])[0] != min(losses):
        yield "the last headline figure must be the largest loss"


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
header, *lines = table_rows(texts["doc/reference/comparison.md"], "peers.speedups")
problems += [f"comparison.md: {problem}" for problem in speed_problems(header, *lines)]
headlines = table_rows(performance, "peers.headlines")[1:]
problems += [f"README.md: {problem}" for problem in headline_problems(headlines, lines)]
swapped = [[*line[:3], line[4], line[3], *line[5:]] for line in lines]
if not problems and not any(speed_problems(header, *swapped)):
    problems.append("this test accepts a table that mixes the two submit methods")
figures = (ROOT / "doc/internals/benchmarks.md").read_text()
chart = (ROOT / "doc/peers.svg").read_text()
for language in LANGUAGES:
    table = figures.partition(f"### Jobs from {language}\n")[2].partition("###")[0]
    for column in "Jobs/s, single submits", "Jobs/s, bulk submits":
        if column not in table:
            problems.append(f"benchmarks.md must show {column!r} for {language}")
        if language in CHARTED_LANGUAGES and f"{language}: {column}" not in chart:
            problems.append(f"peers.svg must show {column!r} for {language}")
sys.exit("\n".join(problems) or 0)
