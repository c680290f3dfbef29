"""Empty virtualenvs in which `pip install` takes FlowFabric from a wheel of this build, and pins everything else.

    virtualenv = Virtualenv(tmp_path, lock="pydantic-ai")
    virtualenv.follow_guide("agents")  # including its `pip install "./sdk/python[pydantic-ai]"`
    virtualenv.run("pip", "install", "pytest")
    virtualenv.pytest("pydantic_ai_cases")

The virtualenv's `pip` is uv, which needs a fraction of the CPU time. It replaces `./sdk/python` with the wheel, and
takes all other versions from locks/LOCK.txt. To write a lock, list the packages in a file and run
`uv pip compile --universal --python-version 3.15 --no-header --no-annotate FILE`.

FF and FFSERVER name the programs to pack. The wheel, uv and its cache are in `integrations` next to FFSERVER, or in
FF_INTEGRATIONS_CACHE.
"""

import contextlib
import fcntl
import functools
import hashlib
import os
import re
import shlex
import shutil
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

HERE = Path(__file__).resolve().parent
ROOT = HERE.parent.parent
SDK = ROOT / "sdk/python"
PROGRAMS = Path(os.environ["FFSERVER"]).parent
CACHE = Path(os.environ.get("FF_INTEGRATIONS_CACHE") or PROGRAMS / "integrations")
UV_VERSION = "0.14.1"
TIMEOUT_S = 1200

PIP = """#!/bin/bash
words=()
for word in "$@"; do words+=("${{word/#.\\/sdk\\/python/flowfabric}}"); done
UV_CONSTRAINT={constraints} exec {uv} --quiet --no-config pip "${{words[@]}}"
"""


@contextlib.contextmanager
def locked_cache() -> Iterator[None]:
    """Several tests run at the same time and share the cache."""
    CACHE.mkdir(parents=True, exist_ok=True)
    with (CACHE / "lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        yield


@functools.cache
def install_uv() -> Path:
    folder = CACHE / f"uv-{UV_VERSION}"
    with locked_cache():
        if not (folder / "bin/uv").exists():
            subprocess.run([sys.executable, "-m", "venv", "--clear", folder], check=True, timeout=TIMEOUT_S)
            pip = [folder / "bin/pip", "install", "--quiet", "--disable-pip-version-check"]
            subprocess.run([*pip, f"uv=={UV_VERSION}"], check=True, timeout=TIMEOUT_S)
    return folder / "bin/uv"


@functools.cache
def build_wheel() -> Path:
    """Builds the wheel again only if the SDK or a program has changed."""
    inputs = [*SDK.glob("flowfabric/**/*.py"), *SDK.glob("backend/*.py"), SDK / "pyproject.toml"]
    inputs += [PROGRAMS / "ff", PROGRAMS / "ff-server"]
    digest = hashlib.sha256(repr([(path, path.stat().st_mtime_ns) for path in sorted(inputs)]).encode()).hexdigest()
    folder, unfinished = CACHE / f"wheel-{digest[:16]}", CACHE / "wheel-unfinished"
    with locked_cache():
        if not folder.exists():
            for outdated in CACHE.glob("wheel-*"):
                shutil.rmtree(outdated)
            unfinished.mkdir()
            build = "import sys, flowfabric_build as b; b.build_wheel(sys.argv[1], {'programs': sys.argv[2]})"
            command = [sys.executable, "-B", "-c", build, unfinished, PROGRAMS]
            subprocess.run(command, cwd=SDK / "backend", check=True, timeout=TIMEOUT_S)
            unfinished.rename(folder)
    [wheel] = folder.glob("*.whl")
    return wheel


class Virtualenv:
    """`environment` activates the virtualenv, and has no variable that points to this tree's SDK or server."""

    def __init__(self, folder: Path, *, lock: str) -> None:
        self.folder = folder
        self.bin = folder / "venv/bin"
        self.python = self.bin / "python"
        self.lock = HERE / f"locks/{lock}.txt"
        self._uv = install_uv()
        hidden = ("PYTHONPATH", "PYTHONDONTWRITEBYTECODE", "FLOWFABRIC_SERVER")
        self.environment = {name: value for name, value in os.environ.items() if name not in hidden} | {
            "PATH": f"{self.bin}:{os.environ['PATH']}",
            "VIRTUAL_ENV": str(self.bin.parent),
            "UV_CACHE_DIR": str(CACHE / "packages"),
            "UV_HTTP_TIMEOUT": "180",
        }
        if index := os.environ.get("PIP_INDEX_URL"):
            self.environment.setdefault("UV_DEFAULT_INDEX", index)
        options = "--quiet", "--no-config", "--no-python-downloads", "--python", sys.executable
        self.run(self._uv, "venv", *options, "venv")
        constraints = folder / "constraints.txt"
        constraints.write_text(f"flowfabric @ {build_wheel().as_uri()}\n{self.lock.read_text()}")
        pip = self.bin / "pip"
        pip.write_text(PIP.format(constraints=shlex.quote(str(constraints)), uv=shlex.quote(str(self._uv))))
        pip.chmod(0o755)

    def run(self, *command: str | Path, cwd: Path | None = None, check: bool = True) -> str:
        """Returns stdout and stderr together."""
        done = subprocess.run(
            command,
            cwd=cwd or self.folder,
            env=self.environment,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            timeout=TIMEOUT_S,
        )
        assert done.returncode == 0 or not check, f"{command} exited with {done.returncode}:\n{done.stdout}"
        return done.stdout

    def follow_guide(self, name: str) -> None:
        """Runs the code blocks of doc/guides/NAME.md, by the rules of test/docs/examples.py."""
        runner = [sys.executable, "-B", ROOT / "test/docs/examples.py", ROOT / f"doc/guides/{name}.md"]
        output = self.run("env", f"DOCS_VIRTUALENV={self.bin.parent}", *runner)
        passed = re.search(r": (\d+) of \1 examples are as shown", output)
        assert passed and int(passed[1]) > 2, output
        self.check_versions_are_pinned()

    def check_versions_are_pinned(self) -> None:
        pinned = {line.split(";")[0].strip() for line in self.lock.read_text().splitlines()}
        installed = {line for line in self.run("pip", "freeze").splitlines() if not line.startswith("flowfabric ")}
        assert installed <= pinned, f"add to {self.lock}: {sorted(installed - pinned)}"

    def pytest(self, path: str, *options: str) -> int:
        """Runs the tests at a path in this directory, and returns their number. All must pass, and none may skip."""
        self.check_versions_are_pinned()
        options = ("-o", f"pythonpath={HERE}", *options)  # for three_ways.py
        output = self.run(self.python, "-m", "pytest", "-q", "-rs", "-p", "no:cacheprovider", HERE / path, *options)
        summary = re.search(r"^(\d+) passed(, \d+ warnings?)? in ", output, re.MULTILINE)
        assert summary, output
        return int(summary[1])
