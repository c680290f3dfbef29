"""Lists of children that differ between the invocations of their parent."""

from collections.abc import Iterator
from typing import Any

import pytest
from flowfabric import App, AsyncTask, FailedRun, Handler, NonRetryable, RunFailed, Task
from flowfabric.testing import TestApp


@pytest.fixture
def app() -> App:
    return App("unused.db")


@pytest.fixture
def clock(app: App) -> Iterator[TestApp]:
    with TestApp(app) as test:
        yield test


@pytest.fixture
def sent() -> list[str]:
    return []


@pytest.fixture
def send(app: App, sent: list[str]) -> Handler[[str], str]:
    @app.task
    def send(task: Task, name: str) -> str:
        sent.append(name)
        if name == "!" and sent.count(name) == 1:
            raise NonRetryable("rejected")
        return name.upper()

    return send


def define_parent(app: App, send: Handler[[str], str], lists: list[str], **options: Any) -> Handler[[], list[str]]:
    """Each invocation takes the next list, and the last one repeats."""

    @app.task(retries=3)
    def parent(task: Task) -> list[str]:
        names = lists.pop(0) if len(lists) > 1 else lists[0]
        results: list[str] = task.all("send", map(send.call, names), **options)
        return results

    return parent


@pytest.mark.parametrize("concurrency", [None, 1])
@pytest.mark.parametrize("later", ["cba", "dabc", "c", ""])
def test_each_input_gets_its_own_result(
    app: App, clock: TestApp, send: Handler[[str], str], sent: list[str], later: str, concurrency: int | None
) -> None:
    result = define_parent(app, send, ["abc", later], concurrency=concurrency).run()
    assert result == list(later.upper())
    assert sorted(sent) == sorted({*("a" if concurrency else "abc"), *later})


def test_an_async_parent_with_a_key(app: App, clock: TestApp, send: Handler[[str], str], sent: list[str]) -> None:
    lists = iter(["aab", "baa"])

    @app.task
    async def parent(task: AsyncTask) -> list[str]:
        return await task.options(key="page").all("send", map(send.call, next(lists)))

    assert (parent.run(), sorted(sent)) == (list("BAA"), list("aab"))


@pytest.mark.parametrize("first", ["a!", "!"])
def test_an_omitted_failure_is_raised_and_a_retry_resumes_the_child(
    app: App, clock: TestApp, send: Handler[[str], str], sent: list[str], first: str
) -> None:
    run = define_parent(app, send, [first, ""]).submit()
    with pytest.raises(RunFailed, match="rejected"):
        run.result()
    run.retry()
    assert (run.result(), sorted(sent)) == ([], sorted(first + "!"))


@pytest.mark.parametrize(("first", "corrected"), [("a!", "ac"), ("!", "c")])
def test_a_retry_starts_a_corrected_input(
    app: App, clock: TestApp, send: Handler[[str], str], sent: list[str], first: str, corrected: str
) -> None:
    lists = [first]
    run = define_parent(app, send, lists).submit()
    with pytest.raises(RunFailed, match="rejected"):
        run.result()
    lists[0] = corrected
    run.retry()
    assert (run.result(), sorted(sent)) == (list(corrected.upper()), sorted({*first, *corrected}))


@pytest.mark.parametrize("lists", [["ab", "ac"], ["a", "b"]])
def test_a_replaced_input_fails_the_run(
    app: App, clock: TestApp, send: Handler[[str], str], sent: list[str], lists: list[str]
) -> None:
    run = define_parent(app, send, list(lists)).submit()
    with pytest.raises(RunFailed, match="compute the inputs in a step"):
        run.result()
    assert (run.describe().attempt, sorted(sent)) == (0, list(lists[0]))


def test_inputs_may_change_after_an_undo_or_an_edit(app: App, clock: TestApp) -> None:
    receipts = iter([0, 5])

    @app.task
    def ship(task: Task, receipt: int) -> int:
        if not receipt:
            raise NonRetryable("rejected")
        return receipt

    @app.task
    def parcels(task: Task, receipt: int) -> list[int]:
        return task.all("ship", [ship.call(1), ship.call(receipt)])

    @app.task
    def order(task: Task) -> list[int]:
        return parcels(task, task.step("charge", lambda: next(receipts)))

    @order.after_failure
    def refund(task: Task, _failure: FailedRun) -> None:
        task.options(undoes=["charge"]).step("refund", lambda: None)

    @app.task
    def wrapper(task: Task, receipt: int) -> list[int]:
        return task.run("parcels", parcels.call(receipt))

    undone, edited, nested = order.submit(), parcels.submit(0), wrapper.submit(0)
    clock.advance("1s")
    edited.edit(call=parcels.call(5))
    nested.edit(call=wrapper.call(5))
    undone.retry()
    assert undone.result() == [1, 5]
    for run in (edited, nested):
        run.retry()
        assert run.result() == [1, 5]


def test_an_emptied_dict_does_not_hide_a_failure(app: App, clock: TestApp, send: Handler[[str], str]) -> None:
    lists = iter(["a!", ""])

    @app.task
    def parent(task: Task) -> None:
        task.all("send", {name: send.call(name) for name in next(lists)})

    with pytest.raises(RunFailed, match="rejected"):
        parent.run()


def test_dicts_may_share_a_name_and_trade_keys(
    app: App, clock: TestApp, send: Handler[[str], str], sent: list[str]
) -> None:
    @app.task
    def parent(task: Task) -> list[dict[str, str]]:
        pages = ["a", "bc"] if sent else ["ab", "c"]
        return [task.all("send", {name: send.call(name) for name in page}) for page in pages]

    assert (parent.run(), sorted(sent)) == ([{"a": "A"}, {"b": "B", "c": "C"}], list("abc"))


def test_a_new_field_does_not_replace_a_child(app: App, clock: TestApp) -> None:
    versions = iter([{}, {"priority": 0}])

    @app.task
    def ship(task: Task, row: dict[str, int]) -> dict[str, int]:
        return row

    @app.task
    def parent(task: Task) -> list[dict[str, int]]:
        fields = next(versions)
        return task.all("ship", [ship.call({"id": row, **fields}) for row in (1, 2)])

    assert parent.run() == [{"id": 1}, {"id": 2}]


def test_an_early_return_does_not_hide_a_failed_child(app: App, clock: TestApp, send: Handler[[str], str]) -> None:
    lists = iter(["a!", ""])

    @app.task
    def parent(task: Task) -> None:
        if names := next(lists):
            task.all("send", map(send.call, names))

    with pytest.raises(RunFailed, match="rejected"):
        parent.run()


def test_a_retry_accepts_new_rows_in_place_of_completed_rows(
    app: App, clock: TestApp, send: Handler[[str], str], sent: list[str]
) -> None:
    lists = ["a!"]
    run = define_parent(app, send, lists).submit()
    with pytest.raises(RunFailed, match="rejected"):
        run.result()
    lists[0] = "!b"
    run.retry()
    assert (run.result(), sorted(sent)) == (["!", "B"], list("!!ab"))
