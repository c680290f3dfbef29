"""`ff` and `ff-server` for a package: compiled from the tree that the package lies in, for any Linux."""

import os
import platform
import subprocess
import sys
from pathlib import Path

TREE = Path(__file__).resolve().parent.parent.parent.parent  # the root directory if the SDK was copied to /app
ADVICE = (
    "run `./dev setup build` in a clone first to install the build tools, "
    "or install the SDK without a server: `pip install --config-settings programs=no`"
)
DESKTOP_TAGS = {"windows-x86_64": "win_amd64", "macos-arm64": "macosx_13_0_arm64", "macos-x86_64": "macosx_13_0_x86_64"}
SERVER = b"""#!/bin/sh
exec "$(dirname "$(readlink -f "$0")")/ff" ff-server "$@"
"""


def is_in_repository() -> bool:
    """False for an unpacked sdist or a copy, even if that happens to be inside another CMake project."""
    return (TREE / "include/flowfabric").is_dir() and (TREE / "CMakePresets.json").exists()


def find_programs(wanted: str) -> dict[str, bytes]:
    """wanted: `no`, or a folder that has them. None of them where they cannot run, or without their source."""
    if wanted == "no":
        return {}
    if wanted:
        return programs_of(Path(wanted))
    if not sys.platform.startswith("linux") or not is_in_repository():
        return {}
    try:
        compile_programs()
    except (OSError, subprocess.CalledProcessError) as problem:
        said = getattr(problem, "stdout", None) or str(problem)
        sys.exit(f"{said}\nflowfabric: cannot compile ff-server: {ADVICE}")
    return programs_of(TREE / "build/static")


def programs_of(folder: Path) -> dict[str, bytes]:
    """A static `ff` has both inside."""
    if (folder / "ff.exe").exists():
        return {name: (folder / name).read_bytes() for name in ("ff.exe", "ff-server.exe")}
    server = folder / "ff-server"
    return {"ff": (folder / "ff").read_bytes(), "ff-server": server.read_bytes() if server.exists() else SERVER}


def compile_programs() -> None:
    # Without apt-get or a network, CMake looks for the system's static libpq, and leaves PostgreSQL out if it has none.
    subprocess.run([TREE / "tool/fetch-libpq", platform.machine()], check=False, stdout=sys.stderr)
    path = subprocess.check_output([TREE / "tool/toolchain-path", "cmake"], text=True).strip()
    environment = os.environ | {"PATH": path}
    for command in (
        ["cmake", "--preset", "static"],
        ["cmake", "--build", "build/static", "--parallel", str(os.cpu_count()), "--target", "ff"],
    ):
        subprocess.check_output(command, cwd=TREE, env=environment, stderr=subprocess.STDOUT, text=True)


def platform_tag(machine: str) -> str:
    """`machine` is a target of tool/cross."""
    return DESKTOP_TAGS.get(machine, f"manylinux2014_{machine}.musllinux_1_1_{machine}")
