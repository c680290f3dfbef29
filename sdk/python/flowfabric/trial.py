"""One try of a step: what it gives is kept, or why it has failed."""

import inspect
import json
import time
from typing import Any

from .errors import BadValue, FlowFabricError
from .failure import category_of, reason_of
from .session import Session
from .steps import Steps
from .values import dump_step


def check_retries(retries: int) -> int:
    if isinstance(retries, bool) or not isinstance(retries, int) or retries < 0:
        raise BadValue("retries", f"{retries!r} is not a valid number of retries", "use an integer of 0 or more")
    return retries


class Trial:
    def __init__(
        self, session: Session, steps: Steps, name: str, key: str, function: object, retries: int | None
    ) -> None:
        if not callable(function):
            raise BadValue(
                f"step {name}",
                f"expected a function, got {function!r}",
                f'pass the function without calling it, as in step("{name}", print, "hello")',
            )
        session.begin_something()
        before = steps.get(name, key)
        self._session = session
        self._steps = steps
        self._name = name
        self._key = key
        self._retries = retries
        self._tries = before["tries"] if before else 0
        self._began = time.monotonic()
        self._has_happened = False

    def result_of(self, value: Any, returns: Any) -> str:
        if inspect.iscoroutine(value):
            value.close()
            raise BadValue(
                f"step {self._name}",
                "the step function is async, but the task is not",
                "define the task with `async def` and annotate its first parameter as AsyncTask",
            )
        self._has_happened = True  # whatever becomes of its result
        return dump_step(value, f"step {self._name}", returns)

    def save(self, result: str) -> dict[str, Any]:
        try:
            return self._steps.save(self._name, self._key, result, self._took_ms())
        except FlowFabricError as problem:
            if problem.code != "payload_too_large":
                raise
            return self.fail(problem)  # permanently, so that the effect is not repeated

    def fail(self, problem: Exception) -> dict[str, Any]:
        """When it is to be tried again, the task is given back meanwhile: no other step may be at work."""
        about: dict[str, Any] = {"name": self._name, "key": self._key, "behind": self._steps.saved}
        about |= {"took_ms": self._took_ms(), "tries": self._tries + 1, "final": self._has_happened}
        if self._retries is not None:
            about["retry_policy_json"] = json.dumps({"max_retries": self._retries})
        else:
            about["retry_policy_json"] = self._session.lacking_retries()
        answer = self._session.call("fail_step", **about, reason=reason_of(problem), category=category_of(problem))
        if answer.outcome == "Delayed":
            self._session.leave()
        if answer.outcome == "RetryScheduled":  # a short pause: it follows the server's clock, too
            self._session.call("delay", delay_until=answer.body["step"]["next_try_at"])
            self._session.leave()
        return self._steps.with_result(self._steps.keep(answer.body["step"]))

    def _took_ms(self) -> int:
        return round((time.monotonic() - self._began) * 1000)
