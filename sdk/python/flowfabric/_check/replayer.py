"""Calls task functions with the worker's runtime, on a host that has no server."""

import asyncio
import contextlib
import contextvars
import copy
import threading
from typing import Any, cast

from .._transport.client import Client
from ..context import running_task
from ..errors import FlowFabricError
from ..failed_run import FailedRunSignature
from ..handler import Handler
from ..runtime.aio.event_loop import EventLoop
from ..runtime.calls.failed_steps import FailedSteps
from ..runtime.execution.attempt import Attempt
from ..runtime.execution.pool import Pool
from ..runtime.execution.session import Services, Session
from ..runtime.machine.history import Fields
from ..runtime.machine.invocation import Host
from .histories import read_run
from .replay import Replay


class UnobservedAttempt(Attempt):
    """Has no middleware, span or Sentry scope."""

    def __enter__(self) -> None:
        running_task.set(self._session)
        self._session.is_in_function = True

    def __exit__(self, _kind: object, problem: BaseException | None, _traceback: object) -> None:
        cast(Replay, self._session.invocation).error = problem


class Replayer:
    """Replays one run at a time. No step executes, so it needs only these parts of `Host` and `Services`."""

    grace_s = 0.0

    def __init__(self, client: Client) -> None:
        self._client = client
        self.keys = client.keys
        self.pool = Pool()
        self._loop: EventLoop | None = None

    def _ignore(self, *_arguments: object) -> None:
        pass

    send = send_event = watch = forget = lend_slot = may_linger = set_staying = delay_undos = _ignore

    def prepare(self, stored: Fields) -> Replay:
        return Replay(stored, cast(Host, self))

    def run(self, task: Handler[..., Any], replay: Replay, *, only_input: bool = False) -> None:
        """Calls the task function on this thread, and returns once the replay has finished."""
        definition = task.definition
        if definition.capture_logs:
            definition = copy.copy(definition)
            definition.capture_logs = False
        if isinstance(definition.signature, FailedRunSignature) and isinstance(replay.input, dict) and not only_input:
            replay.failed_steps = self._read_failed_steps(str(replay.input.get("run_id")))
        attempt = UnobservedAttempt(Session(definition, task.function, replay, [replay], cast(Services, self)))
        if only_input:
            attempt._decode_input()
        elif definition.is_async:
            self._run_async(attempt, replay)
        else:
            thread = threading.current_thread()
            name = thread.name
            contextvars.Context().run(attempt.run)
            thread.name = name

    def close(self) -> None:
        if self._loop:
            self._loop.stop()
            with contextlib.suppress(RuntimeError):  # a function that has timed out still blocks the loop
                self._loop.loop.close()

    def _read_failed_steps(self, run_id: str) -> FailedSteps:
        try:
            return FailedSteps(self.keys, read_run(self._client, run_id, None).get("history", {}).get("steps", ()))
        except FlowFabricError as problem:
            return FailedSteps(self.keys, problem=problem)

    def _run_async(self, attempt: Attempt, replay: Replay) -> None:
        self._loop = self._loop or EventLoop(asyncio.new_event_loop())
        loop, submit = self._loop.loop, self._loop.submit
        ended = loop.create_future()
        replay.on_end = lambda: submit(lambda: ended.set_result(None))
        attempt.start_on(self._loop)
        loop.run_until_complete(ended)
        if branches := asyncio.all_tasks(loop):
            for branch in branches:
                branch.cancel()
            loop.run_until_complete(asyncio.gather(*branches, return_exceptions=True))
