"""Installs the wheel and the npm packages on this system, and uses them as their READMEs describe.

It needs only Python and Node, so it runs on Windows, macOS and Linux alike. wine.py runs it under Wine.
usage: installed.py FOLDER [CHECK…]

FOLDER has the directories `wheels`, `npm` and `node-tests`, as `./dev package` leaves them in build/. The packages are
installed in FOLDER/installed. If FF_PROGRAMS names a directory, its `ff` and `ff-server` replace the packaged ones.
If FF_DATABASE_URLS has URLs of empty PostgreSQL or Valkey stores, separated by spaces, both SDKs also use those stores.
"""

import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
FOLDER = Path(sys.argv[1]).resolve()
HOME = FOLDER / "installed" / "my prøject 项目"
SCRIPTS = HOME / "venv" / ("Scripts" if sys.platform == "win32" else "bin")
PYTHON, FF, SERVER = (
    str(SCRIPTS / f"{name}{'.exe' if sys.platform == 'win32' else ''}") for name in ("python", "ff", "ff-server")
)
NODE = shutil.which("node") or "node"
DEADLINE_S = 1200
CHARGED, SHIPPED = "charging 4200 cents to visa\n", "shipped, receipt-1\n"
DRIVERS = ROOT / "sdk/conformance"

WORKER = """
import os, time
from flowfabric import App, Task
app = App("jobs.db")

@app.task()
def slow(task: Task) -> int:
    time.sleep(9)  # longer than the lease
    return task.attempt

@app.task()
async def doubled(task, number: int) -> int:
    return 2 * number

@app.task()
def version(task: Task) -> int:
    return 1
"""

TEST_APP = """
from flowfabric import App, Task
from flowfabric.testing import TestApp
app = App("unused.db")

@app.task()
def trial(task: Task) -> str:
    task.sleep("trial", "30d")
    return "over"

with TestApp(app) as test:
    run = trial.submit()
    test.advance(days=31)
    print(run.result(timeout=60))
"""

BRIEF_WORKERS = """
import faulthandler, time
from flowfabric import App
app = App("jobs.db")

@app.task()
def idle(task): ...

for round in range(60):
    faulthandler.dump_traceback_later(120, exit=True)
    with app.worker():
        time.sleep(round % 20 / 500)
print("stopped")
"""

DIRECT_CHILD = """
import subprocess, sys
from child_processes import driver_launch
command, environment = driver_launch([sys.executable, "-c", "import flowfabric, os; print(os.getpid())"], {})
driver = subprocess.Popen(command, env=environment, stdout=subprocess.PIPE)
print(int(driver.communicate()[0]) == driver.pid)
"""

LONG_LEASE = """
import { App } from "flowfabric";
const { worker } = App.prototype;
App.prototype.worker = function () {
  return worker.call(this, { lease: "1h" });
};
"""


def run(folder: Path, *command: str | Path, succeeds: bool = True, **settings: str) -> str:
    """Fails if the command, or a subprocess that shares its output, is still running at the deadline."""
    process = subprocess.Popen(
        command,
        cwd=folder,
        env={**os.environ, **settings},
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        encoding="utf-8",
        errors="replace",
    )
    try:
        output, errors = process.communicate(timeout=DEADLINE_S)
    finally:
        process.kill()  # on Windows, subprocess.run() would now read the pipes again, without a deadline
    assert (process.returncode == 0) == succeeds, f"{command} exited with {process.returncode}:\n{output}{errors}"
    return output if succeeds else output + errors


