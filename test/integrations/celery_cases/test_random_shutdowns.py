"""Sends SIGTERM, SIGQUIT and SIGKILL to busy workers at random moments, and checks the ledger.

FF_SEED is the first seed, and SHUTDOWN_SEEDS is their number.
"""

import os
import random
import signal
import time
from collections.abc import Callable
from typing import Any

import pytest
from celery.exceptions import WorkerLostError
from deployment import PATIENCE_S, Deployment, eventually, get

FIRST_SEED = int(os.environ.get("FF_SEED", "1"))
SEEDS = range(FIRST_SEED, FIRST_SEED + int(os.environ.get("SHUTDOWN_SEEDS", "1")))
SLOTS = 3
TASKS_PER_ROUND = 70
TASKS = ("work", "work_late", "work_in_steps")
ENDS = ("began", "done")
POOLS = {
    "prefork": ["-P", "prefork"],
    "forking": ["-P", "prefork", "--max-tasks-per-child", "4"],  # forks while the main process's threads are busy
    "gevent": ["-P", "gevent"],
    "threads": ["-P", "threads"],
    "solo": ["-P", "solo"],
}


def send_tasks(shop: Deployment, source: random.Random, prefix: str) -> dict[str, tuple[str, Any]]:
    """Most rounds consist mainly of one kind of short tasks, so that the worker claims runs ahead."""
    weights, share_of_slow = [source.choice([1, 20]) for _ in TASKS], source.choice([0, 0.1])
    sent = {}
    for number, task in enumerate(source.choices(TASKS, weights, k=TASKS_PER_ROUND)):
        name, seconds = f"{prefix}-{number}", source.uniform(0.05, 0.3) if source.random() < share_of_slow else 0
        sent[name] = task, shop.send(task, name, seconds)
    return sent


@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize("pool", POOLS)
def test_no_signal_loses_or_repeats_work(deploy: Callable[..., Deployment], pool: str, seed: int) -> None:
    print(f"FF_SEED={seed}")
    shop, source = deploy(), random.Random(f"{pool} {seed}")
    options = [*POOLS[pool], "-c", str(SLOTS), "-l", "INFO"]
    sent: dict[str, tuple[str, Any]] = {}
    for number in source.sample([signal.SIGTERM, signal.SIGQUIT, signal.SIGKILL], 3):
        sent |= send_tasks(shop, source, number.name)
        worker = shop.start_worker(*options, ROUND=number.name)
        moment = f"{number.name}-{source.randrange(TASKS_PER_ROUND // 2)}.began"
        eventually(lambda moment=moment: shop.ledger.read(moment), pause_s=0.001)
        time.sleep(source.uniform(0, 0.01))
        worker.send_signal(number)
        assert worker.wait(PATIENCE_S) == 0 or number != signal.SIGTERM
    shop.start_worker(*options, ROUND="last")

    lost_unstarted = 0
    for name, (task, result) in sent.items():
        outcome, began, done = get(result, propagate=False), *(shop.ledger.read(f"{name}.{end}") for end in ENDS)
        context = name, task, outcome, began, done
        interrupted = began[:-1] if outcome == name else began
        assert set(interrupted) <= {"SIGKILL", "SIGQUIT"}, context
        assert "SIGQUIT" not in interrupted or pool not in ("threads", "solo"), context
        if task == "work":
            assert len(began) <= 1, context
        if outcome == name:
            assert done[-1:] == began[-1:] != [], context
        else:
            assert (task, type(outcome)) == ("work", WorkerLostError), context
            lost_unstarted += not began
    assert lost_unstarted <= 2 * SLOTS  # only a task that had a slot when its process was killed
    assert not any(line in shop.log() for line in ("unexpected error", "Unrecoverable error", "CRITICAL"))
