#!/usr/bin/env python3
"""Runs the rows of the migration guide on the original library and on FlowFabric, at the benchmark's versions.

usage: run.py celery|bullmq|river [OPTIONS of pytest, node or go test]
For bullmq, FF_TYPESCRIPT_SDK can name a folder in which the SDK is already built.
"""

import json
import os
import shutil
import subprocess
import sys
from pathlib import Path

from servers import Postgres, Valkey, running, serving, temporary_folder

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[1]
PEERS = ROOT / "bench/peers"
INSTALLED = ROOT / "build/migration"


def run(*command: str | Path, folder: Path = ROOT, **variables: str) -> None:
    subprocess.run(command, cwd=folder, env=os.environ | variables, check=True)


def install_once(folder: Path, versions: str, *command: str | Path) -> None:
    record = folder / "installed"
    if not record.exists() or record.read_text() != versions:
        shutil.rmtree(folder, ignore_errors=True)
        folder.mkdir(parents=True)
        run(*command, folder=folder)
        record.write_text(versions)


def celery(work: Path, options: list[str]) -> None:
    packages, requirements = INSTALLED / "python", HERE / "requirements.txt"
    versions = sys.version + requirements.read_text() + (PEERS / "python/requirements.txt").read_text()
    pip = [sys.executable, "-m", "pip", "install", "--quiet", "--disable-pip-version-check", "--no-compile"]
    install_once(packages, versions, *pip, "--no-deps", "--use-pep517", "--target", packages, "-r", requirements)
    path = os.pathsep.join(map(str, [packages, HERE, ROOT / "test", ROOT / "sdk/python"]))
    os.environ.update(PYTHONPATH=path, PYTHONDONTWRITEBYTECODE="", PYTHONPYCACHEPREFIX=str(INSTALLED / "bytecode"))
    with running(Valkey(work)) as valkey, serving(f"sqlite:{work}/store.db", work) as server:
        os.environ.update(BROKER=f"redis://127.0.0.1:{valkey.port}", STORE=server.origin, LEDGER=str(work))
        run(sys.executable, "-m", "pytest", "-q", "-p", "no:cacheprovider", HERE / "test_celery.py", *options)


def bullmq(work: Path, options: list[str]) -> None:
    node = subprocess.check_output([ROOT / "tool/node-path"], text=True).strip()
    os.environ["PATH"] = node + os.pathsep + os.environ["PATH"]
    pinned = json.loads((PEERS / "node/package.json").read_text())["dependencies"]
    packages, folder = [f"{name}@{pinned[name]}" for name in ("bullmq", "ioredis")], INSTALLED / "node"
    npm = ["npm", "install", "--prefix", ".", "--ignore-scripts", "--no-audit", "--no-fund"]
    install_once(folder, " ".join(packages), *npm, *packages)
    if not (sdk := os.environ.get("FF_TYPESCRIPT_SDK")):
        sdk = str(Path(os.environ["FFSERVER"]).parent / "typescript")
        run(ROOT / "test/typescript/run.sh", sdk, "build")
    link = folder / "node_modules/flowfabric"
    link.unlink(missing_ok=True)
    link.symlink_to(Path(sdk).resolve())
    for script in HERE.glob("*.mjs"):  # Node looks for packages beside the importing file
        shutil.copy(script, folder)
    with running(Valkey(work)) as valkey:
        run("node", "--test-reporter=spec", *options, folder / "bullmq.mjs", folder=work, VALKEY_PORT=str(valkey.port))


def river(work: Path, options: list[str]) -> None:
    script = '. test/go/env.inc; CGO_ENABLED=0 go -C bench/peers/go test -count=1 -vet=off -parallel=4 "$@"'
    with running(Postgres(work)) as postgres:
        run("sh", "-ec", script, "go", *options, *HERE.glob("river/*.go"), POSTGRES_URL=postgres.url)


if __name__ == "__main__":
    os.environ.update(SOURCE_DIR=str(ROOT), FLOWFABRIC_SERVER=os.environ["FFSERVER"])
    with temporary_folder() as temporary:
        {"celery": celery, "bullmq": bullmq, "river": river}[sys.argv[1]](temporary, sys.argv[2:])
