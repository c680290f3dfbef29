"""A submission in a task function, outside its steps. Only the calls that no earlier invocation made are sent."""

import contextlib
from typing import Any

from .._transport.client import Client
from .._transport.exchange import Exchange
from ..call import Call
from ..context import CallRecorder, OutgoingCall
from ..run import Run
from .recording import UNSENT_ID


class RecordedSubmission[R]:
    def __init__(self, recorder: CallRecorder, client: Client, calls: list[Call[R]]) -> None:
        self._recorder = recorder
        self._client = client
        self._calls = calls
        self._after = recorder.position()
        self._outgoing = [describe(call) for call in calls]
        self._recorded = recorder.match(self._outgoing, [UNSENT_ID, False, None])
        self.unsent = calls
        if self._recorded:
            self.unsent = [call for index, call in enumerate(calls) if index not in self._recorded]
            self._outgoing = [call for index, call in enumerate(self._outgoing) if index not in self._recorded]

    def record(self, submit: Exchange[list[Run[R]]], transaction: object) -> Exchange[list[Run[R]]]:
        """`submit` sends the unsent calls."""
        with self._recorder.sending():
            return (yield from self._send_and_remember(submit, transaction))

    def _send_and_remember(self, submit: Exchange[list[Run[R]]], transaction: object) -> Exchange[list[Run[R]]]:
        runs = yield from submit

        def remember() -> Exchange[None]:
            if all("id" in vars(run) for run in runs):  # a submission after the commit can fail
                results = [[run.id, run.existed, run._uncommitted] for run in runs]
                self._recorder.remember(self._outgoing, results, self._after)
            yield from ()

        if transaction is None:
            yield from remember()
            return runs
        from .transaction_adapters import adapt  # many programs never need it

        adapted = adapt(transaction)
        with contextlib.suppress(Exception):  # without a commit hook, a rollback is possible, so a replay submits again
            yield adapted.effect(adapted.after_commit, self._client, remember())
        return runs

    def all_runs(self, sent: list[Run[R]]) -> list[Run[R]]:
        """Returns the runs in the order of the calls."""
        if not self._recorded:
            return sent
        new_runs = iter(sent)
        return [
            self._restore_run(call, self._recorded[index]) if index in self._recorded else next(new_runs)
            for index, call in enumerate(self._calls)
        ]

    def _restore_run(self, call: Call[R], result: list[Any]) -> Run[R]:
        run_id, existed, uncommitted = result
        run: Run[R] = Run(self._client, run_id, call.returns, uncommitted=uncommitted and tuple(uncommitted))
        run.existed = existed
        return run


def describe(call: Call[Any]) -> OutgoingCall:
    if call.signal is None:
        return f"submit {call.task}", call.options.key, call.input
    name, value = call.signal
    target = f"{call.signal_kind} {name!r} to {call.task} {call.options.key!r}"
    return target, call.signal_key, f'{{"input":{call.input},"value":{value}}}'
