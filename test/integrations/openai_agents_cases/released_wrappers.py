"""The code that users have copied from the guide of release 0.4.0. Do not change it."""

import copy
import itertools
from contextvars import ContextVar

from agents import Agent, FunctionTool, ItemHelpers, Model, ModelResponse, Runner, RunResult, UserError
from agents.agent_tool_state import get_agent_tool_state_scope, peek_agent_tool_run_result
from agents.tool import (
    invoke_function_tool,
    resolve_function_tool_failure_error_function,
    set_function_tool_failure_error_function,
)
from flowfabric import AsyncTask, FlowFabricError, NonRetryable
from pydantic import TypeAdapter
from pydantic_core import to_jsonable_python

RESPONSE = TypeAdapter(ModelResponse)
in_run_agent = ContextVar("in_run_agent", default=False)


class DurableModel(Model):
    def __init__(self, task: AsyncTask, name: str, model: Model) -> None:
        self.task, self.name, self.model = task, name, model
        self.turns = itertools.count(1)

    async def get_response(self, *args, **kwargs) -> ModelResponse:
        if not in_run_agent.get():
            raise NonRetryable("use run_agent instead of Runner.run, which returns early if a tool needs approval")

        async def request() -> dict:
            response = await self.model.get_response(*args, **kwargs)
            schema = kwargs.get("output_schema")
            items = [item for item in response.output if item.type != "reasoning"]
            text = len(items) == 1 and ItemHelpers.extract_text(items[0])
            if text and schema and not schema.is_plain_text():
                schema.validate_json(text)  # malformed output fails the step, so a retry asks the model again
            return RESPONSE.dump_python(response, mode="json", by_alias=True, exclude_unset=True)

        saved = await self.task.options(key=next(self.turns)).step(self.name, request)
        return RESPONSE.validate_python(saved)

    def stream_response(self, *args, **kwargs):
        raise NotImplementedError("use run_agent instead of Runner.run_streamed")


def durable_tool(task: AsyncTask, tool: FunctionTool) -> FunctionTool:
    def report_error(context, error: Exception):
        describe = resolve_function_tool_failure_error_function(tool)
        if describe is None or isinstance(error, FlowFabricError):
            raise error
        return describe(context, error)

    async def execute(context, arguments: str):
        output = await invoke_function_tool(function_tool=inner, context=context, arguments=arguments)
        nested = peek_agent_tool_run_result(context.tool_call, scope_id=get_agent_tool_state_scope(context))
        if nested and nested.interruptions:
            raise NonRetryable("an agent that needs approval can't be a durable_tool; give it a DurableModel instead")
        if tool.output_json_schema or to_jsonable_python(output, bytes_mode="hex", fallback=str) == output:
            return output
        shown = ItemHelpers.tool_call_output_item(context.tool_call, output)["output"]
        return shown if isinstance(shown, str) else output  # saving an object would change the text that the model sees

    async def invoke(context, arguments: str):
        return await task.options(key=context.tool_call_id).step(tool.name, execute, context, arguments)

    inner, wrapped = copy.copy(tool), copy.copy(tool)
    set_function_tool_failure_error_function(inner, report_error)
    wrapped.on_invoke_tool = invoke
    wrapped.timeout_seconds = None  # it applies inside the step, so its outcome is saved
    return wrapped


async def run_agent(task: AsyncTask, agent: Agent, prompt, **options) -> RunResult:
    token = in_run_agent.set(True)
    try:
        result = await Runner.run(agent, prompt, **options)
        while result.interruptions:
            state = result.to_state()
            for call in result.interruptions:
                question = f"Call {call.name} with {call.arguments}?"
                question = question if len(question) <= 1000 else f"{question[:1000]}… (truncated)"
                is_approved = await task.approval(f"{call.name} {call.call_id}", question)
                (state.approve if is_approved else state.reject)(call)
            result = await Runner.run(agent, state, **options)
        return result
    except UserError as error:  # the Agents SDK wraps what a tool raises, including a cancellation request
        raise (error.__cause__ or error) from None
    finally:
        in_run_agent.reset(token)
