"""Receives remote commands, and has Celery's handlers execute them in the main loop."""

import contextlib
import functools
import logging
import threading
import time
from collections.abc import Callable
from typing import Any

from ..._transport.client import HungUp
from ...errors import FlowFabricError
from ...runtime.protocol.commands import Command
from ..payloads import JSON, pack, unpack
from ..remote import mail
from ..remote.commands import CHANGING, MONITORING, READING, only_reads
from ..remote.events import outbox_of
from ..store import Fields, to_text
from .definitions import update_rate_limit
from .feeder import Feeder

log = logging.getLogger("flowfabric")

WAIT_MS = 20_000
RETRY_S = 1.0


class Commands:
    def __init__(self, feeder: Feeder, send: Callable[[Command], None], register: Callable[[], None]) -> None:
        self._feeder, self._node = feeder, feeder.node
        self._send, self._register = send, register
        worker_id = self._node.worker_id
        self._reading_address = mail.address(READING, worker_id)
        addresses = [self._reading_address, mail.address(CHANGING, worker_id)]
        self._mailbox = mail.Mailbox(self._node.definitions.client, worker_id, mail.CONTROL_QUEUE, addresses)
        self._addresses = addresses

    def start(self) -> None:
        if self._node.app.conf.worker_enable_remote_control:
            outbox_of(self._node.store).hears_announcements = True
            threading.Thread(target=self._receive_all, name="flowfabric-commands", daemon=True).start()

    def stop(self) -> None:
        self._mailbox.link.close()

    def _receive_all(self) -> None:
        with contextlib.suppress(HungUp):
            while True:
                try:
                    for letter in self._mailbox.take(WAIT_MS):
                        self._feeder.loop.post(functools.partial(self._answer, letter))
                except FlowFabricError as problem:
                    log.warning("cannot receive remote commands, and will keep retrying: %s", problem)
                    time.sleep(RETRY_S)

    def _answer(self, letter: mail.Letter) -> None:
        """The command `shutdown` raises SystemExit, and has no reply."""
        result, serializer = None, self._node.app.conf.task_serializer
        try:
            if letter.value and letter.run["task"] in self._addresses:
                result = pack({"reply": self._execute(letter.run["task"], **letter.value)}, serializer)
        except Exception as error:
            log.exception("a remote command has failed")
            result = pack({"reply": {"error": repr(error)}}, serializer)
        finally:
            keys = self._node.definitions.client.keys
            text = keys.encrypt(to_text(result)) if keys.encrypts else to_text(result)
            self._send(Command("finish", letter.run["lease"], lambda _result: None, value=text))

    def _execute(self, address: str, command: str, arguments: Fields) -> Any:
        if address == self._reading_address and not only_reads(command):
            raise PermissionError(f"the command {command!r} changes a worker, so it needs the scope operate")
        if command in MONITORING:
            outbox_of(self._node.store).look_for_listeners()
        values = unpack(arguments, {*self._node.accept, JSON})
        task = self._node.app.tasks.get(values.get("task_name")) if command == "rate_limit" else None
        old_rate = task.rate_limit if task is not None else None
        reply = self._feeder.worker.execute_command(command, values)
        if task is not None and "ok" in reply:
            try:
                update_rate_limit(self._node, task)
            except Exception:
                task.rate_limit = old_rate
                raise
            self._register()  # so that the limit applies once the sender has the reply
        if command in ("conf", "dump_conf", "report"):
            return hide(reply, [key for _, key in self._node.store.client.keys.entries if key])
        return reply


def hide(value: Any, secrets: list[str]) -> Any:
    """Celery hides a setting by its name, which doesn't work for keys that are listed by their IDs."""
    if isinstance(value, dict):
        return {name: hide(item, secrets) for name, item in value.items()}
    if isinstance(value, str):
        for secret in secrets:
            value = value.replace(secret, "********")
    return value
