"""The wrappers that the guide of release 0.4.0 told users to copy. Don't change them."""

# ruff: noqa: B905

import functools

from flowfabric import NonRetryable, current_task
from langchain_core.runnables import Runnable, RunnableLambda
from langgraph.checkpoint.serde.jsonplus import JsonPlusSerializer
from langgraph.config import get_config
from langgraph.errors import GraphInterrupt, ParentCommand
from langgraph.runtime import get_runtime
from langgraph.types import Command
from pydantic import BaseModel


def changes_in(update) -> list[dict]:
    if isinstance(update, list | tuple):
        return [change for item in update for change in changes_in(item)]
    change = update.update if isinstance(update, Command) else update
    return [change] if isinstance(change, dict) else []


def as_step(function):
    is_runnable = isinstance(function, Runnable)
    serializer = JsonPlusSerializer()  # preserves messages, Command, Send and Pydantic models

    async def node(state, **injected):
        async def execute() -> tuple[str, bytes]:
            runnable = function if is_runnable else RunnableLambda(function)
            try:
                update = await runnable.ainvoke(state, **injected)
            except GraphInterrupt:
                raise NonRetryable("replace interrupt() with current_task().approval, outside as_step") from None
            except ParentCommand:
                raise NonRetryable("to use Command.PARENT, wrap the subgraph's nodes instead of the subgraph") from None
            if isinstance(update, BaseModel):  # an unset field must not overwrite the state
                update = {name: value for name, value in update if value is not None or name in update.model_fields_set}
            tuples = [[name for name in change if type(change[name]) is tuple] for change in changes_in(update)]
            return serializer.dumps_typed([update, tuples])

        if get_runtime().execution_info.node_attempt > 1:
            raise NonRetryable("the node failed; replace its retry_policy with the task's retries")
        metadata = get_config()["metadata"]
        key = f"{metadata['langgraph_step']} {metadata['langgraph_path'][1]}"  # the path tells each Send apart
        saved = await current_task().options(key=key).step(metadata["langgraph_node"], execute)
        update, tuples = serializer.loads_typed(saved)
        for change, names in zip(changes_in(update), tuples):  # as a list, ("ai", text) would be two messages
            change.update({name: tuple(change[name]) for name in names})
        return update

    return node if is_runnable else functools.wraps(function)(node)  # LangGraph reads the name and the signature


async def run_graph(graph, state, **options):
    options = {"output_keys": graph.output_channels, **options}
    async for mode, chunk in graph.astream(state, stream_mode=["updates", "values"], **options):
        if mode == "values":
            state = chunk
        elif "__interrupt__" in chunk:  # the graph would return without its remaining nodes
            raise NonRetryable("replace the graph's interrupt with current_task().approval")
    return state
