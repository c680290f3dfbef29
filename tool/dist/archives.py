"""Repacks the programs of the wheels as plain archives."""

import gzip
import shutil
import zipfile
from pathlib import Path, PurePosixPath

from .source import VERSION, commit_time, run

WHEEL_TAGS = {
    "linux-x86_64": "manylinux2014_x86_64.musllinux_1_1_x86_64",
    "linux-aarch64": "manylinux2014_aarch64.musllinux_1_1_aarch64",
    "macos-arm64": "macosx_13_0_arm64",
    "macos-x86_64": "macosx_13_0_x86_64",
    "windows-x86_64": "win_amd64",
}


def wheel_name(platform: str) -> str:
    return f"flowfabric-{VERSION}-py3-none-{WHEEL_TAGS[platform]}.whl"


def extract_programs(wheel: Path, programs: Path, licenses: Path) -> None:
    programs.mkdir(parents=True, exist_ok=True)
    licenses.mkdir(parents=True, exist_ok=True)
    with zipfile.ZipFile(wheel) as archive:
        for name in "LICENSE", "THIRD-PARTY-NOTICES":
            (licenses / name).write_bytes(archive.read(f"flowfabric-{VERSION}.dist-info/{name}"))
        for name in archive.namelist():
            if ".data/scripts/" in name:
                program = programs / PurePosixPath(name).name
                program.write_bytes(archive.read(name))
                program.chmod(0o755)


def append_to_tar(archive: Path, folder: Path, *names: str, owner: int = 0) -> None:
    """Adds the named entries of the folder, or all of them. Creates the archive if it doesn't exist."""
    options = ["--sort=name", f"--mtime=@{commit_time()}", "--numeric-owner", f"--owner={owner}", f"--group={owner}"]
    run("tar", "-rf", archive, *options, *(names or sorted(path.name for path in folder.iterdir())), cwd=folder)


def write_archive(platform: str, output: Path, work: Path) -> None:
    name = f"ff-{VERSION}-{platform}"
    extract_programs(output / wheel_name(platform), work / name, work / name)
    if platform.startswith("windows"):
        shutil.make_archive(str(output / name), "zip", work, name)
        return
    tar = work / f"{name}.tar"
    append_to_tar(tar, work, name)
    (output / f"{name}.tar.gz").write_bytes(gzip.compress(tar.read_bytes(), compresslevel=6, mtime=0))
