"""DBOS for waits_driver.py. It uses no queue, and calls the child workflow directly, so nothing is polled."""
# mypy: disable-error-code="import-not-found,import-untyped,untyped-decorator,no-any-return"

import contextlib
import os
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

from dbos import DBOS, WorkflowHandle

from .workload import CONCURRENT_WORKFLOWS, idle_tasks

callers = ThreadPoolExecutor(CONCURRENT_WORKFLOWS)


@DBOS.workflow()
def child(number: int, value: int) -> int:
    return number + value


@DBOS.workflow()
def workflow(number: int) -> int:
    return child(number, DBOS.recv("value"))


def idle() -> None:
    pass


for idle_name in idle_tasks(used=2):
    DBOS.workflow(name=idle_name)(idle)


@contextlib.contextmanager
def running() -> Iterator[None]:
    DBOS(config={"name": "peers", "system_database_url": os.environ["PEER_URL"], "log_level": "ERROR"})
    DBOS.launch()
    yield


def start(number: int) -> WorkflowHandle[int]:
    return DBOS.start_workflow(workflow, number)


def finish(handle: WorkflowHandle[int], value: int) -> int:
    DBOS.send(handle.workflow_id, value, "value")
    return handle.get_result()


def run_many(numbers: range, value: int) -> list[int]:
    handles = list(callers.map(start, numbers))
    return list(callers.map(lambda handle: finish(handle, value), handles))
