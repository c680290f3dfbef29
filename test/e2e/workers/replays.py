"""What the server does for a replay: recorded calls, the inputs of children, lenient runs and progress."""

from typing import Any

from e2e.recovery.compensation import DONE, ERROR, PAID, Shop, child, fail, get, raised, save, undo
from e2e.support.http_api import Server, run_cases, serving
from e2e.support.stores import empty_store
from e2e.workers.worker_protocol import problem

RECORD = "recorded calls"
RELEASE = {"type": "release"}


class CurrentShop(Shop):
    def apply(self, lease: str, *commands: dict[str, Any]) -> Any:
        return self.post("commands", protocol=2, commands=[{"lease": lease, **one} for one in commands])["results"]


def history(claim: Any) -> list[str]:
    return [step["name"] + step.get("key", "") for step in claim.get("history", {}).get("steps", [])]


def retry(server: Server, run: str, **options: Any) -> None:
    server.ok("POST", f"/v1/runs/{run}/retry", options)


def read_children(shop: Shop, name: str, position: int = 0) -> Any:
    return shop.do({"type": "read_children", "name": name, "position": position})


def only_a_run_that_protocol_1_began_is_lenient(server: Server) -> None:
    for first, definition, expected in (Shop, {}, True), (Shop, {"strict": 1}, False), (CurrentShop, {}, False):
        shop = first(server, definition="v1", **definition)
        server.operation("submit", execution_kind=shop.name, offer_by_kind=True, definition="v1")
        assert "lenient" not in shop.resume(save("charge"), RELEASE)
        shop.__class__ = CurrentShop
        for commands in [ERROR], [save("ship"), RELEASE], [{"type": "continue_as_new"}], [DONE]:
            assert shop.resume(*commands).get("lenient", False) == expected
            if commands == [ERROR]:
                retry(server, shop.run)


def a_record_is_not_a_step(server: Server) -> None:
    calls = [save(RECORD, key="0", started_after=0), save("charge", started_after=0)]
    calls += [save(RECORD, key="1", started_after=2), fail("ship", started_after=2)]
    calls += [save(RECORD, key="2", started_after=4), raised("ship")]
    for options, kept in [
        ({}, [f"{RECORD}0", "charge", f"{RECORD}1", f"{RECORD}2"]),
        ({"from_step": "charge"}, [f"{RECORD}0"]),
        ({"fresh": True}, []),
    ]:
        shop = CurrentShop(server)
        run = shop.begin(*calls)
        assert RECORD not in server.request("GET", f"/v1/runs/{run}/steps").text
        assert RECORD not in server.request("POST", f"/v1/runs/{run}/retry", {"dry_run": True, **options}).text
        retry(server, run, **options)
        assert history(shop.resume()) == kept


def records_leave_room_for_all_steps(server: Server) -> None:
    shop = CurrentShop(server)
    shop.begin()
    for first in range(0, 10_000, 1000):
        shop.do(*(save("load", key=str(key)) for key in range(first, first + (1000 if first < 9000 else 999))))
    shop.do(save(RECORD, key="0"), save("last"), save(RECORD, key="1"))
    shop.begin()
    for first in range(0, 10_000, 1000):
        shop.do(*(save("load", key=str(key)) for key in range(first, first + 1000)))
    assert problem(shop.apply(shop.lease, save("extra"))[0])


def children_are_listed_with_their_inputs(server: Server) -> None:
    shop, depot = CurrentShop(server), CurrentShop(server)
    starts = [child("send", depot, key=str(index), input=name) for index, name in enumerate(["ann", "bob", "cy"])]
    run = shop.begin(save("charge"), *starts, child("sender", depot, detached=True, queue="unserved"))
    listed = [{"key": one["key"], "task": depot.name, "input": one["input"]} for one in starts]
    assert read_children(shop, "send") == {"children": listed}
    assert read_children(shop, "send", 2) == {"children": listed[2:]}
    assert read_children(shop, "unknown") == {"children": []}
    for _ in range(4):
        name = depot.resume()["input"]
        depot.do({"ann": DONE, "bob": ERROR, "cy": {"type": "continue_as_new", "input": "next"}, "next": DONE}[name])
    shop.do(raised("send", key="1"))
    retry(server, run)
    assert "send1" not in history(shop.resume())
    unknown = {"key": "2", "task": depot.name, "input_unknown": True}
    assert read_children(shop, "send") == {"children": [listed[0], unknown, listed[1]]}


