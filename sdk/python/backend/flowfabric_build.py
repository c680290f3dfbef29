"""The build backend (PEP 517 and PEP 660). It has no dependencies, so the SDK installs without a package index.

On Linux, a wheel built from the repository includes `ff` and `ff-server` (programs.py). Other wheels are pure Python.
"""

import io
import platform
import tarfile
from pathlib import Path
from typing import Any

from programs import TREE, find_programs, is_in_repository, platform_tag
from wheel_file import WheelFile, core_metadata, read_project

HERE = Path(__file__).resolve().parent.parent
MODIFIED_AT = 1_577_836_800  # 2020-01-01, as in wheels

Settings = dict[str, Any] | None


def build_wheel(wheel_directory: str, config_settings: Settings = None, metadata_directory: str | None = None) -> str:
    """Settings: programs=no omits the programs, programs=DIR takes them from DIR, machine=aarch64 sets the tag."""
    settings = config_settings or {}
    programs = find_programs(settings.get("programs", ""))
    tag = platform_tag(settings.get("machine", platform.machine())) if programs else "any"
    with WheelFile(Path(wheel_directory), read_project(HERE), tag) as wheel:
        for name, content in read_sources("flowfabric").items():
            wheel.add(name, content)
        notices = read_notices(settings.get("programs") or TREE / "build/static") if programs else {}
        for name, content in (read_license() | notices).items():
            wheel.add_about(name, content)
        for name, content in programs.items():
            wheel.add_script(name, content)
    return wheel.path.name


def build_editable(
    wheel_directory: str, config_settings: Settings = None, metadata_directory: str | None = None
) -> str:
    with WheelFile(Path(wheel_directory), read_project(HERE), "any") as wheel:
        wheel.add("flowfabric.pth", f"{HERE}\n".encode())
    return wheel.path.name


def build_sdist(sdist_directory: str, config_settings: Settings = None) -> str:
    project = read_project(HERE)
    stem = f"flowfabric-{project['version']}"
    files = {name: (HERE / name).read_bytes() for name in ("README.md", "pyproject.toml")}
    files |= {"PKG-INFO": core_metadata(project), **read_license()}
    files |= read_sources("flowfabric") | read_sources("backend")
    with tarfile.open(Path(sdist_directory, f"{stem}.tar.gz"), "w:gz", format=tarfile.PAX_FORMAT) as archive:
        for name, content in files.items():
            entry = tarfile.TarInfo(f"{stem}/{name}")
            entry.size, entry.mtime = len(content), MODIFIED_AT
            archive.addfile(entry, io.BytesIO(content))
    return f"{stem}.tar.gz"


def read_sources(folder: str) -> dict[str, bytes]:
    paths = (path for path in sorted((HERE / folder).rglob("*")) if path.suffix == ".py" or path.name == "py.typed")
    return {path.relative_to(HERE).as_posix(): path.read_bytes() for path in paths}


def read_license() -> dict[str, bytes]:
    """It is at the top of the repository and of an sdist. A copy of sdk/python has none."""
    path = (TREE if is_in_repository() else HERE) / "LICENSE"
    return {"LICENSE": path.read_bytes()} if path.exists() else {}


def read_notices(programs_folder: str | Path) -> dict[str, bytes]:
    """The licenses of the linked libraries, which the build puts beside the programs."""
    path = Path(programs_folder, "THIRD-PARTY-NOTICES")
    return {path.name: path.read_bytes()} if path.exists() else {}
