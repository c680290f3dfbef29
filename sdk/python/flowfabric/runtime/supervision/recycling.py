"""Decides when a process has run enough invocations, or uses enough memory, to be replaced."""

import os
import sys

from ..._definition.isolation import ProcessOptions


class Recycling:
    def __init__(self, options: ProcessOptions) -> None:
        self.invocations = 0
        self._options = options

    def has_reached_max_runs(self) -> bool:
        return self._options.max_runs is not None and self.invocations >= self._options.max_runs

    def reason(self) -> str:
        """Empty if the process may continue. A new one always may, so that a low maximum cannot stop all work."""
        if self.has_reached_max_runs():
            return f"has reached its maximum of {self.invocations:,} runs"
        maximum = self._options.max_memory_bytes
        if maximum and self.invocations and (used := resident_bytes()) >= maximum:
            return f"uses {used / 1e6:,.0f} MB of memory, and the maximum is {maximum / 1e6:,.0f} MB"
        return ""


def resident_bytes() -> int:
    """On macOS and without /proc, this is the highest value so far."""
    if sys.platform == "win32":
        import ctypes

        counters = (ctypes.c_size_t * 9)()  # PROCESS_MEMORY_COUNTERS of a 64-bit process
        this_process = ctypes.c_void_p(-1)
        ctypes.windll.psapi.GetProcessMemoryInfo(this_process, counters, ctypes.sizeof(counters))
        return int(counters[2])  # WorkingSetSize
    try:
        with open("/proc/self/statm", "rb", buffering=0) as file:
            return int(file.read(100).split()[1]) * os.sysconf("SC_PAGE_SIZE")
    except OSError:
        import resource

        return resource.getrusage(resource.RUSAGE_SELF).ru_maxrss * (1 if sys.platform == "darwin" else 1024)
