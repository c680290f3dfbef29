"""Compares throughput with and without a feature, in alternating pairs."""

import statistics
from collections.abc import Callable, Iterator

from peers.report import Row


def measure_cost(feature: str, measure: Callable[[bool], dict[str, float]], rounds: int) -> Iterator[Row]:
    """`measure` returns the jobs per second of each workload. The cost is the median of the pairs' ratios."""
    orders = [(True, False) if number % 2 else (False, True) for number in range(rounds)]
    pairs = [{is_on: measure(is_on) for is_on in order} for order in orders]
    for workload in pairs[0][False]:
        off, on = (statistics.median(pair[is_on][workload] for pair in pairs) for is_on in (False, True))
        cost = statistics.median(1 - pair[True][workload] / pair[False][workload] for pair in pairs)
        yield {"feature": feature, "workload": workload, "off": off, "on": on, "cost": f"{round(100 * cost)}%"}
