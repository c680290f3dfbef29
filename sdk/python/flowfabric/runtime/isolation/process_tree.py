"""Kills an isolated process together with the processes that it has started."""

import contextlib
import os
import signal
import subprocess
import sys
from pathlib import Path


def kill_tree(pid: int) -> None:
    """The process must lead its own process group. It may be the calling process, and it may have exited."""
    if sys.platform == "win32":
        command = ["taskkill", "/F", "/T", "/PID", str(pid)]
        with contextlib.suppress(OSError):
            subprocess.run(command, capture_output=True, creationflags=subprocess.CREATE_NO_WINDOW)
        with contextlib.suppress(OSError):
            os.kill(pid, signal.SIGTERM)
        return
    # The process isn't paused first, because it must be able to kill itself if the caller dies now.
    # A subprocess can have a group of its own, as the browsers that Playwright starts do.
    for group in {*descendant_groups(pid)} - {pid}:
        signal_group(group, signal.SIGKILL)
    signal_group(pid, signal.SIGKILL)


def may_have_subprocesses() -> bool:
    """For a process that leads its own group. Only Linux can rule them out without starting another process."""
    return sys.platform != "linux" or len(descendant_groups(os.getpid())) > 1


def signal_group(group: int, number: int) -> None:
    if sys.platform != "win32":
        with contextlib.suppress(ProcessLookupError, PermissionError):
            os.killpg(group, number)


def descendant_groups(pid: int) -> list[int]:
    """The process groups of the descendants of the members of the group `pid`."""
    processes = list_processes()
    members = [member for member, (_, group) in processes.items() if group == pid]
    return [processes[member][1] for member in with_descendants(members, processes)]


def with_descendants(pids: list[int], processes: dict[int, tuple[int, int]]) -> list[int]:
    children: dict[int, list[int]] = {}
    for child, (parent, _) in processes.items():
        children.setdefault(parent, []).append(child)
    found = [*pids]
    for member in found:
        found += children.pop(member, ())
    return found


def list_processes() -> dict[int, tuple[int, int]]:
    """Returns the parent and the group of each process."""
    processes = {}
    if sys.platform == "linux":
        for folder in Path("/proc").glob("[0-9]*"):
            with contextlib.suppress(OSError, IndexError):  # it has just exited
                fields = (folder / "stat").read_bytes().rpartition(b")")[2].split()
                processes[int(folder.name)] = int(fields[1]), int(fields[2])
    else:
        with contextlib.suppress(OSError):
            listing = subprocess.run(["/bin/ps", "-axo", "pid=,ppid=,pgid="], capture_output=True).stdout
            for pid, parent, group in map(bytes.split, listing.splitlines()):
                processes[int(pid)] = int(parent), int(group)
    return processes
