"""Undos and retries in families of runs that are deep or have restarted."""

from e2e.recovery.compensation import (
    DONE,
    ERROR,
    HOURLY,
    IMMEDIATE,
    SETTLED,
    Shop,
    child,
    fail,
    raised,
    retry,
    save,
    undo,
    warnings,
)
from e2e.support.http_api import Server, run_cases, serving
from e2e.support.stores import empty_store


def retry_error(server: Server, run: str) -> str:
    return server.request("POST", f"/v1/runs/{run}/retry", {}).json["detail"]


def a_child_is_not_retried_with_an_undone_input(server: Server) -> None:
    shop, depot, mailer = Shop(server, **IMMEDIATE), Shop(server), Shop(server)
    run = shop.begin(child("mail", mailer), save("charge"), child("ship", depot, input="ch_1", started_after=1))
    mailer.resume(ERROR)
    depot.resume(ERROR)
    retry(server, depot.run, fresh=True)
    depot.resume(ERROR)
    shop.do(raised("ship"))
    shop.handle(undo("charge"), save("refund"), DONE)
    assert f"retry run {run} instead" in server.request("POST", f"/v1/runs/{depot.run}/retry", {}).json["detail"]
    retry(server, mailer.run)
    retry(server, run, keep=True)
    assert "undone step" in retry_error(server, depot.run)
    shop.resume(raised("ship"))
    shop.handle(DONE)
    retry(server, run, from_step="ship")
    assert "undone step" in retry_error(server, depot.run)
    shop.resume(save("charge"), child("ship", depot, input="ch_2"))
    assert depot.resume()["input"] == "ch_2"


def an_undo_waits_for_the_children_of_a_restarted_child(server: Server) -> None:
    for restart in "continue", "retry", "fresh":
        shop, bank, card = Shop(server, after_failure=True), Shop(server), Shop(server)
        shop.begin(child("pay", bank))
        bank.resume(child("debit", card))
        card.resume()
        if restart == "continue":
            bank.do({"type": "continue_as_new"})
        else:
            card.do({"type": "settle"}, ERROR)
            bank.do(raised("debit"))
            retry(server, bank.run, fresh=restart == "fresh")
        bank.resume(DONE)
        shop.do(ERROR)
        shop.handle()
        assert shop.do(undo("pay")) == {}
        card.do(SETTLED)
        assert shop.do(undo("pay"))["started"]


def an_undo_covers_deep_descendants(server: Server) -> None:
    shop, bank = Shop(server, after_failure=True), Shop(server)
    shop.begin(child("pay", bank))
    leases = [bank.resume(child("pay", bank))["lease"] for _ in range(26)]
    bank.resume({"type": "settle"}, ERROR)
    for lease in reversed(leases):
        bank.apply(lease, DONE)
    shop.do(ERROR)
    shop.handle()
    assert not any(shop.do(undo("pay")) for _ in range(5))
    bank.do(SETTLED)
    assert any(shop.do(undo("pay")) for _ in range(5))
    assert "has undone" in retry_error(server, bank.run)


def an_undo_blocks_retries_below_many_handlers(server: Server) -> None:
    shop, bank = Shop(server, after_failure=True), Shop(server, after_failure=True)
    shop.begin(save("charge"), child("pay", bank, started_after=1))
    leases = [bank.resume(child("pay", bank))["lease"] for _ in range(26)]
    leaf = bank.resume(ERROR)["run"]
    bank.handle(DONE)
    assert warnings(retry(server, leaf, dry_run=True)) == [("parent_keeps_failure", None), ("child_discarded", None)]
    for lease in reversed(leases):
        bank.apply(lease, DONE)
    shop.do(ERROR)
    shop.handle(undo("charge"), save("refund"), DONE)
    assert "undone step" in retry_error(server, leaf)


def a_child_is_replaced_only_by_a_child_that_does_its_work(server: Server) -> None:
    for fresh, item, is_replaced in (True, "a", True), (True, "b", False), (False, "a", True):
        shop, depot = Shop(server), Shop(server)
        run = shop.begin(child("ship", depot, input="a"))
        depot.resume(ERROR)
        shop.do(raised("ship"))
        retry(server, run, fresh=fresh)
        shop.resume(child("ship", depot if fresh else Shop(server), input=item))
        plan = retry(server, depot.run, fresh=True, dry_run=True)
        assert plan.get("replaced", False) == is_replaced
        assert warnings(plan) == [("child_discarded", None)] + [("dismissed_run", None)] * is_replaced


def a_retry_with_keep_keeps_the_attempts_of_a_step(server: Server) -> None:
    shop = Shop(server, **HOURLY)
    run = shop.begin(fail("charge", final=False))
    server.ok("POST", f"/v1/runs/{run}/cancel", {})
    retry(server, run, keep=True, force=True)
    assert shop.resume()["history"]["steps"][0]["attempts"] == 1


def a_continued_child_resumes_only_with_the_same_input(server: Server) -> None:
    shop, depot = Shop(server, after_failure=True), Shop(server)
    ship = child("ship", depot, input="ch_1" * 1000, started_after=1)
    run = shop.begin(save("charge"), ship)
    depot.resume({"type": "continue_as_new", "input": "page 2"})
    for options, start in ({"from_step": "charge"}, ship), ({}, child("ship", depot, input="ch_2")):
        assert depot.resume(ERROR)["input"] == "page 2"
        shop.do(raised("ship"))
        shop.handle(undo("charge"), save("refund"), DONE)
        retry(server, run, **options)
        shop.resume(save("charge"), start)
    assert depot.is_idle() and "input changed after an undo" in str(shop.steps(shop.lease).json)


def a_run_with_many_large_results_continues_as_new(server: Server) -> None:
    shop = Shop(server)
    shop.begin()
    for page in range(70):
        shop.do(save("page", key=str(page), value="x" * 66_000))
    shop.do({"type": "continue_as_new"})


CASES = [
    a_child_is_not_retried_with_an_undone_input,
    an_undo_waits_for_the_children_of_a_restarted_child,
    an_undo_covers_deep_descendants,
    an_undo_blocks_retries_below_many_handlers,
    a_child_is_replaced_only_by_a_child_that_does_its_work,
    a_retry_with_keep_keeps_the_attempts_of_a_step,
    a_continued_child_resumes_only_with_the_same_input,
    a_run_with_many_large_results_continues_as_new,
]

if __name__ == "__main__":
    for url in "sqlite:test.db", "memory:?shards=3":
        with serving(url, FF_DEV_MODE="1") as started:
            run_cases(started, CASES)
    for kind in "postgres", "valkey":
        print(f"On {kind}:")
        with empty_store(kind) as (url, _), serving(url, FF_DEV_MODE="1") as started:
            run_cases(started, CASES)
