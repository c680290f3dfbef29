"""Records effects in files, outside both Celery and FlowFabric."""

import json
from pathlib import Path
from typing import Any


class Ledger:
    def __init__(self, folder: Path) -> None:
        self._folder = folder

    def add(self, name: str, value: object = None) -> int:
        """Returns the number of entries with this name."""
        with (self._folder / f"{name}.jsonl").open("a") as file:
            file.write(json.dumps(value) + "\n")
        return len(self.read(name))

    def read(self, name: str) -> list[Any]:
        path = self._folder / f"{name}.jsonl"
        return [json.loads(line) for line in path.read_text().split("\n")[:-1]] if path.exists() else []
