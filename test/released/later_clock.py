"""Moves the clock of the programs that a test starts after an upgrade."""

import os
import subprocess
from pathlib import Path


def later_clock(folder: Path) -> dict[str, str]:
    """Returns the environment of a program whose clock is two hours ahead."""
    library = folder / "clock.so"
    subprocess.run(["cc", "-shared", "-fPIC", Path(__file__).with_name("clock.c"), "-o", library, "-ldl"], check=True)
    sanitizer = os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0"
    return {"LD_PRELOAD": str(library), "CLOCK_OFFSET": "7200", "ASAN_OPTIONS": sanitizer}
