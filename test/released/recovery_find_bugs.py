#!/usr/bin/env python3
"""Shows that saga recovery (sdk/conformance) finds four planted bugs, and three known bugs of releases."""

import os
import pathlib
import shutil
import sys
import tempfile

ROOT = pathlib.Path(__file__).resolve().parents[2]
SUITE = ROOT / "sdk/conformance"
sys.path[:0] = [str(SUITE), str(ROOT / "test"), str(ROOT / "bench")]

from recovery_episodes import BULK  # noqa: E402
from recovery_generator import Generator, random_program  # noqa: E402
from recovery_programs import Suite, programs_of  # noqa: E402
from staging.releases import run_tool  # noqa: E402

DRIVER = [sys.executable, str(SUITE / "saga_driver.py")]
SEEDS = 80  # in a batch
MAX_BATCHES = 10

# For each bug: the rule that it breaks, a file of the Python SDK's runtime, and a replacement in that file.
PLANTED_BUGS = {
    "the start of an at_most_once step is not recorded": (
        "started twice",
        "machine/invocation.py",
        "self._record_start(operation)",
        "return True",
    ),
    "a late result is dropped": (
        "result lost",
        "machine/invocation.py",
        "if self.has_lifecycle:\n            late =",
        "if False:\n            late =",
    ),
    "a cleanup step has no retries": (
        "not retried",
        "execution/step_attempt.py",
        "is_final or self._call",
        "is_final or self._call.operation.is_cleanup or self._call",
    ),
    "the handler of a cancelled run overtakes its running step": (
        "compensated too early",
        "liveness/lost_leases.py",
        "not self._has_running_steps()",
        "True",
    ),
}
RELEASED_BUGS = {
    "the retry of a failed refund ships the cancelled order": "request forgotten",
    "an error outside steps drops the refund": "not compensated",
}
BULK_RETRY_BUGS = {"a bulk retry charges again although a child is blocked": "redone before an undo was repaired"}


def find_bugs(bugs, generate):
    missing = dict(bugs)
    for first in range(1, SEEDS * MAX_BATCHES, SEEDS):
        failures = Suite([DRIVER]).run(generate(range(first, first + SEEDS)))
        for bug, kind in list(missing.items()):
            if examples := [failed for failed in failures if any(each.kind == kind for each in failed.violations)]:
                print(f"{bug}: {len(examples)} programs\n{examples[0].explain()}\n", flush=True)
                del missing[bug]
        if not missing:
            return
    raise AssertionError(f"no program shows these bugs: {list(missing)}")


def find_planted_bug(bug, kind, file, correct, faulty):
    with tempfile.TemporaryDirectory() as folder:
        path = shutil.copytree(ROOT / "sdk/python/flowfabric", pathlib.Path(folder, "flowfabric")) / "runtime" / file
        source = path.read_text()
        assert source.count(correct) == 1, f"update the planted bug, because {file} has changed: {correct}"
        path.write_text(source.replace(correct, faulty))
        os.environ.update(PYTHONPATH=folder, FLOWFABRIC_SERVER=os.environ["FFSERVER"])
        find_bugs({bug: kind}, programs_of)


def use_release(commit):
    release = run_tool("previous-release", commit)
    os.environ.update(PYTHONPATH=f"{release}/sdk/python", FLOWFABRIC_SERVER=f"{release}/build/release/ff-server")


def main():
    for bug, details in PLANTED_BUGS.items():
        find_planted_bug(bug, *details)
    use_release("de5a5557")
    find_bugs(RELEASED_BUGS, lambda seeds: [random_program(seed, has_undoes=False) for seed in seeds])
    use_release("7a71456e")
    del BULK["skip_abandoned"]  # which this release would reject
    find_bugs(BULK_RETRY_BUGS, lambda seeds: [Generator(seed, has_undoes=True).delegating_program() for seed in seeds])


if __name__ == "__main__":
    main()
