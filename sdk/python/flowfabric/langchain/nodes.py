"""Makes steps of a graph's nodes, including the nodes that a middleware's hooks add to an agent."""

import asyncio
import copy
import functools
import inspect
from collections.abc import Callable
from typing import Any

from langchain.agents.middleware import AgentMiddleware
from langchain_core.language_models import BaseChatModel
from langchain_core.runnables import Runnable
from langgraph.runtime import get_runtime

from .._agents.context_changes import Snapshot
from .._agents.names import MAX_NAME_BYTES, shorten
from .._agents.steps import DEFAULT_MODEL_RETRIES, StepOptions, check_options
from .graph_run import can_start_steps, current_node, current_run
from .models import StepModel
from .state_changes import call_checking_state
from .steps import GraphStep

NODE_HOOKS = "before_agent", "before_model", "after_model", "after_agent"


def as_step(node: Any, /, **options: Any) -> Any:
    """Return an async node that runs `node` as a step. Outside a task, it only calls `node`.

    Args:
        node: A sync or async function, or a runnable. For a middleware, you get a copy whose `before_…` and `after_…`
            hooks are steps. For a chat model, you get a model whose `ainvoke` is a step with three retries.
        options: The fields of `StepOptions`, such as `retries`. They default to the task's options.
    """
    checked = check_options(options, "as_step", ValueError)
    if isinstance(node, AgentMiddleware):
        return wrap_hooks(node, checked)
    if isinstance(node, BaseChatModel):
        return StepModel(node, StepOptions(retries=DEFAULT_MODEL_RETRIES) | checked)
    if isinstance(node, Runnable):

        async def invoke(state: Any) -> Any:
            return await node.ainvoke(state)

        invoke.__name__ = node.get_name()
        return wrap_function(invoke, checked, emits_text=True)
    return wrap_function(node, checked, emits_text=True)


def wrap_function(function: Callable[..., Any], options: StepOptions, *, emits_text: bool) -> Callable[..., Any]:
    @functools.wraps(function)  # LangGraph reads the name and the signature
    async def run_node(*args: Any, **kwargs: Any) -> Any:
        async def call(*args: Any) -> Any:
            if inspect.iscoroutinefunction(function):
                return await function(*args, **kwargs)
            result = await asyncio.to_thread(function, *args, **kwargs)
            return await result if inspect.isawaitable(result) else result

        if not can_start_steps():
            return await call(*args)
        run, node = current_run(), current_node()
        name = shorten(f"{run.agent_name(node)}.node.{node['langgraph_node']}", MAX_NAME_BYTES)
        state = args[0] if args else None
        step = GraphStep(run, name, run.node_position(node), options, state, get_runtime().context, emits_text)

        async def call_with_copies() -> Any:
            copies = copy_data(args, step.context)
            own_state = copies[0] if copies and state is not step.context else None
            return await call_checking_state(run, name, own_state, lambda: call(*copies), is_copy=True)

        return await step.perform(call_with_copies)

    return run_node


def copy_data(args: tuple[Any, ...], context: object) -> tuple[Any, ...]:
    """A change to the state itself would reach the graph only in the invocation that executes the step."""
    shared = [context, *Snapshot(args).untracked]
    return copy.deepcopy(args, {id(one): one for one in shared})


def wrap_hooks(middleware: AgentMiddleware[Any, Any, Any], options: StepOptions) -> AgentMiddleware[Any, Any, Any]:
    """`create_agent` looks for hooks in the class, so the copy needs a subclass."""
    base, hooks = type(middleware), {}
    for hook in NODE_HOOKS:
        for name in hook, f"a{hook}":  # the async form wins
            if getattr(base, name) is not getattr(AgentMiddleware, name):
                hooks[f"a{hook}"] = staticmethod(wrap_function(getattr(middleware, name), options, emits_text=False))
    if not hooks:
        raise ValueError(f"{middleware.name} has no before or after hook. Wrap its model with as_step instead.")
    wrapped = copy.copy(middleware)
    wrapped.__class__ = type(base.__name__, (base,), hooks)
    return wrapped
