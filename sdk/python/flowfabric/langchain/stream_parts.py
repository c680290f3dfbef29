"""Makes `astream` yield the same parts in every invocation, so that a task can forward them with `task.emit`.

A skipped step produces no parts. Those from inside a step are therefore dropped, and each model response is yielded as
one chunk after its step has been saved.
"""

from typing import Any, NamedTuple

from langchain_core.messages import AIMessageChunk

from .graph_run import GraphRun, Metadata

MODES = "values", "updates", "messages"

Part = dict[str, Any]  # in LangGraph's v2 format


class SavedMessage(NamedTuple):
    message: AIMessageChunk
    metadata: Metadata


def repeatable_part(run: GraphRun, part: Part) -> Part | None:
    mode, data = part["type"], part["data"]
    if isinstance(data, SavedMessage):
        return part | {"type": "messages", "data": tuple(data)}
    if mode == "messages" and ("ls_model_type" in data[1] or data[0].id in run.model_message_ids):
        return None
    if mode == "updates" and ("__interrupt__" in data or data.get("__metadata__", {}).get("cached")):
        return None
    return None if part.get("interrupts") or run.step_nodes.keys() & part["ns"] else part


def to_v1(part: Part, *, has_namespace: bool, has_mode: bool) -> Any:
    prefix = [part["ns"]] * has_namespace + [part["type"]] * has_mode
    return (*prefix, part["data"]) if prefix else part["data"]


def from_v1(item: tuple[Any, ...]) -> Part:
    *namespace, mode, data = item
    interrupts = mode == "values" and isinstance(data, dict) and data.get("__interrupt__")
    return {"type": mode, "ns": namespace[0] if namespace else (), "data": data, "interrupts": interrupts}
