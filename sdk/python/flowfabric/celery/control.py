"""Remote commands. The store answers `revoke`, and each worker answers the others itself."""

import inspect
import itertools
import signal
from collections.abc import Iterator
from typing import Any

from celery import platforms
from celery.app import control
from kombu.matcher import match
from kombu.utils.functional import maybe_list

from .remote.commands import Node, collect_replies, list_nodes, list_revoked, list_scheduled, send_command
from .revocation import revoke
from .store import Fields, is_flowfabric_url, store_of
from .unsupported import unsupported

BROADCAST = inspect.signature(control.Control.broadcast)
UNSUPPORTED = {
    "revoke_by_stamped_headers": "Revoke the tasks by their IDs, or use `ff cancel`.",
    "election": "It needs gossip, which is off.",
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
        if command in UNSUPPORTED:
            raise unsupported(f"the remote command {command!r}", UNSUPPORTED[command])
        replies: Iterator[tuple[Node, Any]]
        if command in ("revoke", "terminate"):
            text = self._revoke(arguments | {"terminate": True} if command == "terminate" else arguments)
            nodes = list_nodes(store_of(self.app)) if call.get("reply") else []
            replies = ((node, {"ok": text}) for node in nodes if is_chosen(node.name, call))
        else:
            replies = self._ask_workers(command, arguments, call)
        if not call.get("reply"):
            return None
        collected = []
        for node, reply in itertools.islice(replies, call.get("limit") or None):
            collected.append({node.name: reply})
            if call.get("callback"):
                call["callback"](collected[-1])
        return collected

    def _revoke(self, arguments: Fields) -> str:
        task_ids = [str(task_id) for task_id in maybe_list(arguments["task_id"]) or ()]
        name = signal.Signals(platforms.signals.signum(arguments.get("signal") or "TERM")).name
        for task_id in task_ids:
            revoke(self.app, task_id, name if arguments.get("terminate") else None)
        return f"revoked {', '.join(task_ids)}"

    def _ask_workers(self, command: str, arguments: Fields, call: Fields) -> Iterator[tuple[Node, Any]]:
        """Sends the command at once, and reads the replies on demand."""
        store, timeout_s = store_of(self.app), call.get("timeout") or 1.0
        nodes = list_nodes(store)
        chosen = [node for node in nodes if is_chosen(node.name, call)]
        runs = send_command(store, chosen, command, arguments, self.app.conf.task_serializer, timeout_s)
        replies = collect_replies(self.app, store, runs, timeout_s)
        if command in ("scheduled", "dump_schedule"):
            responsive = sorted(node for node, _ in replies)
            return ((node, list(list_scheduled(self.app, store, node, responsive))) for node in responsive)
        if command in ("revoked", "dump_revoked"):
            revoked = list_revoked(store)
            return ((node, revoked) for node, _ in replies)
        return replies


def is_chosen(node_name: Any, call: Fields) -> bool:
    if destination := maybe_list(call.get("destination")):
        return node_name in destination
    return not (call.get("pattern") and call.get("matcher")) or bool(match(node_name, call["pattern"], call["matcher"]))
