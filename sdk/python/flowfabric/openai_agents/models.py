"""Makes each call of a model a step."""

import contextlib
from collections.abc import AsyncIterator, Awaitable, Callable
from typing import Any, cast

from agents import Model, ModelProvider, ModelResponse, ModelSettings, UserError
from openai import APIError, APIStatusError

from .. import BadValue, annotate_failure
from .._agents.names import model_step_name
from .._agents.saved_errors import encode_error
from .._agents.steps import MAX_RETRY_AFTER_S, is_in_step
from .._agents.stream import emit_text
from .agent_run import AgentRun, Saved, usage_error
from .saved_responses import StreamRecorder, load_events, load_response, save_response

RETRYABLE_CLIENT_ERRORS = (408, 409, 429)


class DurableModel:
    """A proxy instead of a subclass, because the library adapts its requests to the model's class and attributes."""

    def __init__(self, run: AgentRun, model: Model) -> None:
        self._run = run
        self._model = model

    def __getattribute__(self, name: str) -> Any:
        if name in ("_run", "_model", "get_response", "stream_response"):
            return super().__getattribute__(name)
        return getattr(self._model, name)

    async def get_response(self, *args: Any, **kwargs: Any) -> ModelResponse:
        if is_in_step():  # an agent that is used as a tool inherits the run's configuration
            return await self._model.get_response(*args, **kwargs)

        async def request() -> Saved:
            return save_response(await self._model.get_response(*args, **kwargs))

        return load_response(await run_model_step(self._run, request, [*args, *kwargs.values()]))

    async def stream_response(self, *args: Any, **kwargs: Any) -> AsyncIterator[Any]:
        if is_in_step():
            async for event in self._model.stream_response(*args, **kwargs):
                yield event
            return

        async def request() -> Saved:
            recorder = StreamRecorder()
            async for event in self._model.stream_response(*args, **kwargs):
                recorder.add(event)
                if event.type == "response.output_text.delta":
                    emit_text(event.delta)
            return recorder.save()

        for event in load_events(await run_model_step(self._run, request, [*args, *kwargs.values()])):
            yield event


class DurableProvider(ModelProvider):
    def __init__(self, run: AgentRun, provider: ModelProvider) -> None:
        self._run = run
        self._provider = provider

    def get_model(self, model_name: str | None) -> Model:
        return cast(Model, DurableModel(self._run, self._provider.get_model(model_name)))


def durable_model(run: AgentRun, model: Model | str | None) -> Model | str | None:
    """A name is left to `DurableProvider`, because default settings depend on it."""
    return cast(Model, DurableModel(run, model)) if isinstance(model, Model) else model


def annotate_provider_error(error: APIError) -> None:
    if isinstance(error, APIStatusError):
        annotate_failure(error, retryable=error.status_code >= 500 or error.status_code in RETRYABLE_CLIENT_ERRORS)
        with contextlib.suppress(KeyError, ValueError):
            if (delay_s := float(error.response.headers["retry-after"])) > 0:
                annotate_failure(error, retry_after=min(delay_s, MAX_RETRY_AFTER_S))
    if encoded := encode_error(error):
        with contextlib.suppress(BadValue):  # too large, so the task gets StepFailed
            annotate_failure(error, details={"openai_error": encoded})


async def run_model_step(run: AgentRun, request: Callable[[], Awaitable[Saved]], arguments: list[object]) -> Saved:
    if any(isinstance(one, ModelSettings) and one.timeout for one in arguments):
        advice = 'Use DurableRunner(model_options={"timeout": …}).'
        raise usage_error(f"ModelSettings.timeout is not supported, because its outcome isn't saved. {advice}")

    async def execute() -> Saved:
        try:
            return await request()
        except APIError as error:
            annotate_provider_error(error)
            raise
        except UserError as error:
            annotate_failure(error, retryable=False)
            raise

    run.start_turn()
    return await run.step(model_step_name(run.agent), run.position(), execute, options=run.settings.model_options)
