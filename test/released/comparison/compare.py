"""Runs random programs and sagas on the last release and on this one, and compares their effects and outcomes.

FF names today's ff program, and FF_SEED is the first seed. See README.md.
"""

import argparse
import os
import sys

from differences import find_differences
from random_programs import describe
from seeded_options import FAILURES_SHOWN
from setups import CURRENT, PREVIOUS, Options, Setup, run_programs, run_sagas

BATCH = 150
PLAIN, MARKED = Options(), Options(has_marks=True)
ONCE, ALL = MARKED._replace(cancellation="once"), MARKED._replace(cancellation="all")
OPTIONS = {"python": [PLAIN, MARKED, ONCE, ALL], "typescript": [MARKED, ONCE], "go": [MARKED, ONCE]}


def equivalent_options(options: Options, new: Setup) -> tuple[Options, Options]:
    """Returns the options for the last release and for the new setup.

    CHANGELOG.md: Python's default is "all", and a task whose cleanup has no marks needs `cancellation="once"`.
    """
    if options.cancellation or (new.language, new.sdk) != ("python", CURRENT):
        return options, options
    once = options._replace(cancellation="once")
    return (ALL, options) if options.has_marks else (once, once)


def compare_sagas(old, new, options, seeds):
    """Returns the differences, with those of the shortest logs first."""
    found, identical = [], 0
    old_options, new_options = equivalent_options(options, new)
    logs = run_sagas(old, old_options, seeds), run_sagas(new, new_options, seeds)
    for (saga, before), (_, now) in zip(*logs, strict=True):
        differences = find_differences(saga, (before, now))
        identical += not differences
        found += differences
    print(f"{'failed' if found else 'ok':7}{new}, {options}: {identical} of {len(seeds)} as on {old.server}")
    return sorted(found, key=lambda each: len(each.old.log) + len(each.new.log))


def check_sagas(old, new, options, seeds):
    if found := compare_sagas(old, new, options, seeds):
        print(*found[:FAILURES_SHOWN], f"\nThe shortest is {found[0].describe()}\n", sep="\n")
    return not found


def check_programs(setup, seeds):
    failed = run_programs(setup, seeds)
    print(f"{'failed' if failed else 'ok':7}{setup}: {len(seeds)} random programs")
    for each in failed[:FAILURES_SHOWN]:
        print(describe(each), each.plan, sep="\n")
    return not failed


def check_batch(language, seeds):
    old, mixed = Setup(language, PREVIOUS, PREVIOUS), Setup(language, PREVIOUS, CURRENT)
    current = Setup(language, CURRENT, CURRENT)
    results = [check_programs(setup, seeds) for setup in (current, old, mixed)]
    results += [check_sagas(old, new, options, seeds) for options in OPTIONS[language] for new in (current, mixed)]
    return all(results)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("language", choices=OPTIONS)
    parser.add_argument("--count", type=int, default=BATCH, help="the number of seeds (default: %(default)s)")
    arguments = parser.parse_args()
    if arguments.count < 1:
        parser.error(f"--count must be at least 1, got {arguments.count}")
    first = int(os.environ.get("FF_SEED") or 1)
    seeds = range(first, first + arguments.count)
    sys.stdout.reconfigure(line_buffering=True)
    print(f"FF_SEED={first}")
    return not all(check_batch(arguments.language, seeds[i : i + BATCH]) for i in range(0, len(seeds), BATCH))


if __name__ == "__main__":
    sys.exit(main())
