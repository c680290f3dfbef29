"""Takes one saga through its episodes as an operator would, and adds the outcomes to the saga's ledger."""

import copy
from collections import Counter
from pathlib import Path
from typing import Any

from ledger import Ledger, Violation
from recovery_generator import AFTER_EDIT, FAULT, OUTAGES, SIGNAL, Episode, Program
from recovery_rounds import TIME_LIMIT_MS, Rounds
from saga_play import BULK_RETRY
from saga_programs import FINAL_STATUSES, Stuck, submission
from stage import RequestFailed, Stage

Run = dict[str, Any]

TIME_LIMITS = {
    "timeout": {"attempt_timeout_ms": TIME_LIMIT_MS},
    "deadline": {"execution_deadline_ms": TIME_LIMIT_MS},
}


class WrongResponse(Exception):
    """Has the arguments of a Violation."""


def is_handler(run: Run) -> bool:
    return bool(run["task"].endswith(".after_failure"))


class Operator:
    def __init__(self, stage: Stage, ledger: Ledger, rounds: Rounds, program: Program) -> None:
        self.program = program
        self.entries = ledger.entries[program.name]
        self.counts: Counter[str] = Counter()
        self.problem: Violation | None = None  # why the program could not be finished
        self._stage = stage
        self._ledger = ledger
        self._rounds = rounds
        self._id = ""
        self._family: list[Run] = []  # the run and, once it has finished, its descendants and their handlers
        self._old_handlers: set[str] = set()
        self._accepted: set[str] = set()  # the cancellations, dismissals and pauses since the last retry

    async def perform(self) -> None:
        try:
            for episode in self.program.episodes:
                await self._rounds.wait_for_start(episode.round)
                try:
                    await self._perform_episode(episode)
                finally:  # a step that stays held could block the other programs
                    for name in (episode.point, episode.undo_point, FAULT["id"]):
                        self._file(name).unlink(missing_ok=True)
                if not self._may_retry():
                    break
        except Stuck:
            runs = (f"{run['task']} is {run['status']} {run.get('why', '')}" for run in self._family)
            self.problem = Violation("stuck", ", ".join(runs))
        except RequestFailed as error:
            self.problem = Violation("stuck", str(error))
        except WrongResponse as error:
            self.problem = Violation(*error.args)

    def _may_retry(self) -> bool:
        return self._status != "completed" if self.program.has_undoes else self._status == "failed"

    async def _perform_episode(self, episode: Episode) -> None:
        options = await self._prepare_retry(episode) if self._id else {}
        for point in filter(None, (episode.point, episode.undo_point)):
            self._file(point).touch()
        self._note("episode", str(options))
        await (self._retry(options) if self._id else self._submit())
        if episode.point != SIGNAL["id"]:
            await self._send_signal()
        if episode.point and await self._reach(episode.point, episode.undo_point):
            for action in episode.actions:
                await self._act(action, episode, self._id)
        await self._release(episode.point)
        if "pause" in self._accepted:
            await self._observe_pause()
        if episode.undo_point and await self._reach(episode.undo_point):
            [*_, handler] = (entry["run"] for entry in self.entries if entry["id"] == episode.undo_point)
            await self._act(episode.undo_action, episode, handler)
        await self._release(episode.undo_point)
        await self._record_outcome()
        if episode.repairs_handler:
            await self._repair_handler()

    async def _submit(self) -> None:
        program = self.program
        fields = submission(program.task, program.name, program.body)
        if program.time_limit:
            fields["policy"] = {"timeout_policy": TIME_LIMITS[program.time_limit]}
        self._id = (await self._stage.request("runs", fields))["id"]

    async def _act(self, action: str, episode: Episode, run_id: str) -> None:
        if action == "outage":
            action = OUTAGES[episode.round]
            self._note("await", action)
            await self._rounds.wait_for_outage(episode.round)
        elif action == "fault":
            self._file(FAULT["id"]).touch()
        elif action == "pause":
            if not await self._try(run_id, "pause", {}):
                return  # the run has finished
            self._accepted.add(action)
        elif await self._try(run_id, "cancel", {"reason": "not needed", "ask": action == "ask"}):
            if run_id == self._id:
                self._accepted.add(action)
            await self._rounds.wait_for_tick()  # gives a faulty compensation the time to overtake the held step
        self._note(action, "")
        self.counts[action] += 1

    async def _release(self, point: str) -> None:
        if point == SIGNAL["id"]:
            await self._send_signal()
        elif point:
            self._file(point).unlink()

    async def _send_signal(self) -> None:
        if SIGNAL in self.program.body[0]["body"]:
            await self._try(self._id, f"signals/{SIGNAL['id']}", 1)

    async def _observe_pause(self) -> None:
        while (status := (await self._stage.request(f"runs/{self._id}"))["status"]) not in ("paused", *FINAL_STATUSES):
            await self._rounds.wait_for_tick()
        if status == "paused":
            self._note("paused", self._id)
            await self._rounds.wait_for_tick()
            self._note("unpause", "")
        await self._stage.request(f"runs/{self._id}/unpause", {})

    # ---- withdrawn work ----

    async def _apply_control(self, control: str) -> None:
        if not control:
            return
        body = {}
        if control == "edit":
            await self._repair_handler()
            [top] = copy.deepcopy(self.program.body)
            next(node for node in top["body"] if node.get("version") == AFTER_EDIT).pop("version")
            body = {"input": {"program": self.program.name, "body": [top]}}
        await self._stage.request(f"runs/{self._id}/{control}", body)
        self._accepted.add(control)
        self._note(control, "")
        self.counts[control] += 1

    def _is_withdrawn(self) -> bool:
        """See "Reasons for a dismissal" in doc/reference/retries-and-warnings.md."""
        if "dismiss" in self._accepted:
            return True
        if "ask" in self._accepted and self._status != "cancelled":
            # The task may have declined the request or begun its cleanup, which the ledger doesn't show.
            return "dismissed" in self._family[0]
        return bool(self._accepted & {"ask", "cancel"})

    async def _offer_withdrawn_runs(self) -> None:
        """Gives a bulk retry each run whose work is no longer wanted."""
        runs = self._family[:1] if self._is_withdrawn() else []
        if (runs or self._status == "cancelled") and not any(entry["event"] == "ask" for entry in self.entries):
            runs += self._family[1:]  # a child that was asked to cancel could resume its cleanup
        for run in runs:
            if not is_handler(run) and run["status"] != "completed":
                self.counts["withdrawn runs"] += 1
                if await self._try(run["id"], "retry", BULK_RETRY):
                    raise WrongResponse("withdrawn work revived", f"a bulk retry restarted {run}")

    async def _accepts_bulk_retry(self) -> bool:
        preview = await self._try(self._id, "retry", BULK_RETRY | {"dry_run": True}) or {"outcome": "skip"}
        if preview["outcome"] == "retry":
            return True
        has_obstacle = any(is_handler(run) and run["status"] != "completed" for run in self._family)
        if preview["outcome"] == "skip" and not has_obstacle:
            raise WrongResponse("wanted work skipped", str(preview))
        if await self._try(self._id, "retry", BULK_RETRY):
            raise WrongResponse("wrong preview", f"a bulk retry succeeded after {preview}")
        self.counts[f"bulk retries stopped by {preview.get('reason')}"] += 1
        return False

    # ---- retries ----

    async def _prepare_retry(self, episode: Episode) -> dict[str, object]:
        await self._apply_control(episode.control)
        await self._is_finished()
        await self._offer_withdrawn_runs()
        if self.program.omits_undoes:
            return await self._prepare_fresh_retry()
        if episode.tries_bulk and not self._is_withdrawn() and await self._accepts_bulk_retry():
            self._note("bulk", "")
            self.counts["bulk retries"] += 1
            return BULK_RETRY
        if self.program.delegates:
            await self._repair_handler()
        options = await self._choose_options(episode)
        needs_force = self._is_withdrawn()
        if needs_force and await self._try(self._id, "retry", options | {"force": False}):
            raise WrongResponse("withdrawn work revived", f"a retry with {options} needed no force")
        return options | {"force": True} if needs_force else options

    async def _prepare_fresh_retry(self) -> dict[str, object]:
        """The server can't tell what the handler has undone, so it must reject every retry that keeps a step."""
        await self._repair_handler()
        steps = (await self._stage.request(f"runs/{self._id}/steps"))["steps"]
        if any(step["name"].startswith("effect") and step["status"] == "completed" for step in steps):
            self.counts["retries without undoes"] += 1
            for options in {}, BULK_RETRY:
                if await self._try(self._id, "retry", options):
                    raise WrongResponse("undone work kept", f"a retry with {options} needed no force")
        return {"fresh": True, "force": True}

    async def _choose_options(self, episode: Episode) -> dict[str, object]:
        """Returns options that the server accepts. If it rejects the episode's choice, this follows its advice."""
        choices: dict[str, dict[str, object]] = {"plain": {}, "from": {"from_step": episode.from_step}}
        kind, options = episode.retry, choices.get(episode.retry, {episode.retry: True})
        if self._unsuccessful_handler() and await self._try(self._id, "retry", {"dry_run": True}) is None:
            if kind == "fresh":
                options["force"] = True
            else:
                await self._repair_handler()
        # Replacing a child whose own handler has failed needs force.
        handlers = (run for run in self._family if is_handler(run) and run["parent"] != self._id)
        force = {"force": True} if any(run["status"] != "completed" for run in handlers) else {}
        preview = await self._try(self._id, "retry", options | force | {"dry_run": True})
        if preview is None:  # the run never reached from_step
            kind, options = "plain", {}
            preview = await self._stage.request(f"runs/{self._id}/retry", options | force | {"dry_run": True})
        if advice := {name: preview[name] for name in ("from_step", "from_key", "fresh") if name in preview}:
            kind, options = "suggested", advice
        if "from_step" in options and any(node["op"] == "children" for node in self.program.body[0]["undos"]):
            await self._repair_handler()  # or the retry would be a request to repeat children that weren't undone
        if "fresh" in options and self._unsuccessful_handler():
            self._note("abandon", "")
        self.counts[f"{kind} retries"] += 1
        return options | force

    async def _retry(self, options: dict[str, object]) -> None:
        stale = self._handler()
        await self._stage.request(f"runs/{self._id}/retry", options)
        self._accepted.clear()
        if stale:
            self._old_handlers.add(stale["id"])
            if stale["status"] != "completed":  # as a bulk retry would; it must not undo the retried run
                await self._try(stale["id"], "retry", {})

    async def _repair_handler(self) -> None:
        while handler := self._unsuccessful_handler():  # the server's limit on retries ends a hopeless loop
            await self._stage.request(f"runs/{handler['id']}/retry", {"force": handler["status"] == "cancelled"})
            self.counts["handler retries"] += 1
            await self._record_outcome()

    # ---- observing ----

    @property
    def _status(self) -> str:
        return str(self._family[0]["status"])

    def _handler(self) -> Run | None:
        handlers = (run for run in self._family if is_handler(run) and run["parent"] == self._id)
        return next((run for run in handlers if run["id"] not in self._old_handlers), None)

    def _unsuccessful_handler(self) -> Run | None:
        if self.program.delegates:
            return next((run for run in self._family if is_handler(run) and run["status"] != "completed"), None)
        handler = self._handler()
        return handler if handler and handler["status"] != "completed" else None

    async def _reach(self, point: str, later_point: str = "") -> bool:
        """Returns False if the run and its handlers finish, or stop at `later_point`, without reaching the point."""
        while True:
            await self._rounds.wait_for_tick()
            if point in self._open_calls():
                return True
            if later_point in self._open_calls() or await self._is_finished():
                return False
            if point == SIGNAL["id"] and self._status == "awaiting_signal":
                return True

    async def _record_outcome(self) -> None:
        await self._rounds.wait_for_tick()
        while self._open_calls() or not await self._is_finished():
            await self._rounds.wait_for_tick()
        if handler := self._unsuccessful_handler():
            self._note("outcome", f"undo {handler['status']}")
        elif self._status == "failed" and not self.program.has_undoes:
            self._note("outcome", "undo failed")
        else:
            self._note("outcome", "completed" if self._status == "completed" else "compensated")

    async def _is_finished(self) -> bool:
        self._family = [await self._stage.request(f"runs/{self._id}")]
        for run in self._family:  # the list grows
            if run["status"] not in FINAL_STATUSES:
                return False
            if self.program.has_undoes and not is_handler(run):
                self._family += (await self._stage.request(f"runs?parent={run['id']}"))["runs"]
        return True

    def _open_calls(self) -> list[str]:
        calls: dict[str, str] = {}
        for entry in self.entries:
            if entry["event"] == "crash":
                calls.clear()
            elif entry["event"] == "start":
                calls[entry["call"]] = entry["id"]
            elif "call" in entry:
                calls.pop(entry["call"], None)
        return list(calls.values())

    def _note(self, event: str, name: str) -> None:
        self._ledger.read()
        self.entries.append({"event": event, "id": name})

    def _file(self, name: str) -> Path:
        return Path(f"{self._ledger.path}.{self.program.name}.{name}")

    async def _try(self, run_id: str, action: str, body: object) -> Any:
        """Returns None if the server rejects the request."""
        try:
            return await self._stage.request(f"runs/{run_id}/{action}", body)
        except RequestFailed:
            return None
