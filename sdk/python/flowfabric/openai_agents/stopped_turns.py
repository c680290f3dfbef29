"""Adds the tool calls of a cancelled run to its session. The library would write them only after their whole round."""

import asyncio
import contextlib
import inspect
import logging
import weakref
from collections import Counter
from collections.abc import AsyncGenerator
from typing import Any

from agents import ItemHelpers
from openai.types.responses import ResponseFunctionToolCall

from .agent_run import AgentRun, Call, identify_call

CALL_TYPES = "function_call", "function_call_output"

log = logging.getLogger("flowfabric")

# The stopped turn and the next one can add the same calls. If two processes do, the library ignores the repetition.
write_locks: weakref.WeakKeyDictionary[asyncio.AbstractEventLoop, asyncio.Lock] = weakref.WeakKeyDictionary()


@contextlib.asynccontextmanager
async def saving_calls_if_cancelled(run: AgentRun) -> AsyncGenerator[None]:
    if run.session is None:
        yield
        return
    run.invocation.open_histories += 1
    try:
        yield
    finally:
        try:
            # If the lease was lost for another reason, the next invocation writes the round.
            if run.round and run.invocation.is_lost and await asyncio.to_thread(is_cancelled, run):
                await save_round(run, run.session)
        except Exception as error:
            log.warning("run %s failed to add its last tool calls to the session: %r", run.task.id, error)
        finally:
            run.invocation.open_histories -= 1


def is_cancelled(run: AgentRun) -> bool:
    response = run.task._calls.session.services.client.call("describe_execution", execution_id=run.task.id)
    return bool(response.body["execution"]["public_state"] == "cancelled")


async def save_round(run: AgentRun, session: Any) -> None:
    calls = list(run.round.values())
    options = {"wrapper": calls[0][0]} if "wrapper" in inspect.signature(session.add_items).parameters else {}
    started = [(context.tool_call, output) for context, output in calls if context.tool_call]
    await add_missing_calls(session, started, run.earlier_calls, **options)


async def add_missing_calls(
    session: Any, calls: list[tuple[ResponseFunctionToolCall, Any]], earlier_calls: Counter[Call], **options: Any
) -> None:
    """Each call is paired with its output."""
    if not calls:
        return
    # With its item ID, the provider would also require the reasoning item before the call.
    items: list[Any] = [call.model_dump(exclude_unset=True, exclude={"id"}) for call, _ in calls]
    items += [ItemHelpers.tool_call_output_item(call, output) for call, output in calls]
    async with write_locks.setdefault(asyncio.get_running_loop(), asyncio.Lock()):
        # The library writes a part of the round before an approval.
        stored = set(identify_items(await session.get_items(**options), earlier_calls))
        identities = identify_items(items, Counter())
        if missing := [item for item, identity in zip(items, identities, strict=True) if identity not in stored]:
            await session.add_items(missing, **options)


async def replace_stopped_calls(run: AgentRun, items: list[Any], **options: Any) -> bool:
    """Writes a round that a retry has finished. Returns False if the session has none of the round's calls."""
    if run.session is None or not run.invocation.claim.get("retried"):
        return False
    if not any(item.get("type") in CALL_TYPES for item in items):
        return False
    async with write_locks.setdefault(asyncio.get_running_loop(), asyncio.Lock()):
        stored_items = await run.session.get_items(**options)
        stored = identify_items(stored_items, run.earlier_calls)
        identities = identify_items([*stored_items, *items], Counter())[len(stored_items) :]
        calls = {identity: item for identity, item in zip(identities, items, strict=True) if identity}
        if set(stored).isdisjoint(calls):
            return False
        while stored and stored[-1] in calls:
            await run.session.pop_item(**options)
            stored.pop()
        if not set(stored).isdisjoint(calls):  # a later turn follows, and a session can remove only its last item
            missing = [item for identity, item in calls.items() if identity not in stored]
            items = [{name: value for name, value in item.items() if name != "id"} for item in missing]
        if items:
            await run.session.add_items(items, **options)
    return True


def identify_items(items: list[Any], earlier_calls: Counter[Call]) -> list[tuple[str, Call] | None]:
    """Returns the type and the call of each call and output. It returns None for other items and for earlier calls."""
    seen: Counter[Call] = Counter()
    latest: dict[str | None, Call | None] = {}  # by ID
    identities: list[tuple[str, Call] | None] = []
    for item in items:
        if item.get("type") == "function_call":
            seen[own := identify_call(item)] += 1
            latest[item.get("call_id")] = own if seen[own] > earlier_calls[own] else None
        call = latest.get(item.get("call_id")) if item.get("type") in CALL_TYPES else None
        identities.append((item["type"], call) if call else None)
    return identities
