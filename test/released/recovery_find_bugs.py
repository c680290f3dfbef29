#!/usr/bin/env python3
"""Shows that saga recovery (sdk/conformance) finds four planted bugs."""

import os
import pathlib
import shutil
import sys
import tempfile

ROOT = pathlib.Path(__file__).resolve().parents[2]
SUITE = ROOT / "sdk/conformance"
sys.path[:0] = [str(SUITE), str(ROOT / "test")]

from recovery_programs import Suite, programs_of  # noqa: E402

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
        "        late = self._step_events",
        "        return\n        late = self._step_events",
    ),
    "a cleanup step has no retries": (
        "not retried",
        "execution/step_attempt.py",
        "is_final or operation.at_most_once",
        "is_final or operation.is_cleanup or operation.at_most_once",
    ),
    "the handler of a cancelled run overtakes its running step": (
        "compensated too early",
        "liveness/lost_leases.py",
        "not self._has_running_steps()",
        "True",
    ),
}


def find_violation(bug: str, kind: str) -> None:
    for first in range(1, SEEDS * MAX_BATCHES, SEEDS):
        failures = Suite([DRIVER]).run(programs_of(range(first, first + SEEDS)))
        if examples := [failed for failed in failures if any(each.kind == kind for each in failed.violations)]:
            print(f"{bug}: {len(examples)} programs\n{examples[0].explain()}\n", flush=True)
            return
    raise AssertionError(f"no program shows this bug: {bug}")


def find_planted_bug(bug, kind, file, correct, faulty):
    with tempfile.TemporaryDirectory() as folder:
        path = shutil.copytree(ROOT / "sdk/python/flowfabric", pathlib.Path(folder, "flowfabric")) / "runtime" / file
        source = path.read_text()
        assert source.count(correct) == 1, f"update the planted bug, because {file} has changed: {correct}"
        path.write_text(source.replace(correct, faulty))
        os.environ.update(PYTHONPATH=folder, FLOWFABRIC_SERVER=os.environ["FFSERVER"])
        find_violation(bug, kind)


def main():
    for bug, details in PLANTED_BUGS.items():
        find_planted_bug(bug, *details)


if __name__ == "__main__":
    main()
