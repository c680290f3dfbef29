"""The package in an empty environment, from a wheel and from a git URL, outside this checkout.

With the programs of the build that is tested; FLOWFABRIC_WHEEL names a finished wheel instead.
"""

import os
import re
import shutil
import subprocess
import sys
import tarfile
import zipfile
from collections.abc import Callable
from pathlib import Path

import pytest
from flowfabric.version import VERSION

SDK = Path(__file__).parent.parent
MAX_OCTETS = 10_000_000

Install = Callable[..., Path]


@pytest.fixture
def install(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Install:
    """Creates an environment with only the given packages, and returns its `bin` directory."""
    programs = str(Path(os.environ.get("FLOWFABRIC_SERVER", "")).parent)
    for variable in ("FLOWFABRIC_SERVER", "PYTHONPATH"):
        monkeypatch.delenv(variable, raising=False)
    monkeypatch.setenv("PATH", "/usr/bin:/bin")

    def run(*what: str) -> Path:
        subprocess.run([sys.executable, "-m", "venv", str(tmp_path / "venv")], check=True)
        pip = [str(tmp_path / "venv/bin/pip"), "install", "--quiet", "--no-index", "--disable-pip-version-check"]
        subprocess.run([*pip, f"--config-settings=programs={programs}", *what], check=True, cwd=tmp_path)
        return tmp_path / "venv/bin"

    return run


def check(programs: Path, folder: Path) -> None:
    """What the README promises: its first program runs, and `ff` beside `python` shows what it did."""
    [text] = re.findall(r"```python\n(# shop.py\n.*?)```", (SDK / "README.md").read_text(), re.DOTALL)[:1]
    (folder / "shop.py").write_text(text)
    done = subprocess.run([programs / "python", "shop.py"], cwd=folder, stdout=subprocess.PIPE, text=True, check=True)
    assert done.stdout == "paid 4200 with visa\n" * 2
    subprocess.run([programs / "ff", "init", "python", "written"], cwd=folder, check=True)
    written = subprocess.run([programs / "python", "shop.py"], cwd=folder / "written", capture_output=True, text=True)
    assert written.stdout == done.stdout, written.stderr
    shown = subprocess.run(
        [programs / "ff", "--url", "sqlite:shop.db", "list"], cwd=folder, capture_output=True, text=True
    )
    assert "order" in shown.stdout, shown.stderr


def test_from_a_wheel(install: Install, tmp_path: Path) -> None:
    wheel = os.environ.get("FLOWFABRIC_WHEEL")
    if wheel:
        assert Path(wheel).stat().st_size < MAX_OCTETS
    check(install(wheel or str(SDK)), tmp_path)


def test_from_a_git_url(install: Install, tmp_path: Path) -> None:
    if not (SDK / "../../.git").exists():
        pytest.skip("this tree is no clone")
    check(install(f"git+file://{SDK.parent.parent.resolve()}#subdirectory=sdk/python"), tmp_path)


def test_a_small_one_for_any_platform(tmp_path: Path) -> None:
    build = "import sys, flowfabric_build as b; print(b.build_wheel(sys.argv[1], {'programs': 'no'}))"
    command = [sys.executable, "-c", build, str(tmp_path)]
    made = subprocess.run(command, cwd=SDK / "backend", stdout=subprocess.PIPE, text=True, check=True).stdout.strip()
    assert made == f"flowfabric-{VERSION}-py3-none-any.whl"
    names = zipfile.ZipFile(tmp_path / made).namelist()
    assert {"flowfabric/app.py", "flowfabric/py.typed"} < set(names)
    assert not [name for name in names if "/scripts/" in name]


def test_an_sdist_has_metadata_and_installs(install: Install, tmp_path: Path) -> None:
    build = f"import flowfabric_build as b; b.build_sdist(sdist_directory={str(tmp_path)!r}, config_settings=None)"
    subprocess.run([sys.executable, "-B", "-c", build], cwd=SDK / "backend", check=True)
    stem = f"flowfabric-{VERSION}"
    with tarfile.open(tmp_path / f"{stem}.tar.gz") as archive:
        assert f"{stem}/LICENSE" in archive.getnames()
        metadata = archive.extractfile(f"{stem}/PKG-INFO")
        assert metadata
        assert metadata.read().startswith(f"Metadata-Version: 2.2\nName: flowfabric\nVersion: {VERSION}\n".encode())
    check(install(str(tmp_path / f"{stem}.tar.gz")), tmp_path)


def test_a_copy_builds_with_the_keyword_arguments_of_pep_517(tmp_path: Path) -> None:
    shutil.copytree(SDK, tmp_path / "app")
    build = """
import pathlib, flowfabric_build as hooks
for hook in (hooks.build_wheel, hooks.build_editable):
    print(hook(wheel_directory="..", config_settings=None, metadata_directory=None))
exec(pathlib.Path("programs.py").read_text(), {"__file__": "/app/backend/programs.py"})  # as in a Dockerfile
"""
    built = subprocess.check_output([sys.executable, "-c", build], cwd=tmp_path / "app/backend", text=True)
    assert built.split() == [f"flowfabric-{VERSION}-py3-none-any.whl"] * 2


def test_who_cannot_compile_is_told(tmp_path: Path) -> None:
    command = [sys.executable, "-c", f"import flowfabric_build as b; b.build_wheel({str(tmp_path)!r})"]
    done = subprocess.run(command, cwd=SDK / "backend", env={"PATH": ""}, stderr=subprocess.PIPE, text=True)
    assert done.returncode == 1
    assert "run `./dev setup build` in a clone first" in done.stderr
