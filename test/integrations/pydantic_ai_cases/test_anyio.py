"""AnyIO's task groups behave like asyncio's. Pydantic AI depends on AnyIO, so this environment has it."""

import asyncio
from pathlib import Path

import anyio
from flowfabric import App, AsyncTask, CancelAsked, TestApp


def test_every_branch_cleans_up_after_a_cancellation_request() -> None:
    undone: list[str] = []
    with TestApp(App("unused.db")) as test:

        @test.task
        async def trip(task: AsyncTask) -> None:
            async def book(name: str, steps: int) -> None:
                try:
                    await task.signal(name)
                except CancelAsked:
                    for index in range(steps):
                        await task.options(key=index, cleanup=True).step(f"find {name}", asyncio.sleep, 0)
                    await task.options(cleanup=True).step(f"undo {name}", undone.append, name)
                    raise

            async with anyio.create_task_group() as group:
                group.start_soon(book, "car", 0)
                group.start_soon(book, "hotel", 3)

        run = trip.submit()
        test.advance()
        run.cancel(ask=True)
        test.advance()
        assert (run.status, sorted(undone)) == ("cancelled", ["car", "hotel"])


def test_a_retry_reopens_the_waits_of_a_failed_group() -> None:
    with TestApp(App("unused.db")) as test:

        @test.task(retries=1)
        async def order(task: AsyncTask) -> None:
            try:
                async with anyio.create_task_group() as group:
                    group.start_soon(task.sleep, "pause", "1m")
                    await task.step("load", int)
                    if task.attempt == 0:
                        raise ConnectionError
            finally:
                await task.options(key=task.attempt, undoes=[]).step("report", int)

        run = order.submit()
        test.advance("1h")
        assert run.status == "completed"


def test_a_cancelled_scope_waits_for_the_worker_of_its_lifespan(tmp_path: Path) -> None:
    app = App(str(tmp_path / "app.db"))

    @app.task
    async def send(task: AsyncTask) -> None: ...

    async def serve() -> None:
        with anyio.CancelScope() as scope:
            async with app.lifespan():
                scope.cancel()
        assert not scope.cancelled_caught

    asyncio.run(serve())
