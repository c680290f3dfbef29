"""Writes a wheel, which is a zip archive with a manifest. The same content always gives the same bytes."""

import base64
import hashlib
import tomllib
import zipfile
from pathlib import Path
from types import TracebackType
from typing import Any

THEN = (2020, 1, 1, 0, 0, 0)


def read_project(folder: Path) -> dict[str, Any]:
    project: dict[str, Any] = tomllib.loads((folder / "pyproject.toml").read_text())["project"]
    project["readme"] = (folder / project["readme"]).read_text()
    return project


def extras_metadata(extras: dict[str, list[str]]) -> str:
    lines = []
    for extra, requirements in extras.items():
        lines.append(f"Provides-Extra: {extra}\n")
        for requirement in requirements:
            package, _, marker = requirement.partition(";")
            condition = f"({marker.strip()}) and " if marker else ""
            lines.append(f'Requires-Dist: {package}; {condition}extra == "{extra}"\n')
    return "".join(lines)


def core_metadata(project: dict[str, Any]) -> bytes:
    """METADATA of a wheel and PKG-INFO of an sdist, which requires version 2.2 or later."""
    return f"""Metadata-Version: 2.2
Name: flowfabric
Version: {project["version"]}
Summary: {project["description"]}
License: Apache-2.0
Classifier: Typing :: Typed
Requires-Python: {project["requires-python"]}
{extras_metadata(project["optional-dependencies"])}Description-Content-Type: text/markdown

{project["readme"]}""".encode()


class WheelFile:
    def __init__(self, directory: Path, project: dict[str, Any], platform: str) -> None:
        self._project = project
        self._name = f"flowfabric-{project['version']}"
        self._info = f"{self._name}.dist-info"
        self._platform = platform
        self.path = directory / f"{self._name}-py3-none-{self._platform}.whl"
        self._archive = zipfile.ZipFile(self.path, "w", zipfile.ZIP_DEFLATED, compresslevel=9)
        self._record: list[str] = []

    def __enter__(self) -> WheelFile:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, _problem: BaseException | None, _trace: TracebackType | None
    ) -> None:
        if kind is None:
            self._add_description()
        self._archive.close()

    def add(self, name: str, content: bytes, mode: int = 0o644) -> None:
        entry = zipfile.ZipInfo(name, THEN)
        entry.external_attr = (0o100000 | mode) << 16
        entry.compress_type = zipfile.ZIP_DEFLATED
        self._archive.writestr(entry, content)
        digest = base64.urlsafe_b64encode(hashlib.sha256(content).digest()).decode().rstrip("=")
        self._record.append(f"{name},sha256={digest},{len(content)}")

    def add_script(self, name: str, content: bytes) -> None:
        """Adds a program that is installed next to `python`."""
        self.add(f"{self._name}.data/scripts/{name}", content, 0o755)

    def add_about(self, name: str, content: bytes) -> None:
        """Adds a metadata file."""
        self.add(f"{self._info}/{name}", content)

    def _add_description(self) -> None:
        project = self._project
        tags = "".join(f"Tag: py3-none-{part}\n" for part in self._platform.split("."))
        kind = f"Wheel-Version: 1.0\nGenerator: flowfabric_build\nRoot-Is-Purelib: true\n{tags}"
        self.add_about("METADATA", core_metadata(project))
        self.add_about("WHEEL", kind.encode())
        plugin = project["entry-points"]["pytest11"]["flowfabric"]
        self.add_about("entry_points.txt", f"[pytest11]\nflowfabric = {plugin}\n".encode())
        self._record.append(f"{self._info}/RECORD,,")
        self._archive.writestr(zipfile.ZipInfo(f"{self._info}/RECORD", THEN), "\n".join(self._record) + "\n")
