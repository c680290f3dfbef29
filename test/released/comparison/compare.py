"""Runs random programs and sagas on earlier releases and on this one, and compares their effects and outcomes.

FF names today's ff program, and FF_SEED is the first seed. See README.md.
"""

import argparse
import os
import sys
from collections import Counter

from differences import find_differences, unexplained
from known import V0_2, V0_3, V0_4, V0_5, rules_for
from random_programs import describe
from seeded_options import FAILURES_SHOWN
from setups import CURRENT, Options, Setup, run_programs, run_sagas

BATCH = 150
PLAIN, MARKED = Options(), Options(has_marks=True)
ONCE, ALL = MARKED._replace(cancellation="once"), MARKED._replace(cancellation="all")
# What each release can express. Only 0.2.0 gets a short grace period, because later releases race with the step.
OPTIONS = {
    "python": {
        V0_2: [PLAIN, PLAIN._replace(has_short_grace=True)],
        V0_3: [PLAIN, MARKED, ONCE, ALL],
        V0_4: [PLAIN, MARKED, ONCE, ALL],
        V0_5: [PLAIN, MARKED, ONCE, ALL],
    },
    "typescript": {
        V0_2: [MARKED, MARKED._replace(has_short_grace=True)],
        V0_3: [MARKED, ONCE],
        V0_4: [MARKED, ONCE],
        V0_5: [MARKED, ONCE],
    },
    "go": {V0_3: [MARKED, ONCE], V0_4: [MARKED, ONCE], V0_5: [MARKED, ONCE]},
}


def compare_sagas(old, new, options, seeds):
    """Returns the differences that known.py doesn't explain, with those of the shortest logs first."""
    rules, accepted, found, identical = rules_for(old, new), Counter(), [], 0
    for (saga, before), (_, now) in zip(run_sagas(old, options, seeds), run_sagas(new, options, seeds), strict=True):
        differences = find_differences(new, options, saga, (before, now))
        identical += not differences
        accepted.update(rule for rule in rules if any(map(rule, differences)))
        found += unexplained(differences, rules)
    print(f"{'failed' if found else 'ok':7}{new}, {options}: {identical} of {len(seeds)} as on {old.server}")
    for rule, count in accepted.most_common():
        print(f"{count:10} {rule.__name__} ({rules[rule]})")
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
    current = Setup(language, CURRENT, CURRENT)
    results = [check_programs(current, seeds)]
    for release, variants in OPTIONS[language].items():
        old, mixed = Setup(language, release, release), Setup(language, release, CURRENT)
        results += [check_programs(setup, seeds) for setup in (old, mixed)]
        results += [check_sagas(old, new, options, seeds) for options in variants for new in (current, mixed)]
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