def until(condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + 120
    while not condition():
        assert time.monotonic() < deadline, "timed out"
        time.sleep(0.1)


def replace_programs(folder: Path) -> None:
    if source := os.environ.get("FF_PROGRAMS"):
        for name in (Path(FF).name, Path(SERVER).name):
            (folder / name).unlink()  # macOS caches the signature of a file that is overwritten in place
            shutil.copy(Path(source, name), folder)


def install_wheel(_folder: Path) -> None:
    if not os.path.exists(PYTHON):
        run(HOME, sys.executable, "-m", "venv", "venv")
    pip = [PYTHON, "-m", "pip", "install", "--no-index", "--force-reinstall"]
    run(HOME, *pip, "--find-links", FOLDER / "wheels", "flowfabric")
    replace_programs(SCRIPTS)
    assert run(HOME, SERVER, "--version").startswith("ff-server ")


def install_npm(_folder: Path) -> None:
    platform = run(HOME, NODE, "-p", "process.platform + '-' + process.arch").strip()
    [sdk], [programs] = (FOLDER.glob(f"npm/flowfabric-{name}*.tgz") for name in ("[0-9]", platform))
    for old in (HOME / "node_modules", HOME / "node-tests"):
        shutil.rmtree(old, ignore_errors=True)
    (HOME / "package.json").write_text('{"private": true, "type": "module"}')
    npm = [NODE, Path(NODE).with_name("node_modules") / "npm/bin/npm-cli.js"] if sys.platform == "win32" else ["npm"]
    run(HOME, *npm, "install", "--offline", "--ignore-scripts", "--no-audit", "--no-package-lock", sdk, programs)
    replace_programs(HOME / "node_modules/@flowfabric" / platform)
    shutil.copytree(FOLDER / "node-tests", HOME / "node-tests")


def self_test(folder: Path) -> None:
    checks = json.loads(run(folder, FF, "doctor", "--self-test", "--json"))
    assert [check["status"] for check in checks] == ["ok"] * 4, checks


def python_readme(folder: Path) -> None:
    [program] = re.findall(r"(?ms)^```python\n(# shop\.py\n.*?)^```", (ROOT / "README.md").read_text(encoding="utf-8"))
    (folder / "shop.py").write_text(program, encoding="utf-8")
    assert (output := run(folder, PYTHON, "shop.py")) == CHARGED + SHIPPED, output
    until(lambda: not (folder / "shop.db.sock").exists())  # the server stops after its last user
    assert "completed" in run(folder, FF, "list", "--url", f"sqlite:{folder / 'shop.db'}")


def python_kill(folder: Path) -> None:
    """The store's only process dies. Its lease outlasts the check, so the next server has to notice the death."""
    program = Path(__file__).with_name("resume.py")
    assert run(folder, PYTHON, program, folder / "données 订单.db", "crash", "1h", succeeds=False) == "charged\n"
    until(lambda: not (folder / "données 订单.db.sock").exists())
    assert run(folder, PYTHON, program, "données 订单.db", "finish") == "shipped\n"


def python_test_app(folder: Path) -> None:
    assert run(folder, PYTHON, "-c", TEST_APP) == "over\n"


def python_worker(folder: Path) -> None:
    """A separate worker keeps its lease through a slow task, serves `ff`, and reloads a changed file."""
    (folder / "jobs.py").write_text(WORKER)
    submit = "import asyncio, jobs; print(jobs.slow.run(), asyncio.run(jobs.doubled.arun(21)), jobs.version.run())"
    command = [PYTHON, "-m", "flowfabric", "work", "jobs:app", "--lease", "6s", "--processes", "2", "--reload"]
    with (folder / "log").open("wb") as log:
        worker = subprocess.Popen(command, cwd=folder, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
    try:
        until(lambda: (folder / "log").read_bytes().count(b"worker started") == 2)
        assert run(folder, PYTHON, "-c", submit) == "0 42 1\n"
        assert "doubled" in run(folder, FF, "list", "--url", "sqlite:jobs.db")
        (folder / "jobs.py").write_text(WORKER.replace("return 1", "return 22"))
        until(lambda: (folder / "log").read_bytes().count(b"worker started") == 4)
        assert run(folder, PYTHON, "-c", "import jobs; print(jobs.version.run())") == "22\n"
    finally:
        (folder / "jobs.py").write_text("raise SystemExit(3)")  # a worker that cannot start stops the supervisor
        worker.wait(DEADLINE_S)
        print((folder / "log").read_text(encoding="utf-8", errors="replace"), end="")


def python_brief_workers(folder: Path) -> None:
    """A worker can stop while its lease renewal process is still starting."""
    assert run(folder, PYTHON, "-c", BRIEF_WORKERS) == "stopped\n"


def stores_are_linked(folder: Path) -> None:
    """Only a store's own code knows its parameters, so this needs no database."""
    for kind in ("postgres", "valkey"):
        code = f"import flowfabric; list(flowfabric.App('{kind}://127.0.0.1:1?misspelled=1').runs())"
        error = run(folder, PYTHON, "-c", code, succeeds=False).splitlines()[-1]
        assert f"{kind}: unknown parameter `misspelled`" in error, error


def resume_on_databases(folder: Path, *program: str | Path) -> None:
    """The program crashes after its first step, and the next one doesn't repeat that step."""
    urls = os.environ["FF_DATABASE_URLS"].split()
    assert urls, "FF_DATABASE_URLS is empty"
    for url in urls:
        assert (output := run(folder, *program, url, "crash", succeeds=False)).startswith("charged\n"), output
        assert (output := run(folder, *program, url, "finish")) == "shipped\n", output


def python_databases(folder: Path) -> None:
    resume_on_databases(folder, PYTHON, Path(__file__).with_name("resume.py"))


def typescript_databases(folder: Path) -> None:
    resume_on_databases(folder, NODE, shutil.copy(Path(__file__).with_name("resume.mjs"), folder))


def typescript_shop(folder: Path) -> None:
    assert run(folder, NODE, HOME / "node-tests/shop.ts") == CHARGED + SHIPPED


def typescript_kill(folder: Path) -> None:
    """As in python_kill, the lease outlasts the check."""
    program, kill = HOME / "node-tests/shop.ts", (HOME / "node-tests/kill.js").as_uri()
    (folder / "lease.js").write_text(LONG_LEASE)
    assert run(folder, NODE, "--import", kill, "--import", "./lease.js", program, succeeds=False) == CHARGED
    until(lambda: not (folder / "shop.db.sock").exists())
    assert run(folder, NODE, program) == SHIPPED
    assert run(folder, PYTHON, "-c", "import flowfabric; print(len(list(flowfabric.App('shop.db').runs())))") == "1\n"


def python_driver_is_a_direct_child(_folder: Path) -> None:
    """The conformance suite kills only its own child, which must be the interpreter that has the installed SDK."""
    assert run(DRIVERS, PYTHON, "-B", "-c", DIRECT_CHILD) == "True\n"


def play_scenarios(folder: Path, *driver: str | Path) -> None:
    harness = [PYTHON, DRIVERS / "run.py", "--name", "^(?!PostgreSQL|Valkey)"]
    print(run(folder, *harness, *driver, FLOWFABRIC_SERVER=SERVER), end="")


def python_scenarios(folder: Path) -> None:
    play_scenarios(folder, PYTHON, DRIVERS / "driver.py")


def typescript_scenarios(folder: Path) -> None:
    play_scenarios(folder, NODE, HOME / "node-tests/scenarios.js")


def random_programs(folder: Path) -> None:
    drivers = [PYTHON, DRIVERS / "program_driver.py", "--", NODE, HOME / "node-tests/programs.js"]
    print(run(folder, PYTHON, DRIVERS / "random_programs.py", "--count", "20", *drivers, FLOWFABRIC_SERVER=SERVER))


CHECKS = [install_wheel, install_npm, self_test, python_readme, python_kill, python_test_app, python_worker]
CHECKS += [python_brief_workers, stores_are_linked, typescript_shop, typescript_kill]
CHECKS += [python_driver_is_a_direct_child, python_scenarios, typescript_scenarios, random_programs]
if "FF_DATABASE_URLS" in os.environ:
    CHECKS += [python_databases, typescript_databases]


def main() -> None:
    for name in ("FLOWFABRIC_SERVER", "PYTHONPATH", "FF_URL"):
        os.environ.pop(name, None)
    HOME.mkdir(parents=True, exist_ok=True)
    by_name = {check.__name__: check for check in CHECKS}
    for name in sys.argv[2:] or by_name:
        folder = Path(tempfile.mkdtemp(dir=HOME))
        by_name[name](folder)
        # An embedded server may still be closing its store. That can make TemporaryDirectory raise an error on
        # Windows, even with ignore_cleanup_errors.
        shutil.rmtree(folder, ignore_errors=True)
        print(f"ok     {name}", flush=True)


if __name__ == "__main__":
    main()