def many_children_are_listed_in_pages(server: Server) -> None:
    shop = CurrentShop(server)
    shop.begin()
    for keys in range(1000), [1000]:
        shop.do(*(child("send", shop, key=str(key), input=key, queue="unserved") for key in keys))
    children, page = [], {"more": True}
    while page.get("more"):
        page = read_children(shop, "send", len(children))
        children += page["children"]
    assert sorted(one["input"] for one in children) == list(range(1001))


def a_parent_counts_its_finished_children(server: Server) -> None:
    shop, depot = CurrentShop(server), CurrentShop(server)
    run = shop.begin(*(child("send", depot, key=key) for key in "abc"), {"type": "suspend", "children": 3})
    token = server.ok("POST", f"/v1/runs/{run}/token", {"progress": True})["token"]
    depot.resume(DONE)
    depot.resume(ERROR)
    for seen in get(server, run), server.ok("GET", f"/v1/runs/{run}?token={token}"):
        assert (seen["finished_child_count"], seen["child_count"]) == (2, 3)
    assert "2 of 3 finished" in get(server, run)["why"] and "2 of 3 finished" in server.ff("get", run).stdout


def a_replay_does_not_lower_the_progress(server: Server) -> None:
    def report(percent: int, started_after: int) -> Any:
        shop.do({"type": "progress", "percent": percent, "started_after": started_after})
        return get(server, shop.run)["progress"]["percent"]

    shop = CurrentShop(server, retries=1, backoff={"type": "fixed", "delay_ms": 0})
    shop.begin(save("load"))
    assert report(50, 1) == 50
    shop.do(ERROR)
    shop.resume()
    assert [report(10, 0), report(60, 0), report(20, 1)] == [50, 60, 20]


def a_retry_waits_again(server: Server) -> None:
    timeout = {"type": "finish", "error": {"type": "TimeoutError"}, "final": True}
    for ending, kept in ({**timeout, "name": "paid"}, ["charge"]), (timeout, ["charge", "paid"]):
        shop = CurrentShop(server)
        retry(server, shop.begin(save("charge"), {**PAID, "duration_ms": 0}, ending))
        assert history(shop.resume()) == kept


def a_redone_step_clears_later_rejections(server: Server) -> None:
    for answer, kept in ("no", []), ("yes", ["paid"]):
        shop = CurrentShop(server, after_failure=True)
        expired = {**PAID, "name": "late", "signal": "late", "duration_ms": 0}
        run = shop.begin(save("charge"), {**PAID, "question": "Ship?"}, expired)
        server.ok("POST", f"/v1/runs/{run}/approve", {"name": "paid", "reject": answer == "no"})
        shop.do(ERROR)
        shop.handle(undo("charge"), save("refund"), DONE)
        retry(server, run)
        assert history(shop.resume()) == kept


def a_failed_run_with_unread_signals_is_stuck(server: Server) -> None:
    def is_stuck() -> bool:
        groups = server.operation("count_stuck_runs").get("groups", [])
        return ("unread_signals", shop.name) in [(group["cause"], group.get("task")) for group in groups]

    for remedy in "retry", "dismiss", "cancel":
        shop = CurrentShop(server)
        start = {"key": "cart", "signal": {"name": "paid"}}
        run = shop.begin(PAID, ERROR, **start)
        assert not is_stuck()
        assert server.submit(shop.name, **start) == run
        assert is_stuck() and "retained_until" not in get(server, run)
        server.ok("POST", f"/v1/runs/{run}/{remedy}", {})
        assert not is_stuck()


CASES = [
    only_a_run_that_protocol_1_began_is_lenient,
    a_record_is_not_a_step,
    children_are_listed_with_their_inputs,
    many_children_are_listed_in_pages,
    a_parent_counts_its_finished_children,
    a_replay_does_not_lower_the_progress,
    a_retry_waits_again,
    a_redone_step_clears_later_rejections,
    a_failed_run_with_unread_signals_is_stuck,
]

if __name__ == "__main__":
    with serving() as started:
        run_cases(started, [*CASES, records_leave_room_for_all_steps])
    for kind in "postgres", "valkey":
        print(f"On {kind}:")
        with empty_store(kind) as (url, _), serving(url, FF_DEV_MODE="1") as started:
            run_cases(started, CASES)
