"""An earlier release leaves runs of each of its SDKs in every status and is killed. This release finishes the runs.

usage: upgrade.py RELEASE [CASE...]

Every delay lasts an hour, so no status changes until the test restarts all programs with the clock two hours ahead.
The Go worker keeps the real time, because Go doesn't read the clock through the C library.
"""

import binascii
import contextlib
import json
import os
import signal
import subprocess
import sys
import uuid
from collections import Counter
from pathlib import Path

from released.later_clock import later_clock
from servers import FfServer, Postgres, Valkey, ff_output, run_cases, running
from staging.machine import Machine
from staging.releases import current_release, previous_release

HERE = Path(__file__).resolve().parent
PATIENCE_S = 120
NOT_STARTED = ("scheduled", "queued", "throttled", "paused")
STARTED = ("running", "sleeping", "retrying", "awaiting_signal", "awaiting_approval", "awaiting_children")
RETRIED = ("failed", "cancelled")
UNTOUCHED = ("completed", "timed_out", "skipped")
COMPLETING = (*NOT_STARTED, *STARTED, *RETRIED, "completed")
STABLE_FIELDS = ("id", "status", "task", "queue", "key", "input", "result", "reason", "created_at", "finished_at")


def build_go_worker(source: Path, folder: Path) -> Path:
    program = folder / "go-worker"
    build = [HERE.parent / "go.sh", "-C", source / "sdk/go", "build", "-race=false", "-o", program, HERE / "worker.go"]
    subprocess.run(build, check=True)
    return program


class Deployment:
    def __init__(self, store_url, folder):
        self.folder = folder
        self.api = FfServer(store_url, folder / "server.log")
        self.run_ids = {}  # by SDK and the status in which the previous release leaves the run

    @contextlib.contextmanager
    def started(self, release, sdks, clock=None):
        """Runs a server and a worker for each SDK, and kills them all with SIGKILL."""
        environment = release.environment | {"SERVER_URL": self.api.origin} | (clock or {})
        environment["FF_LANES"] = ",".join(f"{sdk}-paused" for sdk in SDKS)
        self.api.use_build(release.programs)
        workers = {"python": [sys.executable, HERE / "worker.py"], "node": [release.node, HERE / "worker.cjs"]}
        if "go" in sdks:
            workers["go"] = [build_go_worker(release.source, self.folder)]
        with Machine(self.folder, PATIENCE_S) as self.machine:
            container = self.machine.start_daemon("server", self.api, environment)
            for sdk in sdks:
                ready = self.folder / f"{sdk}.ready"
                ready.unlink(missing_ok=True)
                self.machine.start(sdk, workers[sdk], ready.exists, environment)
            try:
                yield
            except Exception:
                for log in self.folder.glob("*.log"):
                    print(f"--- {log.name}", log.read_text()[-3000:], sep="\n")
                raise
            container.kill()  # first, so that no worker's death is reported

    def request(self, path, body=None):
        method, text = ("GET", None) if body is None else ("POST", json.dumps(body))
        status, response = self.api.ask(method, f"/v1/runs{path}", text)
        assert status == 200, (path, response)
        return response

    def submit(self, sdk, status, **options):
        body = {"task": sdk, "key": f"{sdk}-{status}", "input": {"status": status}} | options
        self.run_ids[sdk, status] = self.request("", body)["id"]

    def await_status(self, sdk, name, status):
        path = f"/{self.run_ids[sdk, name]}"
        self.machine.wait_until(lambda: self.request(path)["status"] == status, f"{sdk}-{name} to be {status}")

    def describe(self, sdk, name):
        """The run and its saved steps."""
        path = f"/{self.run_ids[sdk, name]}"
        run, steps = self.request(path), self.request(f"{path}/steps")["steps"]
        saved = [(step["name"], step["status"], step.get("result")) for step in steps]
        return {field: run.get(field) for field in STABLE_FIELDS} | {"steps": saved}

    def count_effects(self):
        return Counter((self.folder / "effects.txt").read_text().splitlines())


def create_skipped_run(deployment, sdk):
    """Only a run of a flow can be skipped."""
    call, flow = deployment.api.call, str(uuid.uuid4())
    call("create_flow", flow_id=flow, flow_kind="dag", namespace="default")
    partition = binascii.crc_hqx(uuid.UUID(flow).bytes, 0) % 256  # a run must be in its flow's partition
    runs = [f"{partition}.{uuid.uuid4()}" for _ in range(2)]
    for run in runs:
        call("create_execution", execution_id=run, lane_id=f"{sdk}-unserved", execution_kind=sdk)
        call("add_execution_to_flow", flow_id=flow, execution_id=run)
    edge = {"edge_id": str(uuid.uuid4()), "upstream_execution_id": runs[0], "downstream_execution_id": runs[1]}
    call("stage_dependency_edge", flow_id=flow, expected_graph_revision=2, **edge)
    call("apply_dependency_to_child", flow_id=flow, **edge)
    call("cancel_execution", execution_id=runs[0])
    deployment.run_ids[sdk, "skipped"] = runs[1]


