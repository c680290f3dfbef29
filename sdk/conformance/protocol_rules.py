"""The rules of worker_rules.py for silent servers, commits that a database failover loses, and large fan-outs."""

import re
import threading

from proxy import unchanged
from rule_case import Case, Entry, branches, rule, step
from saga_play import expect

# ---- silent servers ----


async def answer_one_of_three_heartbeats(case: Case, answered: int) -> None:
    """That heartbeat gets an unknown worker ID, so a worker that accepts the response registers again."""
    proxy = case.stage.proxy
    connections: list[threading.Thread] = []
    has_three = threading.Event()

    def hold_heartbeat(request: bytes) -> bytes:
        if b"/heartbeat " not in request or worker.encode() not in request:
            return request
        connections.append(threading.current_thread())
        position = len(connections) - 1
        if position == 2:
            has_three.set()
        has_three.wait()
        return request.replace(worker.encode(), b"x" * len(worker)) if position == answered else b""

    await case.start_worker()
    await case.until("the worker registers", lambda: proxy.workers)
    [worker], registrations = proxy.workers, proxy.requests["register"]
    proxy.edit_request = hold_heartbeat
    await case.submit(step("long"))  # which brings the next heartbeat forward
    await case.until("the worker registers again", lambda: proxy.requests["register"] > registrations)
    expect(len(set(connections[:3])), 3)


@rule
async def unanswered_heartbeat_is_sent_again_on_new_connections(case: Case) -> None:
    await answer_one_of_three_heartbeats(case, answered=2)


@rule
async def slow_heartbeat_counts_after_it_was_sent_again(case: Case) -> None:
    await answer_one_of_three_heartbeats(case, answered=0)


# ---- failovers ----


@rule
async def run_replays_if_a_received_signal_is_lost(case: Case) -> None:
    """The proxy renames the wait, so the store has as many finished steps as the worker, but different ones."""
    await case.submit({"call": "start"}, {"signal": "paid"}, step("ship"))
    await case.post("signals/lost", 1)
    proxy = case.stage.proxy
    proxy.edit_request = lambda request: request.replace(b'"paid"', b'"lost"')
    proxy.edit_response = lambda response: response.replace(b'"name":"lost"', b'"name":"paid"')
    await case.answer("start")
    ship = await case.call("ship")
    proxy.edit_request = proxy.edit_response = unchanged
    ship.answer()
    await case.answer("start", 2)
    await case.reaches("awaiting_signal")
    expect((await case.steps()).get("ship") == "completed", False)


async def expect_truncation(case: Case, entry: Entry) -> None:
    item = re.compile(rb'"x{1000}"')
    case.stage.proxy.edit_request = lambda request: item.sub(lambda found: b" " * len(found[0]), request)
    await case.submit(entry)
    await case.answer("write")
    await case.reaches("completed")
    expect('"truncated":true' in await case.stream(), True)


@rule
async def stream_is_truncated_if_the_last_item_of_a_step_is_lost(case: Case) -> None:
    await expect_truncation(case, step("write", emits=1))


@rule
async def stream_is_truncated_if_the_last_item_of_a_task_is_lost(case: Case) -> None:
    await expect_truncation(case, {"call": "write", "emits": 1})


# ---- fan-outs ----


@rule
async def throttled_steps_are_not_listed_in_requests_for_events(case: Case) -> None:
    listed: list[bytes] = []

    def note_lists(request: bytes) -> bytes:
        listed.extend(re.findall(rb'"retrying":\[\{"name":"page', request))
        return request

    case.stage.proxy.edit_request = note_lists
    await case.submit(branches([step("hold")], *([step(f"page {number}", limits=["single"])] for number in range(4))))
    answered = {"hold"}
    for _ in range(4):
        await case.until("the next step starts", lambda: set(case.called) - answered)
        [name] = set(case.called) - answered
        answered.add(name)
        await case.answer(name)
    await case.answer("hold")
    await case.reaches("completed")
    expect(listed, [])


@rule
async def parent_of_a_large_group_stays_without_a_slot_until_shutdown(case: Case) -> None:
    worker = await case.start_worker(slots=1)
    await case.submit({"call": "parent"}, {"children": 200, "script": [{"call": "child"}]})
    await case.answer("parent")
    await case.until("the first child starts", lambda: case.adopt_callers("child"))
    await case.expect_only("parent", "child")
    await case.answer("child")
    await case.until("the second child starts", lambda: case.adopt_callers("child") == 2)
    worker.terminate()
    await case.reaches("awaiting_children")
    expect(case.called, ["parent", "child", "child"])
