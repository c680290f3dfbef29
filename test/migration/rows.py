#!/usr/bin/env python3
"""Checks that each Celery, BullMQ and River row of the migration guide has a scenario, and each scenario a row.

A scenario passes the first cell of its row to a function named `row`.
"""

import re
import sys
from pathlib import Path

HERE = Path(__file__).resolve().parent
GUIDE = HERE.parents[1] / "doc/guides/migrating.md"
SCENARIOS = {"Celery": "test_celery.py", "BullMQ": "bullmq.mjs", "River": "river/rows_test.go"}


def read_rows(library: str) -> list[str]:
    tables = re.findall(rf"^\| {library} \|.*\n.*\n((?:\|.*\n)+)", GUIDE.read_text(), re.MULTILINE)
    assert tables, f"the guide has no table for {library}"
    return [line.split("|")[1].strip() for line in "".join(tables).splitlines()]


def find_problems(library: str, file: str) -> list[str]:
    calls = re.findall(r"""^[@\t]?row\(\s*(?:t, )?(["'])(.+?)\1""", (HERE / file).read_text(), re.MULTILINE)
    rows, scenarios = read_rows(library), [cell for _, cell in calls]
    missing = [f"{file} has no scenario for the row {row}" for row in rows if rows.count(row) > scenarios.count(row)]
    return missing + [f"the guide has no {library} row {row}" for row in scenarios if row not in rows]


if __name__ == "__main__":
    sys.exit("\n".join(problem for pair in SCENARIOS.items() for problem in find_problems(*pair)) or 0)
