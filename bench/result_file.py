"""Reads and writes bench/results.json, the source of every published benchmark figure.

Each benchmark owns one section, which has its `rows` and the `commit`, `machine` and `command` that produced them. An
optional `note` is printed with those. figures.py formats the rows for the docs.
"""

import argparse
import json
import shlex
import subprocess
import sys
from typing import Any

from peers.report import Rows, describe_machine
from peers.servers import ROOT

PATH = ROOT / "bench/results.json"
MEASURED_CODE = ("src", "include", "sdk", "bench", ":!bench/results.json")
Section = dict[str, Any]


def load() -> dict[str, Section]:
    sections: dict[str, Section] = json.loads(PATH.read_text())
    return sections


def describe_source(section: Section) -> str:
    return "`{command}`, commit `{commit}`, on {machine}".format_map(section)


def add_record_option(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--record", action="store_true", help="save to bench/results.json and update the docs")


def current_commit() -> str:
    def git(*arguments: str) -> str:
        return subprocess.check_output(["git", *arguments], cwd=ROOT, text=True).strip()

    return git("rev-parse", "--short=8", "HEAD") + ("-dirty" if git("status", "-s", "--", *MEASURED_CODE) else "")


def record(name: str, rows: Rows, *, program: str = "", arguments: list[str] | None = None, note: str = "") -> None:
    """Replaces a whole section and regenerates the pages. `program` defaults to `./dev bench NAME`."""
    if arguments is None:
        arguments = [shlex.quote(word) for word in sys.argv[1:] if word != "--record"]
    section = {
        "commit": current_commit(),
        "machine": describe_machine(),
        "command": " ".join([program or f"./dev bench {name}", *arguments]),
        "note": note,
        "rows": [{key: round(x, 4) if isinstance(x, float) else x for key, x in row.items()} for row in rows],
    }
    PATH.write_text(json.dumps(load() | {name: section}, indent=2, ensure_ascii=False) + "\n")
    subprocess.run([ROOT / "tool/gen-figures"], check=True)
