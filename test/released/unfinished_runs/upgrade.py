"""The last release leaves runs at every kind of wait and is killed. This release finishes them, and repeats no effect.

usage: upgrade.py python|django|typescript|go|c [PATTERN]

Both releases run today's saga drivers (sdk/conformance), once with `strict` and once without it. Every delay lasts an
hour, and the new server's clock is two hours ahead. FF names today's ff program.
"""

import asyncio
import json
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path
from unittest import mock

from cases import Upgrading, rows_for
from ledger import Ledger
from released.later_clock import later_clock
from saga_play import Row, passes
from saga_programs import SLOTS
from seeded_options import PATIENCE_S
from servers import temporary_folder
from stage import Stage
from staging.releases import ROOT, Release, current_release, previous_release
from world import start_server

HERE = Path(__file__).resolve().parent
LEASE_S = 1800
C_LIBRARIES = ["-lnettle", "-lm", "-lssl", "-lcrypto", "-lsqlite3", "-lpthread"]


def build_driver(language: str, release: Release, folder: Path) -> list[str]:
    """Returns the command that runs today's driver with the release's SDK."""
    if language == "python":
        return [sys.executable, str(ROOT / "sdk/conformance/saga_driver.py")]
    if language == "django":
        return [sys.executable, str(HERE / "django_driver.py"), str(install_django())]
    if language == "typescript":
        return release.build_typescript_driver("sagas", folder)
    if language == "go":
        shutil.copytree(release.source / "sdk/go", folder, ignore=shutil.ignore_patterns("conformance"))
        shutil.copytree(ROOT / "sdk/go/internal/conformance", folder / "internal/conformance")
        subprocess.run([HERE.parent / "go.sh", "-C", folder, "build", "./internal/conformance"], check=True)
        return [str(folder / "conformance"), "sagas"]
    shared = release.programs / "libflowfabric.so"  # tool/previous-release builds only a static library
    static = [release.programs / "libflowfabric_parts.a", *C_LIBRARIES]
    library = [shared, f"-Wl,-rpath,{shared.parent}"] if shared.exists() else static
    subprocess.run(["cc", f"-I{release.source}/include", HERE / "driver.c", *library, "-o", folder], check=True)
    return [str(folder)]


def install_django() -> Path:
    [requirement] = re.findall(r"^django==.*", (ROOT / "sdk/python/tests/libraries.txt").read_text(), re.MULTILINE)
    folder = ROOT / "build" / requirement.replace("==", "-")
    if not (folder / "django").exists():
        options = ["--quiet", "--disable-pip-version-check", "--target", str(folder)]
        subprocess.run([sys.executable, "-m", "pip", "install", *options, requirement], check=True)
    return folder


def open_stage(folder: Path, release: Release, driver: list[str], clock: dict[str, str]) -> Stage:
    with mock.patch.dict(os.environ, release.environment | clock):
        return Stage(folder, [driver], SLOTS, has_test_clock=False, store_url=f"sqlite:{folder}/store.db")


async def start_driver(stage: Stage, release: Release, variables: dict[str, str]) -> None:
    """Returns once the driver has registered its tasks, because a run takes its options from them."""
    await stage.start_driver(False, release.environment | variables)
    for _ in range(int(PATIENCE_S * 10)):
        stage.check_processes()
        if (await stage.request("ops/list_tasks", {})).get("tasks"):
            return
        await asyncio.sleep(0.1)
    raise TimeoutError("The driver did not register its tasks.")


async def upgrade(folder: Path, drivers: list[list[str]], rows: list[Row], is_strict: bool) -> list[bool]:
    ledger, upgraded = Ledger(folder / "ledger"), asyncio.Event()
    variables = {"LEDGER": str(ledger.path), "LEASE_S": str(LEASE_S)}
    variables["APP_OPTIONS"] = json.dumps({"strict": 1} if is_strict else {})
    async with open_stage(folder, PREVIOUS, drivers[0], {}) as stage:
        await start_driver(stage, PREVIOUS, variables | {"CODE_VERSION": "old"})
        plays = [Upgrading(stage, ledger, f"p{index}", row.task, upgraded) for index, row in enumerate(rows)]
        checks = [asyncio.create_task(passes(row, play)) for row, play in zip(rows, plays, strict=True)]
        while not all(play.is_ready or check.done() for play, check in zip(plays, checks, strict=True)):
            await asyncio.sleep(0.05)
    async with open_stage(folder, CURRENT, drivers[1], later_clock(folder)) as stage:
        for play in plays:
            play.switch_to(stage)
        await start_driver(stage, CURRENT, variables | {"CODE_VERSION": "new"})
        upgraded.set()
        return await asyncio.gather(*checks)


def check_rejected_worker(folder: Path, driver: list[str]) -> None:
    """A new worker doesn't start on the old server, which lacks what it needs."""
    with mock.patch.dict(os.environ, PREVIOUS.environment):
        server = start_server("memory:", folder / "log", {"FF_DEV_MODE": "1"})
    settings = {"FF_URL": server.origin, "LEDGER": os.devnull, "LEASE_S": str(LEASE_S), "SLOTS": "1"}
    try:
        environment = os.environ | CURRENT.environment | settings
        worker = subprocess.run(driver, env=environment, input="", text=True, capture_output=True, check=False)
    finally:
        server.stop()
    assert worker.returncode and re.search("upgrade.* server|server.* upgrade", worker.stderr, re.IGNORECASE), worker


def main(language: str, pattern: str = "") -> int:
    results = []
    with temporary_folder() as work:
        drivers = [build_driver(language, release, work / name) for name, release in RELEASES.items()]
        if language != "c":  # C tasks don't use the worker protocol's version
            check_rejected_worker(work, drivers[1])
        for is_strict in False, True:
            if rows := [row for row in rows_for(language, is_strict) if re.search(pattern, row.name)]:
                (folder := work / f"strict-{is_strict}").mkdir()
                results += (outcomes := asyncio.run(upgrade(folder, drivers, rows, is_strict)))
                print(f"{sum(outcomes)} of {len(rows)} checks pass {'with' if is_strict else 'without'} strict")
    return not (results and all(results))


PREVIOUS, CURRENT = previous_release("24dc9d22"), current_release(uses_pooler=False)
RELEASES = {"previous": PREVIOUS, "current": CURRENT}
sys.exit(main(*sys.argv[1:]))