def create_runs(deployment, sdk):
    printer = [f"printer:{sdk}"]
    for status in (*STARTED, *RETRIED, "completed"):
        deployment.submit(sdk, status, **({"limits": printer} if status == "awaiting_approval" else {}))
        deployment.await_status(sdk, status, "awaiting_signal" if status == "cancelled" else status)
    deployment.request(f"/{sdk}-cancelled/cancel", {"reason": "by mistake"})
    deployment.submit(sdk, "scheduled", delay="1h")
    deployment.submit(sdk, "queued", queue=f"{sdk}-unserved")
    deployment.submit(sdk, "throttled", limits=printer)
    deployment.api.call("set_lane_state", lane_id=f"{sdk}-paused", state="paused")
    deployment.submit(sdk, "paused", queue=f"{sdk}-paused")
    deployment.submit(sdk, "timed_out", task=f"{sdk}-late")
    create_skipped_run(deployment, sdk)
    for status in (*NOT_STARTED, *STARTED, *RETRIED, *UNTOUCHED):
        deployment.await_status(sdk, status, status)
    (child,) = deployment.request(f"?parent={deployment.run_ids[sdk, 'awaiting_children']}")["runs"]
    deployment.run_ids[sdk, "child"] = child["id"]
    deployment.await_status(sdk, "child", "sleeping")
    deployment.machine.wait_until(lambda: deployment.count_effects()[f"{sdk}-running work"], "the step that hangs")
    if LISTS_RUNNING_STEPS:  # a worker reports the step after a delay
        step = ("work", "running", None)
        deployment.machine.wait_until(lambda: step in deployment.describe(sdk, "running")["steps"], "its report")


def finish_runs(deployment, sdk):
    deployment.await_status(sdk, "queued", "completed")
    for status in ("throttled", "paused"):
        assert deployment.describe(sdk, status)["status"] == status, (sdk, status)
    deployment.api.call("set_lane_state", lane_id=f"{sdk}-paused", state="active")
    deployment.request(f"/{sdk}-awaiting_approval/approve", {})
    for status in RETRIED:
        deployment.request(f"/{sdk}-{status}/retry", {"force": status == "cancelled"})  # it is dismissed
    for status in ("awaiting_signal", "cancelled"):
        deployment.request(f"/{sdk}-{status}/signals/paid", 42)
    for name in (*COMPLETING, "child"):
        deployment.await_status(sdk, name, "completed")
        assert deployment.describe(sdk, name)["result"] == ["first ✓", "last ✓"], (sdk, name)
        effects = deployment.count_effects()
        counts = [effects[f"{sdk}-{name} {step}"] for step in ("first", "work", "last")]
        assert counts == [1, 2 if name in ("running", "retrying", "failed") else 1, 1], (sdk, name, counts)


def upgrade(folder, database=None, raises_format=False):
    deployment = Deployment(database.url if database else f"sqlite:{folder}/store.db", folder)
    with deployment.started(PREVIOUS, SDKS):
        for sdk in SDKS:
            create_runs(deployment, sdk)
        before = {run: deployment.describe(*run) for run in deployment.run_ids}

    (folder / "upgraded").touch()
    with deployment.started(CURRENT, sdks=()):
        if raises_format:
            ff_output("--url", database.url, "schema", "upgrade")
        for run, expected in before.items():
            assert deployment.describe(*run) == expected, (deployment.describe(*run), expected)

    clock = later_clock(folder)
    if database:
        database.stop()
        database.environment |= clock
        database.start()
    with deployment.started(CURRENT, SDKS, clock=clock):
        if database:
            assert deployment.api.call("read_config")["schema_raised"] == ("yes" if raises_format else "no")
        for sdk in SDKS:
            finish_runs(deployment, sdk)
            for status in UNTOUCHED:
                assert deployment.describe(sdk, status) == before[sdk, status], (sdk, status)


def upgrade_database(folder, kind, crash_signal, url_options=""):
    """Finishes the runs of one store before `ff schema upgrade`, and those of another store after it."""
    for raises_format in (False, True):
        work = folder / ("raised" if raises_format else "unraised")
        work.mkdir()
        database = kind(work)
        database.url += url_options
        database.stop_signal = crash_signal
        with running(database):
            upgrade(work, database, raises_format)


def sqlite(folder):
    upgrade(folder)


def postgres(folder):
    upgrade_database(folder, Postgres, signal.SIGQUIT)  # unlike SIGKILL, it frees the shared memory


def valkey(folder):
    upgrade_database(folder, Valkey, signal.SIGKILL)


def shards(folder: Path) -> None:
    upgrade_database(folder, Valkey, signal.SIGKILL, "?shards=3")


RELEASE = sys.argv.pop(1)
PREVIOUS, CURRENT = previous_release(RELEASE), current_release(uses_pooler=False)
HAS_GO_AND_SHARDS = LISTS_RUNNING_STEPS = RELEASE != "fbc84f8a"
SDKS = ("python", "node", *(["go"] if HAS_GO_AND_SHARDS else []))
# Each case gets a new HOME, in which Go would compile its standard library again.
os.environ["GOCACHE"] = subprocess.check_output([HERE.parent / "go.sh", "env", "GOCACHE"], text=True).strip()
run_cases([sqlite, postgres, valkey, *([shards] if HAS_GO_AND_SHARDS else [])])
