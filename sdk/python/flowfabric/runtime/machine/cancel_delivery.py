"""Has the server deliver a cancellation request to an invocation, following the rules in cancellation.py.

Everything here needs the invocation's lock.
"""

import threading
from collections.abc import Callable, Collection

from .cancellation import ASK_CHILD_ORDINAL, CANCEL_STEP, Cancellable, Cancellation, cancel_step_id
from .history import Fields, Step, StepId, read_step
from .operations import ChildResult, Operation


class CancelDelivery(Cancellation):
    # ---- calls from the drivers and from attempts ----

    def decline_before_restart(self, run: Cancellable) -> None:
        """Continuing as new is ordinary work. Otherwise a child could swallow the request after every restart."""
        if self.is_raised and self.rule == "once" and not run.is_ended:
            self._report_decline(run, [{"name": CANCEL_STEP}])

    def await_children_before_restart(self, run: Cancellable) -> None:
        """Continuing as new would cancel spared children without cleanup, so they are asked and the run is suspended.

        The next invocation replays up to the restart.
        """
        if not run.is_ended and (children := self.unfinished_children(run.history.steps)):
            self._ask_children(run, sorted(children))
            run.is_suspended = True
            run.end("suspend", {"after": run.history.seen, "children": 1, "cancel_seen": True})

    def is_blocked(self, run: Cancellable) -> bool:
        """Whether the request waits for executing steps, and none of them is cleanup."""
        if not run.executing or run.is_ended or run.drained:
            return False
        return run.executing.issubset(self.due_at(run.pending))

    # ---- the decision ----

    def admit_unordered(self, run: Cancellable, unordered: list[Operation]) -> list[Operation] | None:
        """Returns the child starts that may continue, or None if the server must decide first."""
        held = self.held(run.pending, run.history.steps)
        admitted = [one for one in unordered if one not in held or one not in run.scheduled]
        return None if self._check_ordinary_work(run, [one for one in admitted if one in run.scheduled]) else admitted

    def advance(self, run: Cancellable) -> float | None:
        """Replaces the last part of `Invocation.advance`, once there is no outcome to deliver."""
        due, is_complete = self.due_at(run.pending), self.is_complete(run.pending)
        grace_s = self.grace_left_s(bool(run.executing) and (is_complete or bool(due)))
        if (due or is_complete) and not grace_s:
            if run.unanswered:
                return None
            return self._deliver_cancel(run, due) if due else self.finish(run)
        if children := self.children_to_ask(run.scheduled, run.history.steps):
            self._ask_children(run, children)
            return None
        held = self.held(run.pending, run.history.steps)
        branch = self.handling_branch()
        patience_s = run.patience_s(branch) if branch else 0  # it may be about to open a cleanup step
        if not patience_s and self._check_ordinary_work(run, run.scheduled):
            return 0
        for operation in [one for one in run.scheduled if one not in held and (one.is_cleanup or not patience_s)]:
            del run.scheduled[operation]
            run.start(operation)
        delays_s = grace_s, patience_s, run.wait_for_outcomes()
        return min(filter(None, delays_s), default=None)

    def finish(self, run: Cancellable) -> float | None:
        if delay_s := run.patience_s():
            return delay_s
        run.drained = threading.Event()  # nothing more is started or delivered
        if self.end_run:
            self.end_run()
        return None

    def _deliver_cancel(self, run: Cancellable, operations: list[Operation]) -> float | None:
        steps, last = run.history.steps, run.history.last
        is_first = self.rule == "once" and not self.is_raised and not self.end_run
        is_repeat = is_first and any(name == CANCEL_STEP for name, _ in steps)  # the receiver was cancelled, or is gone
        if is_repeat and (delay_s := run.patience_s()):
            return delay_s
        if not (self.is_raised or self.end_run) and (delay_s := run.replay_patience_s()):  # a wait may yet open
            return delay_s
        offered = operations[:1] if is_repeat else operations

        def delivered(_result: Fields) -> None:
            records = {one: record for one in offered if (record := steps.get(cancel_step_id(one)))}
            if not records and run.history.last == last:  # for example, the run has reached its limit of steps
                records = dict.fromkeys(offered[:1] if is_first else offered, unsaved_record(run))
            for operation, record in records.items():
                if not operation.is_closed:
                    operation.is_started = False  # the server has withdrawn it
                    run.follow_cancel_record(operation, record)

        fields = {"open": [describe(run, one) for one in offered], "spread": is_repeat or not is_first}
        self._offer_operations(run, fields, delivered)
        return None

    def _check_ordinary_work(self, run: Cancellable, scheduled: Collection[Operation]) -> bool:
        """Before ordinary work starts, the server decides whether the run may continue. Returns True to hold it."""
        driver = run.driver
        if not (driver and scheduled and self.has_only_ordinary_work(run.pending)):
            return False
        if driver.is_handling_request(self.owed):
            return False
        offered = [describe(run, next(iter(scheduled)))]
        if all(map(driver.is_unaware_of_request, scheduled)):
            if not self.is_binding:
                offered.append({"name": CANCEL_STEP, "cleanup": True})  # stands for the cleanup that may follow
            elif self.handling_branch():  # its handler may be waiting for this work
                return False
            elif self.owe_late(scheduled):
                return True
        return self._report_decline(run, offered)

    def _report_decline(self, run: Cancellable, offered: list[Fields]) -> bool:
        def decided(result: Fields) -> None:
            self.is_binding = any(step["name"] == CANCEL_STEP for step in result.get("steps", ()))
            self.is_declined = not self.is_binding

        self.is_declined = True
        if all(name != CANCEL_STEP for name, _ in run.history.steps):  # the server would deliver the request again
            return False
        self._offer_operations(run, {"open": offered}, decided)
        return True

    def _ask_children(self, run: Cancellable, children: list[StepId]) -> None:
        def asked(result: Fields) -> None:
            if not result.get("steps"):  # a rejected command must not block the cleanup
                self.spared_children.difference_update(children)

        waits = [{"name": name, "key": key, "ordinal": ASK_CHILD_ORDINAL, "children": [key]} for name, key in children]
        self._offer_operations(run, {"open": waits, "spread": True}, asked)

    def _offer_operations(self, run: Cancellable, fields: Fields, then: Callable[[Fields], None]) -> None:
        """Sends `deliver_cancel`. Nothing is started or delivered until its steps have been recorded."""

        def receive(result: Fields) -> None:
            self.is_delivering = False
            for step in result.get("steps", ()):
                run.record(read_step(run.keys, step))
            then(result)

        common = {"after": run.history.seen, "cancellation": self.rule, "running": run.running_entries()}
        self.note_delivery()
        run.send_request("deliver_cancel", common | fields, receive)


def unsaved_record(run: Cancellable) -> Step:
    return Step({"name": CANCEL_STEP, "state": "failed", "seq": run.history.last + 0.5})


def describe(run: Cancellable, operation: Operation) -> Fields:
    step_ids = () if isinstance(operation, ChildResult) else operation.step_ids
    steps = filter(None, map(run.history.steps.get, step_ids))
    children = [step.id[1] for step in steps if step.kind == "child" and not step.seq]
    return {"name": operation.id[0], "key": operation.id[1], "ordinal": operation.ordinal, "children": children}
