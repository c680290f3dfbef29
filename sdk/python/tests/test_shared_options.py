"""The options of the task that `submit_many` is called on."""

import asyncio
import datetime

import pytest
from flowfabric import BadValue, TestApp


@pytest.mark.parametrize("is_async", [False, True])
def test_they_apply_unless_a_call_sets_its_own(flowfabric_app: TestApp, is_async: bool) -> None:
    mail = flowfabric_app.task(name="mail")(lambda task: None)
    shared = mail.options(delay="1h", queue="bulk", tags={"shop": "a", "kind": "news"})
    calls = [mail.call(), mail.options(delay=0, queue="mail", tags={"kind": "bill"}).call()]
    runs = asyncio.run(shared.asubmit_many(calls)) if is_async else shared.submit_many(calls)
    plain, own = (run.describe() for run in runs)
    assert (plain.status, plain.queue, plain.tags) == ("scheduled", "bulk", {"shop": "a", "kind": "news"})
    assert (own.queue, own.tags) == ("mail", {"shop": "a", "kind": "bill"})
    assert own.status != "scheduled"


def test_the_start_time_of_a_call_replaces_a_shared_delay(flowfabric_app: TestApp) -> None:
    mail = flowfabric_app.task(name="mail")(lambda task: None)
    past = datetime.datetime(2020, 1, 1, tzinfo=datetime.UTC)
    runs = mail.options(delay="1h").submit_many([mail.options(start_at=past).call(), mail.call()])
    flowfabric_app.advance("1m")
    assert [run.status for run in runs] == ["completed", "scheduled"]


def test_several_calls_cannot_share_a_key(flowfabric_app: TestApp) -> None:
    mail = flowfabric_app.task(name="mail")(lambda task: None)
    keyed = mail.options(key="news")
    with pytest.raises(BadValue, match="several calls would get the key 'news'"):
        keyed.submit_many([mail.call(), mail.call()])
    runs = keyed.submit_many([mail.call(), mail.options(key="bill").call()])
    assert [run.id for run in runs] == [mail.find("news").id, mail.find("bill").id]
