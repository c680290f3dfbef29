"""Makes each call of a chat model a step.

The step contains no middleware, because LangChain doesn't pass a middleware's state update through the ones around it.
"""

import inspect
from typing import Any

from langchain_core.messages import BaseMessage
from langchain_core.runnables import Runnable

from .._agents.names import model_step_name
from .._agents.steps import StepOptions
from .graph_run import can_start_steps, current_node, current_run
from .state_changes import call_checking_state
from .steps import GraphStep


class StepModel:
    """A proxy instead of a subclass, because middleware adapts its requests to the model's class and attributes."""

    def __init__(self, model: Any, options: StepOptions, position: str | None = None) -> None:
        self._step = model, options, position

    def __getattribute__(self, name: str) -> Any:
        if name in ("_step", "ainvoke"):
            return super().__getattribute__(name)
        model, options, position = self._step
        value = getattr(model, name)
        if not inspect.ismethod(value) or inspect.iscoroutinefunction(value):
            return value

        def call(*args: Any, **kwargs: Any) -> Any:
            result = value(*args, **kwargs)  # such as `bind_tools`
            return StepModel(result, options, position) if isinstance(result, Runnable) else result

        return call

    def __setattr__(self, name: str, value: Any) -> None:
        if name == "_step":
            super().__setattr__(name, value)
        else:
            setattr(self._step[0], name, value)

    def __or__(self, other: Any) -> Any:
        model, options, position = self._step
        return StepModel(model | other, options, position)

    async def ainvoke(self, input: Any, *args: Any, **kwargs: Any) -> Any:
        model, options, position = self._step
        if not can_start_steps():
            return await model.ainvoke(input, *args, **kwargs)
        run, node = current_run(), current_node()
        name = model_step_name(run.agent_name(node))

        async def call_model() -> dict[str, Any]:
            state = {"messages": input}
            output = await call_checking_state(run, name, state, lambda: model.ainvoke(input, *args, **kwargs))
            return {"messages": [output]} if isinstance(output, BaseMessage) else {"structured_response": output}

        step = GraphStep(run, name, position or run.node_position(node), options, emits_text=True)
        saved = await step.perform(call_model)
        return saved["messages"][0] if "messages" in saved else saved["structured_response"]
