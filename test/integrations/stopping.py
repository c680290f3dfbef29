"""What a Stop button must do with every agent library.

A library's test supplies `turn(task, question, stopped)`, whose model follows `Chat.respond` and has `Chat.tools`.
"""

import asyncio
import re
import threading
import time
from collections.abc import AsyncIterator, Callable
from pathlib import Path

from flowfabric import App, RetryAfter
from flowfabric._agents.stopped_questions import stopped_questions  # each library exports it

TIMEOUT_S = 120
MOMENTS = ["endless text", "before a tool", "beside a tool", "after a tool", "suspended", "queued"]
QUESTION, NEXT_QUESTION = "Mail me the offers.", "What have you done?"
QUEUED_QUESTIONS = ["Are you there?", "Is it raining?"]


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
                if moment == "suspended":
                    raise RetryAfter("1h")
                return await asyncio.Future()
            finally:
                self.has_ended.set()

        self.tools = [send_mail, search]

    async def respond(self, prompt: object) -> AsyncIterator[str | list[str]]:
        """Yields text, or the names of the tools to call."""
        if NEXT_QUESTION in str(prompt):
            self.next_prompt = str(prompt)
            yield "Done."
        elif self.moment in ("beside a tool", "suspended", "queued"):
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

    def check_stop(self, folder: Path, turn: Callable, has_mail_result: Callable[[], bool]) -> None:
        app, has_unwound = App(str(folder / "runs.db")), threading.Event()

        @app.task(retries=int(self.moment == "suspended"))
        async def reply(task, question: str) -> None:
            try:
                await turn(task, question, await stopped_questions(tag="chat", argument="question"))
            finally:
                has_unwound.set()

        expected = ["send_mail"] if self.moment == "after a tool" else []
        if self.moment in ("beside a tool", "suspended", "queued"):
            expected = ["search", "send_mail"]
        queued = QUEUED_QUESTIONS if self.moment == "queued" else []
        ask = reply.options(tags={"chat": "ada"})
        with app.worker():
            for question in queued[:1]:  # the turn that recovers this question is also stopped
                ask.options(delay="1h").submit(question).cancel()
            run = ask.submit(QUESTION)
            wait_until(lambda: self.is_busy.is_set() or has_unwound.is_set())
            assert self.is_busy.is_set(), run.result()
            if expected:
                wait_until(has_mail_result)
            if self.moment == "suspended":
                wait_until(lambda: run.status != "running")
            run.cancel()
            time.sleep(0.002)  # a late response must get a later timestamp than the cancellation
            self.is_stopped.set()
            list(run.stream())  # ends, and raises no error
            assert self.has_ended.wait(TIMEOUT_S) and has_unwound.wait(TIMEOUT_S)
            for question in queued[1:]:
                ask.options(delay="1h").submit(question).cancel()
            ask.submit(NEXT_QUESTION).result(TIMEOUT_S)
        assert sorted(self.started) == expected
        known = [{"send_mail": "mail sent", "search": "unknown"}[tool] for tool in reversed(expected)]
        check_prompt(self.next_prompt, [*queued[:1], QUESTION, *known, *queued[1:], NEXT_QUESTION])


def check_prompt(prompt: str, expected: list[str]) -> None:
    texts = [QUESTION, NEXT_QUESTION, *QUEUED_QUESTIONS, "mail sent", "unknown"]
    assert re.findall("|".join(map(re.escape, texts)), prompt) == expected, prompt[-5000:]
