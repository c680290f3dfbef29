"""Runs an agent's tool calls one at a time, together with their middleware, if the context is mutable.

Earlier middleware repeats its changes to the context, so they must keep their order among the saved changes.
"""

import asyncio
from collections import defaultdict
from typing import Any
from uuid import UUID

from langchain_core.callbacks import BaseCallbackHandler

from .._agents.steps import is_in_step
from .graph_run import TOOLS_NODE, GraphRun


class ToolOrder(BaseCallbackHandler):
    run_inline = True  # so that calls start in the model's order
    raise_error = True

    def __init__(self, run: GraphRun) -> None:
        self._run = run
        self._locks: defaultdict[UUID, asyncio.Lock] = defaultdict(asyncio.Lock)  # by graph or subgraph
        self._held: dict[UUID, asyncio.Lock] = {}

    @property
    def ignore_chain(self) -> bool:
        return not self._run.has_mutable_context or is_in_step()

    async def on_chain_start(self, serialized: Any, inputs: Any, *, run_id: UUID, **details: Any) -> None:
        if details.get("name") == TOOLS_NODE:
            lock = self._locks[details["parent_run_id"]]
            await lock.acquire()
            self._held[run_id] = lock

    async def on_chain_end(self, outputs: Any, *, run_id: UUID, **details: Any) -> None:
        if lock := self._held.pop(run_id, None):
            lock.release()

    async def on_chain_error(self, error: BaseException, *, run_id: UUID, **details: Any) -> None:
        await self.on_chain_end(None, run_id=run_id)
