"""Pydantic AI's own suite for durable execution engines. A recovery is a rerun that keeps some or all saved steps."""

import pytest
from flowfabric import App, AsyncTask, Run, RunFailed, TestApp
from flowfabric.pydantic_ai import FlowFabricDurability
from pydantic_ai import Agent
from pydantic_ai.durable_exec.conformance import DurableEngineSuite, EngineRun


class Engine:
    name = "FlowFabric"

    def __init__(self, app: App) -> None:
        self.app = app
        self.invocations = 0

    def durability(self) -> FlowFabricDurability[None]:
        return FlowFabricDurability(model_options={"retries": 1, "backoff": ["0s"]})

    async def run(self, agent: Agent[None, str], prompt: str) -> EngineRun:
        @self.app.task(name=agent.name)
        async def run_agent(task: AsyncTask) -> str:
            self.invocations += 1
            return (await agent.run(prompt)).output

        return await self.outcome(await run_agent.asubmit())

    async def recover(self, run: EngineRun, *, after: int | None = None) -> EngineRun:
        stored, invocations = await self.app.afind(run.id), self.invocations
        if after is None:
            self.app.connect().call("replay_execution", execution_id=run.id, keep=True)
        else:
            first_dropped = [step for step in await stored.asteps() if step.status == "completed"][after]
            await stored.aretry(first_dropped.name, from_key=first_dropped.key, rerun=True)
        recovered = await self.outcome(stored)
        assert self.invocations > invocations
        return recovered

    async def outcome(self, run: Run[str]) -> EngineRun:
        output: str | BaseException
        try:
            output = await run.aresult(120)
        except RunFailed as failure:
            output = failure
        steps = [(step.status, f"{step.name.partition('.')[2] or step.name}:{step.key}") for step in await run.asteps()]
        units = [name for status, name in steps if status == "completed"]
        assert units
        return EngineRun(run.id, output, units, failed=[name for status, name in steps if status == "failed"])


class TestFlowFabric(DurableEngineSuite):
    @pytest.fixture
    def anyio_backend(self) -> str:
        return "asyncio"

    @pytest.fixture
    def engine(self, flowfabric_app: TestApp) -> Engine:
        return Engine(App("never-opened.db"))
