"""Runs the rows of limits.txt through one client: run.py CLIENT[@STORE] [CASE…]."""

import os
import shutil
import sys
import tempfile
import time
from pathlib import Path

import cases
from clients import HERE, Client, open_client
from servers import isolate_home

# How many rows each client runs: always, and with FF_SOAK.
ROW_COUNTS = {
    "py": (22, 32),
    "py_async": (18, 32),
    "py_file": (18, 32),
    "py_async_file": (18, 32),
    "shell": (18, 25),
    "c": (23, 32),
    "c_file": (18, 32),
    "runs": (10, 12),
    "ops": (20, 32),
    "sql": (19, 31),
}
# The /v1/ops worker can see on which side of these thresholds it is.
VISIBLE_THRESHOLDS = ("step_result", "claim_bytes", "page_bytes", "page_steps", "children")
IS_SOAK = bool(os.environ.get("FF_SOAK"))


def includes(clients: str, name: str) -> bool:
    return name not in clients.split("-") if clients.startswith("all") else name in clients.split("+")


def rows_for(name: str) -> list[tuple[str, int, bool]]:
    rows = [line.split() for line in (HERE / "limits.txt").read_text().splitlines() if not line.startswith("#")]
    return [
        (case, int(value), above == "fails")
        for case, value, above, clients, quick in rows
        if includes(clients, name) and (IS_SOAK or includes(quick, name))
    ]


def run_row(client: Client, name: str, limit: int, *, fails_above: bool) -> int:
    """Returns how many of the row's three cases passed."""
    paths, started = [], time.monotonic()
    for size in (limit - 1, limit, limit + 1):
        case = cases.Case(client, size, limit, fails=fails_above and size > limit)
        try:
            getattr(cases, f"case_{name}")(case)
            paths.append(case.path)
        except (AssertionError, cases.RejectedError) as error:
            print(f"FAILED {name} {size}: {type(error).__name__}: {str(error)[:500]}")
        for folder in Path().glob("plan*"):
            shutil.rmtree(folder)
    print(f"{name} {limit}: {len(paths)} of 3 in {time.monotonic() - started:.1f} s", flush=True)
    if len(paths) == 3 and paths[0] and name in VISIBLE_THRESHOLDS and not fails_above:
        assert paths[0] == paths[1] != paths[2], f"{limit} is not the threshold of {name}: {paths}"
    return len(paths)


def main() -> None:
    _, target, *chosen = sys.argv
    name, _, store = target.partition("@")
    rows = [row for row in rows_for(name) if row[0] in chosen or not chosen]
    with tempfile.TemporaryDirectory() as folder:
        os.chmod(folder, 0o755)  # for the user that runs PostgreSQL
        os.chdir(folder)
        isolate_home(folder)
        with open_client(name, store_kind=store or "sqlite") as client:
            passed = sum(run_row(client, case, limit, fails_above=fails) for case, limit, fails in rows)
    expected = 3 * (len(rows) if chosen else ROW_COUNTS[name][IS_SOAK])
    assert passed == expected > 0, f"{passed} cases passed instead of {expected}"


if __name__ == "__main__":
    main()
