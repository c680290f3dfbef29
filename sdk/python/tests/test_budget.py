"""What a run writes and charges: once, however often its function is called."""

import asyncio

import pytest
from flowfabric import App, AsyncTask, BudgetExceeded, FlowFabricError, RunFailed, Task, TestApp

app = App("never-opened.db")


@app.task(budget={"tokens": 1000})
def agent(task: Task, turns: int) -> int:
    used = 0
    for turn in range(turns):
        task.log("turn", turn)
        used = task.charge("tokens", 300)
        task.options(key=turn).sleep("think", "1h")
    return used


def lines_of(test: TestApp, run_id: str) -> str:
    about = {"execution_id": run_id, "attempt_index": 0, "from": "start", "to": "end", "count_limit": 99}
    frames = test.client.call("read_stream", **about).body["frames"]
    return "".join(frame["payload"] for frame in frames)


def test_each_pass_charges_and_writes_once(flowfabric_app: TestApp) -> None:
    run = agent.submit(3)
    flowfabric_app.advance("1d")
    assert run.result() == 900
    assert lines_of(flowfabric_app, run.id) == "turn 0\nturn 1\nturn 2\n"


@app.task(budget={"tokens": 1000})
def counts(task: Task, unit: str) -> int:
    task.charge(unit, 1)
    task.sleep("think", "1h")
    return task.charge(unit, 1)


@pytest.mark.parametrize(("unit", "warnings"), [("token", 1), ("Tokens", 1), ("tokens", 0), ("cents", 0)])
def test_a_misspelled_unit_is_told_once(
    flowfabric_app: TestApp, caplog: pytest.LogCaptureFixture, unit: str, warnings: int
) -> None:
    run = counts.submit(unit)
    flowfabric_app.advance("1d")
    assert run.result() == 2
    assert caplog.text.count(f"charged {unit!r}, which is not in its budget. Did you mean 'tokens'?") == warnings


def test_a_budget_ends_the_run(flowfabric_app: TestApp) -> None:
    run = agent.submit(9)
    flowfabric_app.advance("1d")
    with pytest.raises(RunFailed, match="used 1200 tokens, and its limit is 1000") as caught:
        run.result()
    assert caught.value.category == "BudgetExceeded"


@app.task(budget={"cents": 5})
def careful(task: Task) -> str:
    task.options(key="first").charge("cents", 5)
    task.options(key="first").charge("cents", 5)  # that was it
    try:
        task.charge("cents", 1)
    except BudgetExceeded as over:
        return f"{over.used} of {over.limit}"
    return "all"


def test_a_budget_can_be_answered(flowfabric_app: TestApp) -> None:
    assert careful.run() == "6 of 5"


@app.task()
async def branches(task: AsyncTask) -> int:
    async def late() -> None:
        await task.signal("go")
        await task.charge("tokens", 100)

    async def early() -> None:
        if go:
            await asyncio.sleep(0.3)  # the second pass has them the other way round
        await task.charge("tokens", 7)

    await asyncio.gather(late(), early())
    return await task.charge("tokens", 0)


go: list[bool] = []


def test_branches_charge_in_any_order(flowfabric_app: TestApp) -> None:
    run = branches.submit()
    flowfabric_app.advance("1h")
    go.append(True)
    run.signal("go")
    assert run.result() == 107


def test_amounts_are_whole_numbers() -> None:
    with pytest.raises(FlowFabricError, match="use an integer of 0 or more"):
        app.task(budget={"usd": 0.5})  # type: ignore[dict-item]


other = App("another.db")


@other.task()
def double(task: Task, n: int) -> int:
    return 2 * n


@app.task()
def asks(task: Task) -> dict[str, int]:
    return task.all("double", {"a": double.call(1)})


def test_the_fixture_stands_for_every_app(flowfabric_app: TestApp) -> None:
    assert double.run(4) == 8
    assert asks.run() == {"a": 2}
    asks.options(key="k").submit()
    assert flowfabric_app.find("k").result() == {"a": 2}
