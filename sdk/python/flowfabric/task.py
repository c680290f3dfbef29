"""What a handler has in its hands: steps that run once, and waits that cost nothing."""

import datetime
from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING, Any, ParamSpec, TypeVar, cast, overload

from .charges import Charges
from .children import Children
from .duration import Duration, milliseconds
from .errors import StepFailed
from .log import Log
from .run import epoch_ms
from .session import Session
from .signature import return_type
from .steps import Steps
from .together import Together
from .trial import Trial, check_retries
from .values import load, load_step
from .waits import ChildrenWait, StepWait

if TYPE_CHECKING:
    from .handler import Call

P = ParamSpec("P")
R = TypeVar("R")
K = TypeVar("K")

YES = (True, "yes", "y", "ok", "true", "approve", "approved")


class Task:
    def __init__(self, session: Session, budget: Mapping[str, int]) -> None:
        self.id = session.run_id
        self.attempt: int = session.claimed["attempt_index"]  # 0, and one more after each retry or crash
        self._session = session
        self._steps = Steps(session)
        self._together = Together(session, self._steps)
        self._charges = Charges(session, self._steps, budget)
        self._log = Log(session)
        self._key = ""
        self._retries: int | None = None

    def options(self, *, key: str | int | None = None, retries: int | None = None) -> "Task":
        """For the next call: key tells steps of the same name apart, retries are its own instead of the task's."""
        changed = Task.__new__(Task)  # copy.copy takes longer than all the rest
        vars(changed).update(vars(self))
        changed._key = self._key if key is None else str(key)
        changed._retries = self._retries if retries is None else check_retries(retries)
        return changed

    def step(self, name: str, function: Callable[P, R], /, *args: P.args, **kwargs: P.kwargs) -> R:
        """Runs the function once and keeps what it returns; later passes get that.

        It is tried again as often as the task may be; then, and in every later pass, StepFailed is raised.
        """
        step = self._steps.get(name, self._key)
        self._steps.call(name, self._key)
        returns = return_type(function)  # one that cannot be read is refused before any effect
        problem: Exception | None = None
        if is_to_try(step):
            trial = Trial(self._session, self._steps, name, self._key, function, self._retries)
            with self._session.step_at_work(name):
                try:
                    result = trial.result_of(function(*args, **kwargs), returns)
                except Exception as caught:
                    problem = caught
                else:
                    step = trial.save(result)
            if problem:
                with self._session.alone(name):
                    step = trial.fail(problem)
        return cast(R, value_of(name, step, returns, problem))

    def sleep(self, name: str, length: Duration | datetime.datetime) -> None:
        """For a length of time, or until a date. No worker is busy with it meanwhile."""
        self._wait(name, **sleep_terms(name, length))

    @overload
    def signal(self, name: str, /, *, timeout: Duration | None = None) -> Any: ...
    @overload
    def signal(self, name: str, kind: type[R], /, *, timeout: Duration | None = None) -> R: ...
    @overload
    def signal(self, name: str, kind: object, /, *, timeout: Duration | None = None) -> Any: ...  # a union, a Literal
    def signal(self, name: str, kind: Any = Any, /, *, timeout: Duration | None = None) -> Any:
        """Waits for run.signal(name, value) and returns the value. TimeoutError: none has come in time."""
        return signal_of(name, self._wait(name, **signal_terms(name, timeout)), kind)

    def approval(self, name: str, question: str, *, timeout: Duration | None = None) -> bool:
        """Asks a person: run.approve(name) or run.reject(name) answers. TimeoutError: nobody has in time."""
        return answer_of(name, self._wait(name, **signal_terms(name, timeout), question=question))

    def all(self, name: str, calls: "Mapping[K, Call[R]]") -> dict[K, R]:
        """Runs other tasks as children, on any worker, and returns their results under the same keys.

        StepFailed: one of them has failed. All have ended then.
        """
        children = Children(self._session, self._steps, name, self._key, calls)
        children.start()
        if self._together.is_needed():
            self._together.wait(name, ChildrenWait(self._session, self._steps, children))
            return children.results()
        with self._session.alone(name):
            if children.missing():
                self._session.begin_something()
            if self._session.call("await_children").outcome == "Delayed":
                self._session.leave()
        return children.results()

    def progress(self, percent: float | None = None, message: str | None = None) -> None:
        """Shown by `ff get`."""
        self._session.call("progress", percent=int(percent) if isinstance(percent, float) else percent, message=message)

    def log(self, *values: object) -> None:
        """Writes a line, as print does, for `ff tail`. Later passes do not repeat it."""
        self._log.write(" ".join(map(str, values)))

    def charge(self, unit: str, amount: int) -> int:
        """Adds to what the run has used, once, and returns the sum. BudgetExceeded: it is above the task's budget."""
        return self._charges.used(unit, self._charges.add(unit, amount, self._key, self._together.is_in_branch()))

    def _wait(self, name: str, **terms: Any) -> dict[str, Any]:
        step = self._steps.get(name, self._key, "signal" if "signal" in terms else "sleep")
        self._steps.call(name, self._key)
        if step is None or step["state"] == "waiting":
            wait = StepWait(self._session, self._steps, name, self._key, terms)
            if self._together.is_needed():
                self._together.wait(name, wait)
            else:
                with self._session.alone(name):
                    if wait.leave():
                        self._session.leave()
            step = wait.step
        return step


# ---- shared with AsyncTask ----


def is_to_try(step: dict[str, Any] | None) -> bool:
    return step is None or step["state"] == "trying"


def value_of(name: str, step: dict[str, Any] | None, kind: Any, problem: Exception | None) -> Any:
    assert step
    if step["state"] == "failed":
        raise StepFailed(name, step.get("reason", ""), step.get("category", "")) from problem
    return load_step(step.get("result"), kind, f"step {name}")


def sleep_terms(name: str, length: Duration | datetime.datetime) -> dict[str, Any]:
    if isinstance(length, datetime.datetime):
        return {"until": max(1, epoch_ms(length))}
    return {"wait_ms": max(1, milliseconds(length, name))}


def signal_terms(name: str, timeout: Duration | None) -> dict[str, Any]:
    return {"signal": name, "wait_ms": None if timeout is None else max(1, milliseconds(timeout, "timeout"))}


def signal_of(name: str, step: dict[str, Any], kind: Any) -> Any:
    if step["state"] == "timed_out":
        raise TimeoutError(f"{name}: nothing has come in time")
    return load(step.get("result"), kind, f"signal {name}")


def answer_of(name: str, step: dict[str, Any]) -> bool:
    answer = signal_of(name, step, Any)
    return (answer.strip().lower() if isinstance(answer, str) else answer) in YES
