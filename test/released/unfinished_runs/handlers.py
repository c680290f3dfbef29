"""Shell workers and handlers of ff_runtime_on leave runs at every kind of wait in the last release, where they used the
low-level step operations. This release finishes the runs, and repeats no completed step.

Every delay lasts an hour, and this release's clock is two hours ahead. FF names today's ff program.
"""

import contextlib
import json
import os
import subprocess
import tempfile
import time
from collections import Counter
from collections.abc import Iterator
from pathlib import Path

from released.later_clock import later_clock

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[2]
PATIENCE_S = 300
POLICY = json.dumps({"retry_policy": {"max_retries": 1, "backoff": {"type": "fixed", "delay_ms": 3600000}}})
JOB_STORE, FLOW_STORE = ("--url", "sqlite:jobs.db"), ("--url", "sqlite:flow.db")
C_WAITS = ("sleep", "signal", "approval", "children", "backoff")
SHELL_WAITS = {
    "sleep": "ff sleep nap 1h",
    "signal": "ff receive answer",
    "timeout": "ff receive never --timeout 1h && exit 64",
    "approval": "ff ask answer 'Proceed?'",
    "approvers": "ff ask answer 'Proceed?' --approvers group:finance",
    "throttled": """ff step pack --retries 1 -- sh -c 'echo "$0 pack" >>effects; [ "$CODE_VERSION" = new ]' "$0" """,
    "failure": """ff step pack -- sh -c 'echo "$0 pack" >>effects; false' "$0"; ff sleep nap 1h""",
}
FLOW = """steps:
  charge: {run: echo flow charge >>effects}
  gate: {needs: charge, approve: 'Proceed?'}
  ship: {needs: gate, run: echo flow ship >>effects}
"""


def script_for(wait: str) -> str:
    """The script's name is in $0."""
    charge, ship = (f"""ff step {name} -- sh -c 'echo "$0 {name}" >>effects' "$0" """ for name in ("charge", "ship"))
    return f"{charge}\n{wait}\n{ship}\n"


def await_owner(store: str) -> None:
    deadline = time.monotonic() + PATIENCE_S
    while not Path(f"{store}.sock").exists():
        assert time.monotonic() < deadline, f"no process has opened {store}"
        time.sleep(0.05)


class Programs:
    """The programs of one release, on the store in the current directory."""

    def __init__(self, source: Path, ff: Path, variables: dict[str, str]) -> None:
        self.ff = ff
        self.environment = os.environ | variables | {"FF_URL": f"sqlite:{Path.cwd()}/store.db"}
        self.environment |= {"LEDGER": "ledger", "AS_HANDLER": "1"}
        self.driver = Path.cwd() / f"driver-{variables['CODE_VERSION']}"
        shared = ff.with_name("libflowfabric.so")  # tool/previous-release builds only a static library
        static = [ff.with_name("libflowfabric_parts.a"), "-lnettle", "-lm", "-lssl", "-lcrypto", "-lsqlite3"]
        library = [shared, f"-Wl,-rpath,{ff.parent}"] if shared.exists() else static
        subprocess.run(["cc", f"-I{source}/include", HERE / "driver.c", *library, "-o", self.driver], check=True)

    def call(self, *arguments: str) -> str:
        return subprocess.check_output([self.ff, *arguments], env=self.environment, text=True, timeout=PATIENCE_S)

    @contextlib.contextmanager
    def running(self, *command: str | Path) -> Iterator[None]:
        with subprocess.Popen(command, env=self.environment) as process:
            try:
                yield
            finally:
                process.kill()

    @contextlib.contextmanager
    def working(self) -> Iterator[None]:
        """`ff work` owns the store, and the other programs connect to it."""
        Path("store.db.sock").unlink(missing_ok=True)
        with self.running(self.ff, "work", "shell", "--", "sh", "-c", 'exec sh "$(cat)"'):
            await_owner("store.db")
            with self.running(self.driver):
                yield

    def await_suspension(self, count: int, *options: str) -> list[dict[str, object]]:
        """Waits until the store has this many runs that have started and are waiting, and no run that is active."""
        deadline = time.monotonic() + PATIENCE_S
        while True:
            runs = json.loads(self.call("call", "query_executions", "limit=100", "-o", "json", *options))["executions"]
            waiting = [run for run in runs if run["public_state"] in ("delayed", "suspended", "rate_limited")]
            if len(waiting) == count and not any(run["public_state"] == "active" for run in runs):
                return waiting
            assert time.monotonic() < deadline, runs
            time.sleep(0.1)


