"""Describes an unfinished round of tool calls in a checkpoint from which another turn can start.

A cancelled run executes no more code, so this checkpoint is written while the tools run. It is a side branch of the
thread, which the graph's next checkpoint supersedes.
"""

from typing import Any
from uuid import UUID, uuid4

from langchain_core.messages import AIMessage, HumanMessage, ToolMessage
from langgraph.checkpoint.base import Checkpoint, CheckpointTuple, copy_checkpoint, empty_checkpoint

from .._agents.steps import UNKNOWN_OUTCOME


def messages_of(saved: CheckpointTuple) -> list[Any]:
    messages = saved.checkpoint["channel_values"].get("messages")
    return messages if isinstance(messages, list) else []


def open_calls(messages: list[Any]) -> list[Any]:
    answered: set[str] = set()
    for message in reversed(messages):
        if isinstance(message, AIMessage):
            return [call for call in message.tool_calls if call["id"] not in answered]
        if not isinstance(message, ToolMessage):
            break
        answered.add(message.tool_call_id)
    return []


def awaits_model(saved: CheckpointTuple) -> bool:
    """Providers reject a history in which a tool call has no result."""
    messages = messages_of(saved)
    return bool(messages) and isinstance(messages[-1], HumanMessage | ToolMessage) and not open_calls(messages)


def close_round(latest: CheckpointTuple, start: CheckpointTuple, version: Any, number: int) -> Checkpoint:
    """Returns `start`, which precedes the round's model call, with a result for each call of `latest`."""
    results = {
        message.tool_call_id: message
        for _, channel, value in latest.pending_writes or ()
        if channel == "messages"
        for message in (value if isinstance(value, list) else [value])
        if isinstance(message, ToolMessage)
    }
    messages = messages_of(latest).copy()
    for call in open_calls(messages):
        unknown = ToolMessage(UNKNOWN_OUTCOME, tool_call_id=call["id"], name=call["name"], status="error")
        result = results.get(call["id"], unknown)
        result.id = result.id or str(uuid4())
        messages.append(result)
    closed = copy_checkpoint(start.checkpoint)
    closed["id"] = str(UUID(int=UUID(latest.checkpoint["id"]).int + number))  # sorts before the graph's next checkpoint
    closed["ts"] = latest.checkpoint["ts"]
    closed["channel_values"]["messages"] = messages
    closed["channel_versions"]["messages"] = version
    return closed


def has_only_question(saved: CheckpointTuple, start: CheckpointTuple | None) -> bool:
    """Whether the turn that began at `start` has added a question, but no tool result or placeholder."""
    earlier = {getattr(message, "id", None) for message in messages_of(start)} if start else set()
    added = [message for message in messages_of(saved) if getattr(message, "id", None) not in earlier]
    return bool(added) and awaits_model(saved) and not any(isinstance(message, ToolMessage) for message in added)


def restore_after(latest: CheckpointTuple, start: CheckpointTuple | None) -> Checkpoint:
    """Returns a copy of `start` that supersedes `latest`."""
    restored = copy_checkpoint(start.checkpoint) if start else empty_checkpoint()
    restored["id"] = str(UUID(int=UUID(latest.checkpoint["id"]).int + 1))
    restored["v"], restored["ts"] = latest.checkpoint["v"], latest.checkpoint["ts"]
    return restored
