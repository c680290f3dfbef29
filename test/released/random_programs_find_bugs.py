#!/usr/bin/env python3
"""Shows that the random programs of sdk/conformance find two known bugs in the Python SDK of release 6aa13a2f."""

import os
import pathlib
import sys
import tarfile
import tempfile

HERE = pathlib.Path(__file__).resolve().parent
SUITE = HERE.parent.parent / "sdk/conformance"
sys.path.insert(0, str(SUITE))

from plans import random_plan  # noqa: E402
from program_generator import walk  # noqa: E402
from random_programs import Suite, describe  # noqa: E402

SEEDS = range(1, 101)


def runs_finally_at_suspension(failed):
    cleanup = {inner.get("id") for node in walk(failed.plan.body) for inner in walk(node.get("finally", []))}
    return failed.failure.kind == "unexpected step" and failed.failure.subject in cleanup


def withholds_timer_during_step(failed):
    before, now = failed.plan.checkpoints[failed.reached - 1], failed.plan.checkpoints[failed.reached]
    is_due = [event.kind for event in now.events] == ["tick"] and failed.failure.subject.startswith("sleep")
    return failed.failure.kind == "stuck" and is_due and any("." not in step for step in before.running)


BUGS = [runs_finally_at_suspension, withholds_timer_during_step]


def find_bugs(suite):
    failures = [each for each in suite.run([random_plan(seed, cancels=False) for seed in SEEDS]) if each.failure]
    assert len(failures) < len(SEEDS), "the released SDK handles most programs correctly"
    found = {bug: list(filter(bug, failures)) for bug in BUGS}
    for bug, examples in found.items():
        print(f"{bug.__name__}: {len(examples)} programs", *map(describe, examples[:1]), sep="\n  ")
        assert examples, f"no program finds {bug.__name__}"

    smallest = suite.shrink(min(found[runs_finally_at_suspension], key=lambda each: each.plan.size))
    print(smallest.plan)
    assert runs_finally_at_suspension(smallest) and len(list(walk(smallest.plan.body))) == 3


def main():
    with tempfile.TemporaryDirectory() as folder:
        with tarfile.open(HERE / "6aa13a2f/python.tar.gz") as archive:
            archive.extractall(folder)
        os.environ.update(PYTHONPATH=f"{folder}/sdk/python", FLOWFABRIC_SERVER=os.environ["FFSERVER"])
        driver = [sys.executable, str(SUITE / "program_driver.py")]
        # One of the bugs makes programs hang, so a short patience saves time. On a busy machine it can also end
        # programs before they reach a bug, and then the search is repeated.
        for patience_s in (1.5, 8):
            try:
                return find_bugs(Suite([driver], "suspended", patience_s))
            except AssertionError as problem:
                print(f"with {patience_s} s of patience: {problem}")
        return find_bugs(Suite([driver], "suspended", 40))


if __name__ == "__main__":
    main()
