"""A model's response and its stream events as JSON. Like the OpenAI client, this doesn't validate a provider's data."""

import dataclasses
from collections.abc import Iterator
from typing import Any

from agents import Model, ModelBehaviorError, ModelResponse, Usage
from openai import BaseModel
from openai.types import responses
from pydantic import TypeAdapter

from .agent_run import Saved, usage_error

USAGE = TypeAdapter(Usage)
RESPONSE_FIELDS = [field.name for field in dataclasses.fields(ModelResponse) if field.init]


def dump(value: Any) -> Saved:
    saved: Saved = value.model_dump(mode="json", by_alias=True, exclude_unset=True, warnings=False)
    return saved


def save_response(response: ModelResponse) -> Saved:
    result = {name: getattr(response, name) for name in RESPONSE_FIELDS}
    result |= {"output": list(map(dump, response.output)), "usage": USAGE.dump_python(response.usage, mode="json")}
    return {"result": result, "tokens": response.usage.total_tokens}


def load_response(saved: Saved) -> ModelResponse:
    fields = {name: value for name, value in saved["result"].items() if name in RESPONSE_FIELDS}
    fields.update(output=[], usage=USAGE.validate_python(fields["usage"]))
    response = ModelResponse(**fields)
    response.output = responses.Response.model_construct(output=saved["result"]["output"]).output
    return response


class StreamRecorder:
    """Every invocation gets the same events. Consecutive deltas share one entry, which keeps the result small."""

    def __init__(self) -> None:
        self._entries: list[Saved] = []
        self._end_turn: bool | None = None

    def add(self, event: Any) -> None:
        if event.type in ("response.completed", "response.incomplete"):
            self._end_turn = read_turn_decision(event)
        fields = dump(event)
        for name in "sequence_number", "obfuscation":
            fields.pop(name, None)
        deltas = [fields.pop("delta")] if "delta" in fields else []
        if deltas and self._entries and self._entries[-1]["fields"] == fields:
            self._entries[-1]["deltas"] += deltas
        else:
            self._entries.append({"class": type(event).__name__, "fields": fields, "deltas": deltas})

    def save(self) -> Saved:
        """Raises an error if the stream is incomplete, so that the step is retried."""
        events = [entry["fields"] for entry in self._entries]
        response = next((event["response"] for event in events if event["type"] == "response.completed"), None)
        if response is None:
            last = events[-1].get("response", events[-1]) if events else {}
            reason = last.get("error") or last.get("incomplete_details") or last.get("message") or "no reason given"
            raise ModelBehaviorError(f"The model's stream ended without a complete response: {reason}")
        items = [event["item"] for event in events if event["type"] == "response.output_item.done"]
        usage = {"requests": 1, **(response.get("usage") or {})}
        result = {"output": response.get("output") or items, "usage": usage, "response_id": response.get("id")}
        if self._end_turn is not None:
            result["end_turn"] = self._end_turn
        return {"result": result, "tokens": usage.get("total_tokens"), "events": self._entries}


def read_turn_decision(event: Any) -> bool | None:
    """Returns `end_turn`. The library has no getter, so this compares the event with copies that have each value."""
    if not hasattr(Model, "with_turn_decision"):  # an older release
        return None
    copies = {value: vars(Model.with_turn_decision(event, end_turn=value)) for value in (None, True, False)}
    if copies[None].keys() != vars(event).keys():
        return None
    matches = [value for value, attributes in copies.items() if attributes == vars(event)]
    if not matches:
        raise usage_error("A model's checkpoint_reason cannot be saved. Run this agent inside one task.step.")
    return matches[0]


def load_events(saved: Saved) -> Iterator[Any]:
    end_turn = saved["result"].get("end_turn")
    if "events" not in saved:  # a deploy has turned streaming on
        response = {**saved["result"], "id": saved["result"]["response_id"]}
        fields = {"type": "response.completed", "response": response}
        saved = {"events": [{"class": "ResponseCompletedEvent", "fields": fields, "deltas": []}]}
    number = 0
    for entry in saved["events"]:
        event_class: Any = getattr(responses, entry["class"], BaseModel)
        for delta in [{"delta": delta} for delta in entry["deltas"]] or [{}]:
            event = event_class.model_construct(**entry["fields"], **delta, sequence_number=number)
            if end_turn is not None and event.type == "response.completed":
                event = Model.with_turn_decision(event, end_turn=end_turn)
            yield event
            number += 1
