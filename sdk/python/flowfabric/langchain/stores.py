"""Detects that a run has resumed with another InMemoryStore than the one that its saved steps wrote to."""

import uuid
import weakref
from collections.abc import Iterable

from langgraph.store.base import BaseStore, Op, PutOp, Result

from .callbacks import step_output
from .graph_run import GraphRun

store_ids: weakref.WeakKeyDictionary[BaseStore, str] = weakref.WeakKeyDictionary()


class CheckedStore(BaseStore):
    def __init__(self, run: GraphRun, target: BaseStore) -> None:
        self._run = run
        self._target = target
        self._id = store_ids.setdefault(target, uuid.uuid4().hex)
        run.invocation.present_stores.add(self._id)

    def batch(self, ops: Iterable[Op]) -> list[Result]:
        return self._target.batch(self._check(list(ops)))

    async def abatch(self, ops: Iterable[Op]) -> list[Result]:
        return await self._target.abatch(self._check(list(ops)))

    def _check(self, ops: list[Op]) -> list[Op]:
        if self._run.invocation.written_stores - self._run.invocation.present_stores:
            raise self._run.fail(
                "The run has resumed with an InMemoryStore that lacks its earlier writes. "
                "Use a persistent store, such as AsyncPostgresStore."
            )
        if (output := step_output.get()) and any(isinstance(op, PutOp) for op in ops):
            output.written_store = self._id
        return ops
