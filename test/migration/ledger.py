"""The work that the Celery and FlowFabric tasks share. It records its effects in files, outside both systems."""

import json
import os
import time
from pathlib import Path
from typing import Any

FOLDER = Path(os.environ["LEDGER"])


def record(name: str, value: object = None) -> None:
    with (FOLDER / name).open("a") as file:
        file.write(json.dumps({"value": value, "pid": os.getpid(), "time": time.time()}) + "\n")


def read(name: str, field: str = "value") -> list[Any]:
    path = FOLDER / name
    return [json.loads(line)[field] for line in path.read_text().split("\n")[:-1]] if path.exists() else []


def release(name: str) -> None:
    record(f"{name}.released")


def perform(name: str, failures: int = 0, has_bug: bool = False, blocks: bool = False) -> int:
    """Returns how often it has been called with this name. The first `failures` calls raise `ConnectionError`."""
    record(name)
    calls = len(read(name))
    if has_bug:
        raise ValueError("bug")
    if calls <= failures:
        raise ConnectionError("provider down")
    while blocks and not read(f"{name}.released"):
        time.sleep(0.05)
    record(f"{name}.done")
    return calls


leaked: list[bytes] = []


def leak(name: str, megabytes: int) -> None:
    record(name)
    leaked.append(b"x" * (megabytes << 20))


def flush(names: list[str]) -> None:
    """The first batch fails."""
    record(f"{names[0]}.sizes", len(names))
    perform(names[0], failures=1)
