"""Installs the SDK into empty projects, from its tarballs and by pnpm from git, and runs shop.ts there.

It runs in the built copy of the SDK that run.sh prepares.
usage: package.py [TARBALLS]    Without that folder, it packs the programs that FF and FFSERVER name.
"""

import os
import pathlib
import platform
import shutil
import subprocess
import sys
import tempfile

ROOT = pathlib.Path(__file__).resolve().parents[2]
SDK = pathlib.Path.cwd()
ARCH = {"x86_64": "x64", "aarch64": "arm64"}[platform.machine()]
SHOP = pathlib.Path(__file__).with_name("shop.ts")
CHARGED, SHIPPED = "charging 4200 cents to visa\n", "shipped, receipt-1\n"
# Loaded before the program. It kills the process once the first step is saved.
KILL = """import { App } from "flowfabric";
const { task } = App.prototype;
App.prototype.task = function (name, options, handler) {
  const die = (run) => Object.assign(run, { sleep: () => process.kill(process.pid, "SIGKILL") });
  return task.call(this, name, options, (run, input) => handler(die(run), input));
};
"""


def run(folder: pathlib.Path, *command: object) -> str:
    words = [str(word) for word in command]
    return subprocess.run(words, cwd=folder, check=True, stdout=subprocess.PIPE, text=True).stdout


def new_project(folder: pathlib.Path) -> pathlib.Path:
    folder.mkdir()
    (folder / "package.json").write_text('{"private": true, "type": "module"}')
    return folder


def check_program(project: pathlib.Path, path: list[pathlib.Path]) -> None:
    shutil.copy(SHOP, project)
    (project / "kill.js").write_text(KILL)
    environment = {name: value for name, value in os.environ.items() if name != "FLOWFABRIC_SERVER"}
    environment["PATH"] = os.pathsep.join(map(str, path))

    def node(*words: str) -> tuple[int, str]:
        ran = subprocess.run(["node", *words], cwd=project, env=environment, stdout=subprocess.PIPE, text=True)
        return ran.returncode, ran.stdout

    assert node("--import", "./kill.js", "shop.ts") == (-9, CHARGED)
    assert node("shop.ts") == (0, SHIPPED), "the saved step must not run again"
    both = 'require("flowfabric").App.name + require("flowfabric/client").Client.name'
    assert node("--input-type=commonjs", "-p", both) == (0, "AppClient\n")


def export_programs(folder: pathlib.Path) -> None:
    """Saves the programs that test/platforms/installed.py runs on other systems."""
    shutil.copytree(SDK / "out/test/drivers", folder, dirs_exist_ok=True)
    shutil.copytree(SDK / "node_modules/zod", folder / "node_modules/zod", dirs_exist_ok=True)  # for scenarios.js
    shutil.copy(SHOP, folder)
    (folder / "kill.js").write_text(KILL)


def main(folder: pathlib.Path) -> None:
    if sys.argv[1:]:
        export_programs(pathlib.Path(sys.argv[1]).with_name("node-tests"))
    tools, programs = folder / "tools", folder / "programs"
    tools.mkdir()
    programs.mkdir()
    (tools / "node").symlink_to(shutil.which("node") or "node")
    # A sanitized server is large and finds its libraries by its path, so these scripts stand in for the programs.
    for name, variable in (("ff", "FF"), ("ff-server", "FFSERVER")):
        (programs / name).write_text(f'#!/bin/sh\nexec "{os.environ[variable]}" "$@"\n')
        (programs / name).chmod(0o755)

    tarballs = pathlib.Path(sys.argv[1]) if sys.argv[1:] else folder / "tarballs"
    if not sys.argv[1:]:
        run(SDK, "node", "scripts/pack.js", tarballs, f"linux-{ARCH}={programs}")
    project = new_project(folder / "from-tarballs")
    wanted = [*tarballs.glob("flowfabric-[0-9]*.tgz"), *tarballs.glob(f"flowfabric-linux-{ARCH}-*.tgz")]
    run(project, "npm", "install", "--offline", "--ignore-scripts", "--no-audit", *wanted)
    check_program(project, [tools])
    print("ok     installed from tarballs")

    repository = folder / "repository"
    generated = shutil.ignore_patterns("node_modules", "dist", "out")
    shutil.copytree(ROOT / "sdk/typescript", repository / "sdk/typescript", ignore=generated)
    run(repository, "git", "init", "--quiet")
    run(repository, "git", "add", ".")
    author = ["-c", "user.name=test", "-c", "user.email=test@example.com"]
    run(repository, "git", *author, "commit", "--quiet", "-m", "SDK")
    project = new_project(folder / "from-git")
    os.environ["NPM_CONFIG_PREFER_OFFLINE"] = "true"
    url = f"git+file://{repository}"
    pnpm_add = ["node", SDK / "node_modules/pnpm/bin/pnpm.mjs", "add", "--store-dir", folder / "store"]
    run(project, *pnpm_add, f"--allow-build=flowfabric@{url}", f"{url}#path:/sdk/typescript")
    check_program(project, [tools, programs])
    print("ok     installed by pnpm from git")


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as temporary:
        main(pathlib.Path(temporary))
