"""The programs and SDKs of this tree and of the previous release."""

import fcntl
import hashlib
import json
import shutil
import subprocess
from pathlib import Path

from peers.servers import FF, ROOT

CACHE = ROOT / "build/staging"


def run_tool(name):
    return Path(subprocess.check_output([ROOT / "tool" / name], text=True).strip())


class Release:
    def __init__(self, source, programs, uses_pooler):
        self.programs = programs
        self.uses_pooler = uses_pooler
        self.node = run_tool("node-path") / "node"
        self.environment = {
            "FF_MODULE_DIR": str(programs),
            "FLOWFABRIC_SERVER": str(programs / "ff-server"),
            "NODE_PATH": str(compile_typescript_sdk(source / "sdk/typescript", self.node)),
            "PYTHONPATH": str(source / "sdk/python"),
            "PYTHONDONTWRITEBYTECODE": "1",
        }


def current_release(uses_pooler):
    return Release(ROOT, FF.parent, uses_pooler)


def previous_release():
    source = run_tool("previous-release")
    return Release(source, source / "build/release", uses_pooler=False)  # it rejects a pooler in transaction mode


def compile_typescript_sdk(source, node):
    """Returns a folder that contains the package. Each state of the source is compiled once."""
    files = [*source.glob("*.json"), *source.glob("scripts/*.js"), *source.glob("src/**/*.ts")]
    folder = CACHE / hashlib.sha256(b"".join(path.read_bytes() for path in sorted(files))).hexdigest()[:16]
    folder.mkdir(parents=True, exist_ok=True)
    with (CACHE / "lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not (folder / "compiled").exists():
            version = json.loads((source / "package.json").read_text())["devDependencies"]["typescript"]
            install = ["npm", "install", "--prefix", CACHE, "--prefer-offline", "--ignore-scripts", "--no-audit"]
            subprocess.check_output([*install, "--no-update-notifier", f"typescript@{version}"])
            outputs = shutil.ignore_patterns("node_modules", "dist", "out")
            shutil.copytree(source, folder / "flowfabric", ignore=outputs, dirs_exist_ok=True)
            subprocess.run([node, "scripts/build.js"], cwd=folder / "flowfabric", check=True)
            (folder / "compiled").touch()
    return folder
