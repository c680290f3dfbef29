"""Makes each read and write of a session a step."""

import functools
import inspect
from typing import Any

from agents import Session, SQLiteSession

from .. import CancelRequested, current_step
from .agent_run import AgentRun, Saved, count_calls, usage_error
from .stopped_turns import replace_stopped_calls

METHODS = ("get_items", "add_items", "pop_item", "clear_session", "run_compaction")


class SessionSteps:
    def __init__(self, run: AgentRun, session: Session) -> None:
        self._run = run
        self._session = session
        self._has_executed = False

    async def call(self, method: str, /, *args: Any, **kwargs: Any) -> Any:
        async def execute() -> Saved:
            may_be_repeated = not self._has_executed or current_step().attempt > 0
            self._has_executed |= method != "get_items" or not self._run.turn
            if method == "add_items" and may_be_repeated and await self._ends_with(*args, **kwargs):
                return {"result": None}  # the worker died between the write and the saving of its step
            if method == "add_items" and may_be_repeated and await replace_stopped_calls(self._run, *args, **kwargs):
                return {"result": None}
            return {"result": await getattr(self._session, method)(*args, **kwargs)}

        name, position = f"{self._run.agent}.session.{method}", self._run.position()
        try:
            result = (await self._run.step(name, position, execute))["result"]
        except CancelRequested as request:
            if method == "get_items" and self._run.turn:  # after an approval, the library reads before it writes
                self._run.delayed_cancellation = request
                return await self._session.get_items(*args, **kwargs)
            if method == "add_items":
                await self._save_tool_results(*args, **kwargs)
            raise
        if method == "get_items" and not self._run.turn:
            self._run.earlier_calls |= count_calls(result)
        return result

    async def _save_tool_results(self, items: list[Any], **kwargs: Any) -> None:
        """This isn't a cleanup step, after which a retry would have to be fresh and would repeat the tools."""
        has_results = any(item.get("type") == "function_call_output" for item in items)
        if has_results and not await self._ends_with(items, **kwargs):
            await self._session.add_items(items, **kwargs)

    async def _ends_with(self, items: list[Any], **kwargs: Any) -> bool:
        return await self._session.get_items(len(items), **kwargs) == items


class DurableSession:
    """A proxy that hides the session's other methods, through which the library would write without a step."""

    def __init__(self, run: AgentRun, session: Session) -> None:
        reject_transient_session(session)
        self._session = session
        steps = SessionSteps(run, session)
        for name in METHODS:
            if method := getattr(session, name, None):  # the library reads the method's signature
                setattr(self, name, functools.update_wrapper(functools.partial(steps.call, name), method))

    def __getattribute__(self, name: str) -> Any:
        if name == "_session" or name in METHODS:
            return super().__getattribute__(name)
        value = getattr(self._session, name)
        if inspect.ismethod(value):
            raise AttributeError(name)
        return value


def reject_transient_session(session: Session) -> None:
    if isinstance(session, SQLiteSession) and str(session.db_path) == ":memory:":
        advice = 'Give it a file, as in SQLiteSession(session_id, "chats.db").'
        raise usage_error(f"An in-memory SQLiteSession is lost when the run is suspended. {advice}")
    try:
        getattr(session, "session_id", None)
    except ValueError:  # an OpenAIConversationsSession that creates its conversation on first use
        advice = "Create the conversation in a step, and pass its conversation_id."
        raise usage_error(f"The session has no ID, so each invocation would start a new one. {advice}") from None
