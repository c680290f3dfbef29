"""The members' half of a chord. Each signals its outcome to one run, which worker/chord_collector.py executes.

A member stores its state, signals and finishes in three commits, because no worker command can signal another run. The
state comes first, so that the callback can read it. After a crash, `complete_if_succeeded` sends the signal again.
"""

import hashlib
import time
from typing import Any

from celery.result import GroupResult

from ...call import MAX_PRIORITY, Options
from ...context import waiting_for_run
from ...errors import FlowFabricError
from ..delivery import delivery_from
from ..payloads import hides_arguments, pack
from ..store import DAY_S, Fields, Store, to_text
from .large_values import shrink

COLLECTOR_TASK = "celery.collect_chord"
MEMBER_SIGNAL = "member"
SIZE_TAG = "celery.chord_size"
NESTING_TAG = "celery.chord_nesting"
CHORD_LIFETIME_S = 30 * DAY_S


def save_size(store: Store, group_id: str, size: int) -> None:
    """Celery reports the size just before it sends the last member, so earlier members may have finished."""
    store.write_record(SIZE_TAG, group_id, size, CHORD_LIFETIME_S)


def save_nesting(store: Store, group_id: str, results: Any) -> None:
    """The callback gets a nested list for a group in the header. A generator's results must stay unevaluated."""
    if type(results) in (list, tuple) and any(isinstance(result, GroupResult) for result in results):
        store.write_record(NESTING_TAG, group_id, nested_ids(results), CHORD_LIFETIME_S)


def nested_ids(results: Any) -> list[Any]:
    return [nested_ids(one.results) if isinstance(one, GroupResult) else str(one.id) for one in results]


def add_member(backend: Any, request: Any, task_id: str) -> None:
    signal_collector(backend, request, {"id": f"added {task_id}"})


def report_member(backend: Any, request: Any, state: str, result: Any) -> None:
    outcome = pack({"status": state, "result": backend.encode_result(result, state)}, backend.serializer)
    outcome = shrink(backend.store, outcome, CHORD_LIFETIME_S)
    signal_collector(backend, request, {"id": str(request.id), "index": request.group_index, "outcome": outcome})


def signal_collector(backend: Any, request: Any, member: Fields) -> None:
    """The first signal starts the collector in the member's own queue, which is known to have a worker."""
    conf, store, group_id = backend.app.conf, backend.store, str(request.group)
    delivery = delivery_from(store)
    options = Options(delivery.queue if delivery else conf.task_default_queue, key=group_id, priority=MAX_PRIORITY)
    callback = pack({"signature": request.chord}, conf.task_serializer, is_hidden=hides_arguments(request.chord))
    fields = {"group_id": group_id, "callback": callback}
    member["root_id"] = request.root_id and str(request.root_id)
    # A run counts once, even if it executes again after the chord has finished.
    key = hashlib.sha256(f"{delivery and delivery.run_id} {member['id']}".encode()).hexdigest()[:32]
    while True:
        try:
            store.submit(COLLECTOR_TASK, fields, options, signal=(MEMBER_SIGNAL, to_text(member)), signal_key=key)
            return
        except FlowFabricError as error:
            if error.code != "signal_limit_exceeded":
                raise
        with waiting_for_run():  # the collector may need this slot to catch up
            time.sleep(1)
