"""The remote commands `revoke` and `ping`, which the store answers instead of the workers."""

import inspect
from collections.abc import Iterator
from typing import Any

from celery.app import control
from kombu.utils.functional import maybe_list

from .revocation import revoke
from .store import RECORD_TASK, Fields, Store, is_flowfabric_url, store_of, translating_outages
from .unsupported import unsupported

BROADCAST = inspect.signature(control.Control.broadcast)
ALTERNATIVES = {
    "active": "ff list --status running",
    "reserved": "ff list --status queued",
    "scheduled": "ff list --status scheduled",
    "revoked": "ff list --status cancelled",
    "query_task": "ff get",
    "registered": "ff tasks",
    "rate_limit": "ff limit set",
    "revoke_by_stamped_headers": "ff cancel",
}


class Control(control.Control):
    app: Any

    def __init__(self, app: Any = None) -> None:
        super().__init__(app)
        if is_flowfabric_url(app.conf.broker_write_url):
            self.mailbox.producer_pool = None  # a worker that drains the old broker must reply there

    def broadcast(self, *args: Any, **options: Any) -> Any:
        conf = self.app.conf
        if not is_flowfabric_url(conf.broker_write_url):
            return super().broadcast(*args, **options)
        call = BROADCAST.bind(self, *args, **options)
        if is_flowfabric_url(conf.broker_read_url):
            return self._answer(call.arguments)
        if call.arguments["command"] == "revoke":
            self._answer(call.arguments | {"reply": False})
        with self.app.connection_for_read() as connection:
            call.arguments["connection"] = connection
            return control.Control.broadcast(*call.args, **call.kwargs)

    def _answer(self, call: Fields) -> list[Fields] | None:
        command, arguments = call["command"], (call.get("arguments") or {}) | call.get("extra_kwargs", {})
        if command == "ping":
            text = "pong"
        elif command in ("revoke", "terminate"):
            task_ids = [str(task_id) for task_id in maybe_list(arguments["task_id"]) or ()]
            for task_id in task_ids:
                revoke(self.app, task_id, terminate=command == "terminate" or bool(arguments.get("terminate")))
            text = f"revoked {', '.join(task_ids)}"
        else:
            advice = f"Use `{ALTERNATIVES.get(command, 'ff workers')}` or FlowFabric's console."
            raise unsupported(f"the remote command {command!r}", advice)
        if not call.get("reply"):
            return None
        nodes = set(list_nodes(store_of(self.app)))
        nodes &= set(maybe_list(call.get("destination")) or nodes)
        replies = [{node: {"ok": text}} for node in sorted(nodes)][: call.get("limit") or None]
        for reply in replies if call.get("callback") else ():
            call["callback"](reply)
        return replies


def list_nodes(store: Store) -> Iterator[str]:
    """A Celery worker's ID is NODE/PID/RANDOM."""
    cursor = None
    while True:
        with translating_outages():
            page = store.client.call("list_workers", after=cursor, limit=100).body
        for worker in page.get("workers", ()):
            if RECORD_TASK in worker.get("lanes", ()):
                yield worker["worker_instance_id"].rsplit("/", 2)[0]
        if not (cursor := page.get("cursor")):
            return
