"""What a Stop button must do with every agent library.

A library's test supplies `turn(task, question)`, whose model follows `Chat.respond` and has `Chat.tools`.
"""

import asyncio
import threading
import time
from collections.abc import AsyncIterator, Callable

from flowfabric import App, TestApp

TIMEOUT_S = 120
MOMENTS = ["endless text", "before a tool", "beside a tool", "after a tool"]
QUESTION, NEXT_QUESTION = "Mail me the offers.", "What have you done?"


def wait_until(condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + TIMEOUT_S
    while not condition():
        assert time.monotonic() < deadline
        time.sleep(0.02)


class Chat:
    def __init__(self, moment: str) -> None:
        self.moment = moment
        self.started: list[str] = []
        self.next_prompt = ""
        self.is_busy, self.is_stopped, self.has_ended = threading.Event(), threading.Event(), threading.Event()

        async def send_mail() -> str:
            """Sends a mail."""
            self.started.append("send_mail")
            return "mail sent"

        async def search() -> str:
            """Never returns."""
            self.started.append("search")
            self.is_busy.set()
            try:
                return await asyncio.Future()
            finally:
                self.has_ended.set()

        self.tools = [send_mail, search]

    async def respond(self, prompt: object) -> AsyncIterator[str | list[str]]:
        """Yields text, or the names of the tools to call."""
        if NEXT_QUESTION in str(prompt):
            self.next_prompt = str(prompt)
            yield "Done."
        elif self.moment == "beside a tool":
            yield ["send_mail", "search"]
        elif self.moment == "after a tool" and not self.started:
            yield ["send_mail"]
        else:
            try:
                yield "Well"
                self.is_busy.set()
                while not (self.moment == "before a tool" and self.is_stopped.is_set()):
                    await asyncio.sleep(0.02)
                    if self.moment == "endless text":
                        yield ", well"
                yield ["send_mail"]
            finally:
                self.has_ended.set()

    def check_stop(self, turn: Callable, has_mail_result: Callable[[], bool]) -> None:
        app, has_unwound = App("unused.db", strict=1), threading.Event()

        @app.task(retries=0)
        async def reply(task, question: str) -> None:
            try:
                await turn(task, question)
            finally:
                has_unwound.set()

        expected = {"beside a tool": ["search", "send_mail"], "after a tool": ["send_mail"]}.get(self.moment, [])
        with TestApp(app):
            run = reply.submit(QUESTION)
            wait_until(lambda: self.is_busy.is_set() or has_unwound.is_set())
            assert self.is_busy.is_set(), run.result()
            if expected:
                wait_until(has_mail_result)
            run.cancel()
            self.is_stopped.set()
            list(run.stream())  # ends, and raises no error
            assert self.has_ended.wait(TIMEOUT_S) and has_unwound.wait(TIMEOUT_S)
            reply.submit(NEXT_QUESTION).result(TIMEOUT_S)
        assert sorted(self.started) == expected
        counts = [self.next_prompt.count(text) for text in (QUESTION, "mail sent", "unknown")]
        assert counts == [1, expected.count("send_mail"), expected.count("search")], self.next_prompt
