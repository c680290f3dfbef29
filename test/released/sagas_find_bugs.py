#!/usr/bin/env python3
"""Shows that the random sagas of sdk/conformance find three known bugs in release fbc84f8a's server and SDKs."""

import itertools
import os
import pathlib
import sys
import tempfile

ROOT = pathlib.Path(__file__).resolve().parents[2]
SUITE = ROOT / "sdk/conformance"
sys.path[:0] = [str(SUITE), str(ROOT / "test"), str(ROOT / "bench")]

from saga_generator import CANCEL, random_saga  # noqa: E402
from saga_programs import Suite, describe  # noqa: E402
from staging.releases import previous_release  # noqa: E402

PROGRAMS = 150  # in a batch
MAX_BATCHES = 10
PATIENCE_S = 30


def has_all(saga, *words):
    return all(word in str(saga) for word in words)


# For each bug: the rule that it breaks, and the programs in which no other known bug would break that rule.
BUGS = {
    "repeats a step beside a failed branch": (
        "happened twice",
        lambda saga: has_all(saga, "fail_fast", "throw") and not has_all(saga, CANCEL),
    ),
    "compensates before the effect has finished": (
        "compensated too early",
        lambda saga: has_all(saga, CANCEL, "parallel", "signal", '"eager": true'),
    ),
    "cancels a cleanup step": (
        "not released",
        lambda saga: has_all(saga, CANCEL, "sequential", '"release": true'),
    ),
}


def find_bugs(driver, cancellation, bugs):
    for bug in bugs:
        kind, is_relevant = BUGS[bug]
        sagas = (random_saga(seed, [cancellation]) for seed in itertools.count(1))
        sagas = (saga for saga in sagas if is_relevant(saga) and not has_all(saga, "children"))
        for _ in range(MAX_BATCHES):  # whether a program shows its bug depends on timing
            failures = Suite([driver], PATIENCE_S).run(list(itertools.islice(sagas, PROGRAMS)))
            if examples := [failed for failed in failures if any(each.kind == kind for each in failed.violations)]:
                break
        print(f"{driver[1]} {bug}: {len(examples)} of {PROGRAMS} programs", *map(describe, examples[:1]), sep="\n  ")
        assert examples, f"no program shows that the SDK {bug}"


def main():
    release = previous_release("fbc84f8a")
    os.environ.update(release.environment)
    find_bugs([sys.executable, str(SUITE / "saga_driver.py")], "once", BUGS)
    with tempfile.TemporaryDirectory() as folder:
        driver = release.build_typescript_driver("sagas", pathlib.Path(folder))
        find_bugs([*driver, "--released"], "all", list(BUGS)[:2])  # it has cleanup steps


if __name__ == "__main__":
    main()
