"""The programs and SDKs of this tree and of earlier releases."""

import fcntl
import hashlib
import json
import shutil
import subprocess
from pathlib import Path

from peers.servers import FF, ROOT

CACHE = ROOT / "build/staging"
COMPILERS = ("@types/node", "@typescript/native", "typescript", "esbuild")
TRANSPILE = """
const source = require("fs").readFileSync(process.argv[1], "utf8");
const compilerOptions = { target: "es2022", module: "es2022" };
console.log(require("typescript").transpile(source, compilerOptions));
"""


def run_tool(name, *arguments):
    return Path(subprocess.check_output([ROOT / "tool" / name, *arguments], text=True).strip())


class Release:
    def __init__(self, source, programs, uses_pooler):
        self.source = source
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

    def build_typescript_driver(self, name, folder, tree=ROOT):
        """Returns the command that runs a conformance driver of the source `tree` with this release's SDK."""
        packages = self.environment["NODE_PATH"]
        shutil.copytree(packages, folder / "node_modules")
        driver, source = folder / f"{name}.mjs", tree / f"sdk/typescript/test/drivers/{name}.ts"
        driver.write_bytes(subprocess.check_output([self.node, "-e", TRANSPILE, source], cwd=packages))
        return [str(self.node), str(driver)]


def current_release(uses_pooler):
    return Release(ROOT, FF.parent, uses_pooler)


def previous_release(commit=""):
    """By default, the last release."""
    source = run_tool("previous-release", commit)
    return Release(source, source / "build/release", uses_pooler=False)


def compile_typescript_sdk(source, node):
    """Returns a folder that contains the package. Each state of the source is compiled once, by its own compilers."""
    files = [*source.glob("*.json"), *source.glob("scripts/*.js"), *source.glob("src/**/*.ts")]
    folder = CACHE / hashlib.sha256(b"".join(path.read_bytes() for path in sorted(files))).hexdigest()[:16]
    packages = folder / "packages"
    packages.mkdir(parents=True, exist_ok=True)
    with (CACHE / "lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not (packages / "compiled").exists():
            versions = json.loads((source / "package.json").read_text())["devDependencies"]
            compilers = [f"{name}@{versions[name]}" for name in COMPILERS if name in versions]
            install = ["npm", "install", "--prefix", folder, "--prefer-offline", "--ignore-scripts", "--no-audit"]
            subprocess.check_output([*install, "--no-update-notifier", *compilers])
            outputs = shutil.ignore_patterns("node_modules", "dist", "out")
            shutil.copytree(source, packages / "flowfabric", ignore=outputs, dirs_exist_ok=True)
            subprocess.run([node, "scripts/build.js"], cwd=packages / "flowfabric", check=True)
            (packages / "compiled").touch()
    return packages
