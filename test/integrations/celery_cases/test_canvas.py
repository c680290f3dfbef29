"""Chords with the result backend `flowfabric`: crashes between the writes of a member, and the cost of waiting."""

from collections.abc import Callable

import pytest
from celery import chord, exceptions
from deployment import Deployment, get
from flowfabric.celery import payloads

type Deploy = Callable[..., Deployment]


def test_a_chord_gets_the_result_of_a_member_whose_process_has_died(deploy: Deploy) -> None:
    shop = deploy()
    shop.start_worker()
    members = [shop.s("die_in_chord", "process"), shop.s("die_in_chord_late", "process")]
    assert get(chord(members)(shop.s("note", "callback"))) == ["process", "process"]
    assert len(shop.ledger.read("callback")) == 1


def test_a_chord_gets_the_result_of_a_member_whose_worker_has_died(deploy: Deploy) -> None:
    shop = deploy()
    result = chord([shop.s("die_in_chord", "worker")], shop.s("note", "callback")).apply_async()
    shop.spawn("-A", "shop", "worker", "-c", "1").wait(90)
    shop.start_worker()
    assert get(result) == ["worker"]
    assert len(shop.ledger.read("callback")) == 1


def test_a_crash_in_a_hook_does_not_repeat_the_callback(deploy: Deploy) -> None:
    shop = deploy()
    shop.start_worker()
    result = chord([shop.s("echo", 1), shop.s("succeed_and_die", 2)])(shop.s("note", "callback"))
    assert get(result) == [1, 2]
    shop.await_status(result.parent[1].id, "completed")
    [collector] = shop.store.runs(task="celery.collect_chord", queue=shop.queue)
    collector.result(90)
    assert shop.ledger.read("callback") == [[1, 2]]


def test_a_large_chord_keeps_its_order(deploy: Deploy) -> None:
    shop = deploy()
    shop.start_worker()
    assert get(chord([shop.s("echo", number) for number in range(60)])(shop.s("echo"))) == list(range(60))


def test_on_interval_is_called_once_in_each_interval(deploy: Deploy) -> None:
    """Celery reads all parents of a result in that callback."""
    calls: list[int] = []
    with pytest.raises(exceptions.TimeoutError):
        deploy().app.backend.wait_for("never sent", timeout=2, interval=0.8, on_interval=lambda: calls.append(1))
    assert 1 <= len(calls) <= 3


@pytest.mark.parametrize("text", ["[NaN]", "[-Infinity]", "[1e999]", '["\\ud800"]', '["\\uDC00"]', '["é", NaN]'])
def test_invalid_json_is_stored_in_base64(text: str) -> None:
    assert payloads.unwrap(wrapped := payloads.wrap(payloads.JSON, "utf-8", text))[0] == text.encode()
    assert payloads.ENCODED in wrapped
