"""Counts a server's instructions with Valgrind, because many virtual machines have no hardware counters."""

import re
import subprocess
from pathlib import Path


class Callgrind:
    def __init__(self, folder: Path) -> None:
        self._pipes = f"--vgdb-prefix={folder}/vgdb"
        self.wrapper = ["valgrind", "--tool=callgrind", self._pipes, f"--callgrind-out-file={folder}/profile"]
        # The work of timers depends on the elapsed time, so counting pauses inside it.
        self.wrapper += ["--instr-atstart=no", "--toggle-collect=duties_run*", "--collect-atstart=yes"]

    def start(self) -> None:
        self._send("instrumentation", "on")

    def read_total(self) -> int:
        counts = re.findall(r"^events-\d+: (\d+)", self._send("status", "internal"), re.MULTILINE)
        if not counts:
            raise RuntimeError("Valgrind reported no instruction counts")
        return sum(map(int, counts))

    def _send(self, *words: str) -> str:
        command = ["vgdb", self._pipes, "--max-invoke-ms=10", *words]
        return subprocess.run(command, capture_output=True, text=True, check=True).stdout
