"""The part of the Python saga driver that sends mail from outside steps, and the tasks that deliver it (README.md)."""

import itertools
import time
from collections.abc import Callable
from typing import Any

from flowfabric import App, Task

Node = dict[str, Any]

EVENT = "mail.requested"


class Mail:
    def __init__(self, app: App, append_entry: Callable[..., None], has_batches: bool) -> None:
        def deliver(task: Task, program: str, row: str, at: int = 0) -> None:
            append_entry(program=program, run=task.id, top="mail", event="deliver", id=row)

        def read_mailbox(task: Task, program: str) -> None:
            for key in itertools.count():
                letter = task.options(key=key).signal("mail")
                task.options(key=key).step("deliver", deliver, task, program, letter["row"])

        def deliver_batch(task: Task, letters: list[dict[str, Any]]) -> None:
            if any(letter["row"] == "bad" for letter in letters):
                raise ValueError("invalid address")
            for letter in letters:
                deliver(task, **letter)

        self._app = app
        self._mail = app.task(name="mail", queue="sagas", on=EVENT)(deliver)
        self._mailbox = app.task(name="mailbox", queue="sagas")(read_mailbox)
        if has_batches:
            app.task(name="bulk_mail", queue="sagas", batch=4)(deliver_batch)

    def send(self, program: str, node: Node) -> list[str]:
        """Returns the IDs of the runs or events."""
        if node["via"] == "submit_many":
            return [run.id for run in self._mail.submit_many(self._calls(program, node))]
        return [self._send_letter(program, node["via"], *each) for each in letters_of(program, node)]

    async def asend(self, program: str, node: Node) -> list[str]:
        if node["via"] == "submit_many":
            return [run.id for run in await self._mail.asubmit_many(self._calls(program, node))]
        return [await self._asend_letter(program, node["via"], *each) for each in letters_of(program, node)]

    def _calls(self, program: str, node: Node) -> list[Any]:
        return [self._mail.options(key=key).call(**letter) for letter, key in letters_of(program, node)]

    def _send_letter(self, program: str, via: str, letter: Node, key: str | None) -> str:
        if via == "submit":
            return self._mail.options(key=key).submit(**letter).id
        if via == "publish":
            return self._app.publish(EVENT, letter, key=key)
        if via == "signal":
            run = self._app.find(program)
            run.signal("mail", letter, key=key)
            return run.id
        mailbox = self._mailbox.options(key=program)
        return mailbox.signal_with_start("mail", letter, call=mailbox.call(program), signal_key=key).id

    async def _asend_letter(self, program: str, via: str, letter: Node, key: str | None) -> str:
        if via == "submit":
            return (await self._mail.options(key=key).asubmit(**letter)).id
        if via == "publish":
            return await self._app.apublish(EVENT, letter, key=key)
        if via == "signal":
            run = await self._app.afind(program)
            await run.asignal("mail", letter, key=key)
            return run.id
        mailbox = self._mailbox.options(key=program)
        return (await mailbox.asignal_with_start("mail", letter, call=mailbox.call(program), signal_key=key)).id


def letters_of(program: str, node: Node) -> list[tuple[Node, str | None]]:
    """Each letter with its key."""
    fields = {"program": program, "at": time.time_ns() // 1_000_000 if node.get("stamped") else 0}
    return [(fields | {"row": row}, f"{program}.{row}" if node.get("keyed") else None) for row in node["rows"]]
