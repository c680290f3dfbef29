"""Installs the pinned versions of the other engines into build/peers, and builds our SDKs."""

import json
import re
import shutil
import subprocess
import sys
import venv
from collections.abc import Callable
from pathlib import Path

from .engines import Engine
from .servers import INSTALLED, ROOT

HERE = Path(__file__).parent
REQUIREMENTS = HERE / "python/requirements.txt"
TEMPORAL = "temporalio-cli=1.7.0"


def pinned_version(engine: Engine) -> str:
    if engine.language == "node":
        versions: dict[str, str] = json.loads((HERE / "node/package.json").read_text())["dependencies"]
    elif engine.language == "go":
        versions = dict(re.findall(r"github\.com/(\S+) v(\S+)", (HERE / "go/go.mod").read_text()))
    else:
        lines = [line for line in REQUIREMENTS.read_text().splitlines() if "==" in line]
        versions = dict(line.split("==") for line in lines)
    return versions.get(engine.package, "")


def install_once(name: str, wanted: str, install: Callable[[Path], None]) -> None:
    folder = INSTALLED / name
    record = folder / "installed"
    if not record.exists() or record.read_text() != wanted:
        print(f"installing into {folder}", file=sys.stderr)
        install(folder)
        record.write_text(wanted)


def run(*command: str | Path, folder: Path = ROOT) -> None:
    subprocess.run(command, cwd=folder, check=True, stdout=sys.stderr)


def install_python(folder: Path) -> None:
    venv.create(folder, with_pip=True)
    run(folder / "bin/pip", "install", "--quiet", "--disable-pip-version-check", "--no-deps", "-r", REQUIREMENTS)


def install_node(folder: Path) -> None:
    folder.mkdir(parents=True, exist_ok=True)
    for name in ("package.json", "package-lock.json"):
        shutil.copy(HERE / "node" / name, folder)
    run("npm", "ci", "--ignore-scripts", "--no-audit", "--no-fund", "--loglevel=error", folder=folder)


def install_from_conda(name: str, package: str) -> None:
    install_once(name, package, lambda folder: run(ROOT / "tool/conda-install", folder, package))


def build_typescript_sdk(checkout: Path = ROOT) -> None:
    sdk = checkout / "sdk/typescript"
    if not (sdk / "node_modules").exists():
        run("npm", "ci", "--ignore-scripts", "--no-audit", "--no-fund", "--loglevel=error", folder=sdk)
    built = sdk / "dist/cjs/package.json"
    if not built.exists() or any(source.stat().st_mtime > built.stat().st_mtime for source in sdk.glob("src/**/*.ts")):
        run("node", "scripts/build.js", folder=sdk)


def build_go_driver() -> None:
    script = 'SOURCE_DIR=$PWD; . test/go/env.inc; CGO_ENABLED=0 go -C bench/peers/go build -o "$0"'
    run("sh", "-ec", script, INSTALLED / "go/driver")


def install(engines: list[Engine]) -> None:
    """Installs only what the chosen engines need."""
    if any(engine.language == "python" and engine.package for engine in engines):
        install_once("python", REQUIREMENTS.read_text(), install_python)
    if any(engine.adapter == "temporal" for engine in engines):
        install_from_conda("temporal", TEMPORAL)
    if any(engine.language == "node" or engine.adapter == "restate" for engine in engines):
        install_once("node", (HERE / "node/package-lock.json").read_text(), install_node)
        for script in HERE.glob("node/*.js"):  # Node looks for packages beside the importing file
            shutil.copy(script, INSTALLED / "node")
    if any(engine.language == "node" and engine.is_ours for engine in engines):
        build_typescript_sdk()
    if any(engine.language == "go" for engine in engines):
        build_go_driver()
