#!/usr/bin/env python3
"""Stores, backs up, restores and exports a run that has values in more than 300 fields.

usage: wide_record.py STORE NEXT     STORE: sqlite, postgres or valkey; NEXT: a build with -DFF_TEST_NEXT=ON

NEXT's operation count_next fills the added fields, and fails if they don't have the values of its previous call.
On a shared store, the previous release (tool/previous-release) rewrites the run between two such calls.
"""

from __future__ import annotations

import contextlib
import json
import os
import pathlib
import subprocess
import sys
from typing import TYPE_CHECKING, Any

from servers import Postgres, Valkey, isolate_home, members, running, temporary_folder

if TYPE_CHECKING:
    from collections.abc import Iterator

ROOT = pathlib.Path(__file__).resolve().parents[2]


def ff(build: pathlib.Path, url: str, *args: str | pathlib.Path) -> str:
    """Runs a command that must succeed, and returns its output."""
    env = dict(os.environ, FF_DEV_MODE="1", FF_MODULE_DIR=str(build))
    return subprocess.check_output([build / "ff", "--url", url, *args], text=True, env=env, timeout=120)


def call(build: pathlib.Path, url: str, operation: str, **args: object) -> Any:
    """Calls an operation in a new process, which has to read the run from the store."""
    words = [f"{name}={value}" for name, value in args.items()]
    return members(json.loads(ff(build, url, "call", operation, *words, "-o", "json")))


def expect_count(build: pathlib.Path, url: str, run: str, count: int) -> None:
    """Checks the run's fields, and gives them the values of `count`."""
    counted = call(build, url, "count_next", execution_id=run)
    assert counted["column"] == count, f"{url}: {counted}, expected {count}"


@contextlib.contextmanager
def url_prefix(kind: str, work: pathlib.Path) -> Iterator[str]:
    """Yields a string that becomes the URL of an empty store when a name is appended."""
    if kind == "sqlite":
        yield f"sqlite:{work}/"
    else:
        with running(Postgres(work) if kind == "postgres" else Valkey(work)) as server:
            yield server.url + ("?schema=" if kind == "postgres" else "?prefix=")


def check_copies(build: pathlib.Path, prefix: str, work: pathlib.Path) -> None:
    """The run keeps its fields in the store, in a restored backup and in an imported export."""
    url = prefix + "original"
    run = call(build, url, "submit", lane_id="wide")["execution_id"]
    expect_count(build, url, run, 1)
    expect_count(build, url, run, 2)
    ff(build, url, "backup", "--portable", work / "backup.ffdump")
    ff(build, prefix + "restored", "restore", work / "backup.ffdump")
    expect_count(build, prefix + "restored", run, 3)
    ff(build, url, "export", run, work / "run.jsonl")
    ff(build, prefix + "imported", "import", work / "run.jsonl")
    expect_count(build, prefix + "imported", run, 3)


def check_previous_release(previous: pathlib.Path, build: pathlib.Path, url: str) -> None:
    """The previous release preserves the fields that it doesn't know."""
    run = call(previous, url, "submit", lane_id="wide")["execution_id"]
    for count in range(1, 4):
        expect_count(build, url, run, count)
        call(previous, url, "change_priority", execution_id=run, new_priority=count)


def main() -> None:
    """Runs the checks on one kind of store."""
    kind, build = sys.argv[1], pathlib.Path(sys.argv[2])
    source = subprocess.check_output([ROOT / "tool/previous-release"], text=True).strip()  # its cache is under HOME
    with temporary_folder() as work, url_prefix(kind, work) as prefix:
        isolate_home(work)
        check_copies(build, prefix, work)
        if kind != "sqlite":
            check_previous_release(pathlib.Path(source, "build/release"), build, prefix + "shared")


if __name__ == "__main__":
    main()
