"""Measures a workflow that waits for a signal and then awaits a child, and verifies every result.

The caller and the workflows share this process. An adapter module has the context manager `running`, during which
workflows execute, and the functions of `Adapter`. A workflow passes its number and the signal's value to the child,
and returns their sum, which the child calculates.
"""

import contextlib
import itertools
import json
import os
import statistics
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any, Protocol, cast

from .driver import MIN_SAMPLES, PLAN, WARM_UP_CALLS, load_adapter, timed, verify

SIGNAL_VALUE = 1_000_000
WAIT_S = 0.05  # long enough for a started workflow to reach its wait


class Adapter(Protocol):
    def running(self) -> contextlib.AbstractContextManager[None]: ...

    def start(self, number: int) -> Any:
        """Returns a handle once the workflow is stored."""

    def finish(self, handle: Any, value: int) -> int:
        """Sends the signal, and waits for the result."""

    def run_many(self, numbers: range, value: int) -> list[int]:
        """Starts all the workflows and then finishes all of them, with CONCURRENT_WORKFLOWS calls in flight."""


def time_from_start(adapter: Adapter, number: int) -> float:
    """The signal follows the start immediately, so it may arrive before the workflow waits."""
    time.sleep(0.005)
    return timed(lambda: adapter.finish(adapter.start(number), SIGNAL_VALUE), number + SIGNAL_VALUE)


def time_from_signal(adapter: Adapter, number: int) -> float:
    handle = adapter.start(number)
    time.sleep(WAIT_S)
    return timed(lambda: adapter.finish(handle, SIGNAL_VALUE), number + SIGNAL_VALUE)


def median_ms(measure_one: Callable[[int], float]) -> float:
    for number in range(WARM_UP_CALLS):
        measure_one(number)
    times: list[float] = []
    deadline = time.monotonic() + 2 * PLAN["sample_seconds"]
    while len(times) < MIN_SAMPLES or time.monotonic() < deadline:
        times.append(measure_one(len(times)))
    return statistics.median(times) * 1000


def workflows_per_second(adapter: Adapter) -> float:
    count: int = PLAN["workflows"]
    groups = (range(first, first + count) for first in itertools.count(0, count))

    def run_group() -> None:
        numbers = next(groups)
        verify(adapter.run_many(numbers, SIGNAL_VALUE), [number + SIGNAL_VALUE for number in numbers])

    run_group()  # opens the connections and starts the threads
    times = [timed(run_group)]
    while sum(times) < 2 * PLAN["sample_seconds"]:
        times.append(timed(run_group))
    return count / statistics.mean(times)


def measure(adapter: Adapter) -> dict[str, float]:
    with adapter.running():
        return {
            "start_to_result_p50": median_ms(partial(time_from_start, adapter)),
            "signal_to_result_p50": median_ms(partial(time_from_signal, adapter)),
            "workflows": workflows_per_second(adapter),
        }


if __name__ == "__main__":
    Path(PLAN["output"]).write_text(json.dumps(measure(cast(Adapter, load_adapter()))))
    os._exit(0)  # DBOS leaves threads running