def leave_runs(old: Programs) -> str:
    """Returns the ID of the flow's approval."""
    with old.working():
        old.call("limit", "set", "hourly", "--per", "1h=1")
        for name, wait in SHELL_WAITS.items():
            Path(f"sh-{name}").write_text(script_for(wait))
            limit = ["--limit", "hourly"] if name == "throttled" else []
            old.call("submit", "shell", f"sh-{name}", "--queue", "shell", "--key", f"sh-{name}", *limit)
        for wait in C_WAITS:
            old.call("submit", "order", f'"c-{wait} {wait}"', "--key", f"c-{wait}", "--policy", POLICY)
        old.await_suspension(len(SHELL_WAITS) + len(C_WAITS) + 1)  # and a child
    Path("line").write_text(script_for("ff sleep nap 1h"))
    Path("jobs.txt").write_text("echo line done >>effects\nsh line\n")
    with old.running(old.ff, "run", "jobs.txt", "-j1", *JOB_STORE):
        await_owner("jobs.db")
        old.await_suspension(1, *JOB_STORE)
    Path("flow.yaml").write_text(FLOW)
    with old.running(old.ff, "flow", "run", "flow.yaml", *FLOW_STORE):
        await_owner("flow.db")
        [gate] = old.await_suspension(1, *FLOW_STORE)
    return str(gate["execution_id"])


def finish_runs(new: Programs, gate: str) -> None:
    # No worker is running, so these signals reach the runs as the last release has stored them.
    for key in ("sh-signal", "sh-approval", "sh-approvers", "c-signal", "c-approval"):
        assert "resumed" in new.call("send", key, "answer", "yes"), key
    for wait in C_WAITS:
        for signal in ("first", "second"):
            new.call("send", f"c-{wait}", signal)
    new.call("approve", gate, *FLOW_STORE)
    new.call("flow", "run", "flow.yaml", *FLOW_STORE)
    new.call("run", "jobs.txt", *JOB_STORE)
    with new.working():
        for key in [f"sh-{name}" for name in SHELL_WAITS] + [f"c-{wait}" for wait in C_WAITS]:
            new.call("wait", key)


def check_effects() -> None:
    effects = Counter(Path("effects").read_text().splitlines())
    effects += Counter("{program} {id}".format(**json.loads(line)) for line in Path("ledger").read_text().splitlines())
    programs = [f"sh-{name}" for name in SHELL_WAITS] + [f"c-{wait}" for wait in C_WAITS] + ["line", "flow"]
    expected = {f"{program} {step}": 1 for program in programs for step in ("charge", "ship")}
    expected |= {"line done": 1, "c-children child": 1, "sh-failure pack": 1}
    expected |= {"sh-throttled pack": 2, "c-backoff pack": 2}
    assert effects == expected, set(effects.items()) ^ set(expected.items())


def main() -> None:
    previous = Path(subprocess.check_output([ROOT / "tool/previous-release", "24dc9d22"], text=True).strip())
    ff = Path(os.environ["FF"]).resolve()
    with tempfile.TemporaryDirectory() as folder, contextlib.chdir(folder):
        gate = leave_runs(Programs(previous, previous / "build/release/ff", {"CODE_VERSION": "old"}))
        finish_runs(Programs(ROOT, ff, later_clock(Path(folder)) | {"CODE_VERSION": "new"}), gate)
        check_effects()


main()
