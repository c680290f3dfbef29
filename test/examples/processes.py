"""Starting, awaiting and ending the processes of a test."""

import contextlib
import subprocess
from collections.abc import Iterator
from pathlib import Path

DEADLINE_S = 240


@contextlib.contextmanager
def running(command: list[str], folder: Path, env: dict[str, str], **options) -> Iterator[subprocess.Popen]:
    with subprocess.Popen(command, cwd=folder, env=env, **options) as process:
        try:
            yield process
        finally:
            process.kill()
