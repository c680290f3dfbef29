"""Shows that the comparison reports four ways in which 0.3.0 broke Python programs that were written for 0.2.0."""

from compare import BATCH, PLAIN, compare_sagas
from known import V0_2, V0_3
from sagas import TOP
from setups import Setup

MAX_BATCHES = 5


def interrupts_long_step(diff):
    return diff.old.entry.kind == "return" and diff.new.is_request and diff.old.entry.node == diff.new.entry.node


def child_keeps_working(diff):
    return diff.run != TOP and diff.old.is_cancelled and diff.new.keeps_working(diff.run)


def declining_parent_loses_child(diff):
    return diff.new.entry.node.startswith("result") and diff.new.entry.value == "failed"


def declining_run_loses_retries(diff):
    return diff.old.entry.node.startswith("throw") and diff.new.is_cancelled and diff.new.has_declined(TOP)


def find(bugs, options, count):
    """On a busy machine, a step can return before it is interrupted, so the search may need another batch."""
    old, new = (Setup("python", release, release) for release in (V0_2, V0_3))
    found = []
    for first in range(1, MAX_BATCHES * count, count):
        found += compare_sagas(old, new, options, range(first, first + count))
        if all(any(map(bug, found)) for bug in bugs):
            break
    for bug in bugs:
        examples = list(filter(bug, found))
        assert examples, f"the comparison doesn't find {bug.__name__}"
        print(f"found  {bug.__name__} in {len(examples)} runs, such as {examples[0]}")


if __name__ == "__main__":
    find([child_keeps_working, declining_parent_loses_child, declining_run_loses_retries], PLAIN, BATCH)
    find([interrupts_long_step], PLAIN._replace(has_short_grace=True), 10)
