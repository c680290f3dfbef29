"""Saves the usage that a tool adds to its agent run, for example by calling another agent with `usage=ctx.usage`."""

import copy
import dataclasses
from typing import Any

from pydantic import TypeAdapter
from pydantic_ai import RunUsage

USAGE = TypeAdapter(RunUsage)


class ToolUsage:
    """Gives one attempt of a tool a copy of the run's usage, so that concurrent tools don't count each other's."""

    def __init__(self, params: Any) -> None:
        self._before: RunUsage = copy.copy(params.ctx.usage)
        ctx = copy.copy(params.ctx)
        ctx.usage = copy.copy(self._before)
        self.params = dataclasses.replace(params, ctx=ctx)

    def saved_fields(self) -> dict[str, Any]:
        after = self.params.ctx.usage
        return {} if after == self._before else {"usage": USAGE.dump_python(after - self._before, mode="json")}


def add_saved_usage(params: Any, saved: dict[str, Any]) -> None:
    if "usage" in saved:
        params.ctx.usage.incr(USAGE.validate_python(saved["usage"]))
