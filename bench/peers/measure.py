"""Runs one engine's workloads on a fresh server."""

import contextlib
import json
import os
import signal
import subprocess
import sys
from collections.abc import Iterator, Mapping
from pathlib import Path

from .engines import DISTANCES, SITUATIONS, Engine
from .servers import FF_SERVER, INSTALLED, ROOT, Store, scratch_folder

Figures = dict[str, float]
# A measurement that raises one of these is reported, and the others continue.
FAILURES = (RuntimeError, OSError, ValueError, subprocess.SubprocessError)


def driver_command(engine: Engine) -> list[str]:
    if engine.language == "node":
        return ["node", "--no-deprecation", str(INSTALLED / "node/driver.js")]
    if engine.language == "go":
        return [str(INSTALLED / "go/driver")]
    python = INSTALLED / "python/bin/python"
    module = "waits_driver" if engine.variant in DISTANCES else "driver"
    if engine.variant in SITUATIONS:
        module = f"{engine.adapter}_in_use"
    return [str(python) if python.exists() else sys.executable, "-m", f"peers.python.{module}"]


@contextlib.contextmanager
def running_driver(
    engine: Engine, folder: Path, store: Store, plan: Mapping[str, object], settings: dict[str, str]
) -> Iterator[subprocess.Popen[str]]:
    environment = {
        "PEER_URL": store.url,
        "PEER_HISTORY": json.dumps(engine.history),
        "PEER_VARIANT": engine.variant,
        "PEER_PLAN": json.dumps(plan),
        "PEER_SDK": str(ROOT / "sdk/typescript/dist/cjs/index.js"),
        "PYTHONPATH": f"{ROOT / 'bench'}{os.pathsep}{ROOT / 'sdk/python'}",
        "FLOWFABRIC_SERVER": str(FF_SERVER),
        "PYTHONDONTWRITEBYTECODE": "",  # otherwise a lazy import would be compiled while it is timed
    }
    environment = os.environ | store.environment | environment | settings
    command, pipe = driver_command(engine), subprocess.PIPE if plan.get("in_use") else None
    with subprocess.Popen(
        command, cwd=folder, env=environment, stdin=pipe, stdout=pipe or sys.stderr, text=True, process_group=0
    ) as driver:
        try:
            yield driver
        finally:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(driver.pid, signal.SIGKILL)  # includes its worker


def measure(engine: Engine, scale: float, timeout_s: float) -> Figures:
    """Raises RuntimeError if the driver fails, finds a wrong result or exceeds the timeout."""

    def scaled(size: int) -> int:
        return max(2, round(size * scale)) if size else 0

    with scratch_folder() as folder, engine.serve(folder) as store:
        plan = {
            "adapter": engine.adapter,
            "single": scaled(engine.single),
            "bulk": scaled(engine.bulk),
            "workflows": scaled(engine.workflows),
            "children": scaled(200),
            "sample_seconds": (1.5 if engine.store == "PostgreSQL" else 1) * scale,
            "fan_out_seconds": 0.5 * scale,
            "server_pids": store.pids,
            "output": str(folder / "figures.json"),
        }
        with running_driver(engine, folder, store, plan, {}) as driver:
            try:
                if status := driver.wait(timeout_s):
                    raise RuntimeError(f"the driver exited with status {status}")
            except subprocess.TimeoutExpired:
                raise RuntimeError(f"the driver did not finish within {timeout_s:g} s; raise --timeout") from None
        figures: Figures = json.loads((folder / "figures.json").read_text())
        return figures
