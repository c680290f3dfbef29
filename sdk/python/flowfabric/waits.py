"""What branches of an async task wait for: begun at the server, which then may have the task back."""

from typing import Any, Protocol

from .children import Children
from .session import Session
from .steps import Steps


class Wait(Protocol):
    def is_over(self) -> bool:
        """Asks the server; the first time this begins the wait."""
        ...


class StepWait:
    """For a time, a signal or an answer."""

    def __init__(self, session: Session, steps: Steps, name: str, key: str, terms: dict[str, Any]) -> None:
        self._session = session
        self._steps = steps
        self._terms = {"name": name, "key": key, **terms}
        self.step: dict[str, Any] = {}
        self.news = 0  # the server's count of what may end a wait, when this one was looked at

    def is_over(self) -> bool:
        return self._ask(stay=True) != "Accepted"

    def leave(self, **others: int) -> bool:
        """Gives the task back until this wait is over, there are more `news`, or so many `children` have ended."""
        return self._ask(**others) == "Delayed"

    def due(self) -> float:
        return self.step.get("due_at") or float("inf")

    def _ask(self, **how: Any) -> str:
        how |= {"behind": self._steps.saved, "cleanup": self._session.begin_something()}
        answer = self._session.call("await_step", **self._terms, **how)
        if answer.outcome == "Cancelled":  # asked for in this moment
            self._session.begin_something()
        self.step = self._steps.with_result(self._steps.keep(answer.body["step"]))
        self.news = answer.body["news"]
        return answer.outcome


class ChildrenWait:
    def __init__(self, session: Session, steps: Steps, children: Children[Any, Any]) -> None:
        self._session = session
        self._steps = steps
        self._children = children

    def is_over(self) -> bool:
        self._steps.load()
        if self.missing():
            self._session.begin_something()
        return not self.missing()

    def missing(self) -> int:
        return self._children.missing()


def leave(session: Session, steps: Steps, waits: list[Wait]) -> bool:
    """Gives the task back until one of them may be over. False: something has come meanwhile."""
    timed = [wait for wait in waits if isinstance(wait, StepWait)]
    missing = min((wait.missing() for wait in waits if isinstance(wait, ChildrenWait)), default=0)
    if timed:
        return min(timed, key=StepWait.due).leave(news=min(wait.news for wait in timed), children=missing)
    open_now = max(0, steps.open_children() - missing)
    return session.call("await_children", open=open_now).outcome == "Delayed"
