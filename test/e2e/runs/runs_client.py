"""Lists, batches, run details and the options for repeated keys, through /v1/runs and ff (RN-4, RN-5, RN-10)."""

from __future__ import annotations

import json
import random
import urllib.parse
import uuid
from concurrent.futures import ThreadPoolExecutor
from typing import TYPE_CHECKING, Any

from servers import FfServer, ff, ff_output, run_cases, serving

if TYPE_CHECKING:
    import pathlib


WORKER = {"worker_id": "w", "worker_instance_id": "w", "lease_ttl_ms": 600000}
KEYED = {"task": "t", "key": "bad"}
# A body, the field of its error, and a part of the detail.
BAD_BODIES: list[tuple[dict[str, Any], str, str]] = [
    ({"task": "t", "debounce": "1s"}, "debounce", "needs a key"),
    ({"task": "t", "signal": {"name": "m"}}, "signal", "needs a key"),
    ({**KEYED, "on_conflict": "skip"}, "on_conflict", "use_existing, replace, reject, got `skip`"),
    ({**KEYED, "unique_until": "elapsed"}, "unique_until", "got `elapsed`"),
    ({**KEYED, "unique_until": "0s"}, "unique_until", "got `0s`"),
    ({**KEYED, "debounce": "0ms"}, "debounce", "at least 1ms"),
    ({**KEYED, "debounce": 5}, "debounce", "a duration string"),
    ({**KEYED, "max_wait": "1s"}, "max_wait", "needs debounce"),
    ({**KEYED, "debounce": "2s", "max_wait": "1999ms"}, "max_wait", "2000 ms, got 1999 ms"),
    ({**KEYED, "debounce": "2s", "delay": "1s"}, "debounce", "delay"),
    ({**KEYED, "debounce": "2s", "unique_until": "1h"}, "unique_until", "must be started"),
    ({**KEYED, "signal": {"name": "m"}, "on_conflict": "reject"}, "on_conflict", "got reject"),
    ({**KEYED, "signal": "m"}, "signal", "an object"),
    ({**KEYED, "signal": {"value": 1}}, "signal.name", "is required"),
    ({**KEYED, "signal": {"name": 1}}, "signal.name", "a string"),
    ({**KEYED, "signal": {"name": "m", "data": 1}}, "signal.data", "unknown field"),
    ({**KEYED, "signal": {"name": "m", "value": "x" * 65535}}, "signal.value", "65537 bytes"),
    ({**KEYED, "signal": {"name": "m", "key": ""}}, "signal.key", "empty"),
    ({**KEYED, "signal": {"name": "m", "key": "k" * 257}}, "signal.key", "256"),
    ({**KEYED, "signal": {"name": "m", "key": "k\0"}}, "signal.key", "NUL"),
    ({**KEYED, "start_at": "2031-05-06T09:00:00"}, "start_at", "with a zone"),
    ({**KEYED, "start_at": "2031-02-29T09:00:00Z"}, "start_at", "got `2031-02-29"),
    ({**KEYED, "start_at": 1900000000}, "start_at", "milliseconds"),
    ({**KEYED, "start_at": 1900000000000, "delay": "1s"}, "start_at", "`delay`"),
    ({**KEYED, "start_at": 1900000000000, "debounce": "1s"}, "start_at", "`debounce`"),
    ({**KEYED, "start_at": 1900000000000, "expires": 1900000000000}, "expires", "after `start_at`"),
    ({**KEYED, "expires": "0s"}, "expires", "got `0s`"),
    ({**KEYED, "expires": 60000}, "expires", "got `60000`"),
    ({**KEYED, "expires": "1s", "policy": {"start_by": 1}}, "expires", "only one"),
    ({**KEYED, "tags": ["a"]}, "tags", "an object of strings"),
    ({**KEYED, "tags": {"a": 1}}, "tags", "an object of strings"),
    ({**KEYED, "request_id": "r" * 129}, "request_id", "128"),
]
BAD_QUERIES = {
    "status=delayed": "status",
    "status=": "status",
    "status=failed&status=queued": "status",
    "tag=tenant": "tag",
    "&".join(["tag=a=b"] * 17): "tag",
    "limit=0": "limit",
    "limit=1001": "limit",
    "after=x": "after",
    "key=": "key",
    "queue=": "queue",
    "state=failed": "state",
}


def post(server: FfServer, path: str, **body: Any) -> Any:
    """A request that must succeed."""
    status, answer = server.ask("POST", f"/v1/runs{path}", json.dumps(body))
    assert status == 200, answer
    return answer


def get(server: FfServer, path: str) -> Any:
    """A request that must succeed."""
    status, answer = server.ask("GET", f"/v1/runs{path}")
    assert status == 200, answer
    return answer


def listed(server: FfServer, query: str) -> list[str]:
    """The ids on all pages."""
    page = get(server, f"?{query}")
    ids = [run["id"] for run in page["runs"]]
    while "next" in page:
        assert urllib.parse.quote(page["next"]) == page["next"], "a cursor needs no escaping"
        page = get(server, f"?{query}&after={page['next']}")
        ids += [run["id"] for run in page["runs"]]
    return ids


def check_bad_input(server: FfServer) -> None:
    """Alone and in a batch, each gets the same error and creates nothing."""
    batch = post(server, "/batch", runs=[body for body, _, _ in BAD_BODIES])["runs"]
    assert len(batch) == len(BAD_BODIES) == 32
    for (body, field, detail), item in zip(BAD_BODIES, batch, strict=True):
        status, error = server.ask("POST", "/v1/runs", json.dumps(body))
        assert status in (400, 422), error
        assert (error["code"], error["context"]["field"]) == ("invalid_input", field), error
        assert detail in error["detail"], error
        assert item == {"error": error}, item
    status, error = server.ask("GET", "/v1/runs?parent=7")  # it could be a key
    assert (status, error["context"]["field"]) == (404, "parent"), error
    assert len(BAD_QUERIES) == 11
    for query, field in BAD_QUERIES.items():
        status, error = server.ask("GET", f"/v1/runs?{query}")
        assert (status, error["context"]["field"]) == (400, field), (query, error)
    for bad_batch in ({}, {"runs": {}}, {"runs": [{"task": "t"}] * 1001}):
        status, error = server.ask("POST", "/v1/runs/batch", json.dumps(bad_batch))
        assert (status, error["context"]["field"]) == (422, "runs"), error
    assert get(server, "") == {"runs": []}


def check_batch_and_list(server: FfServer) -> None:
    """The largest batch, read back in pages and by its tags."""
    assert post(server, "/batch", runs=[]) == {"runs": []}
    bodies = [{"task": "bulk", "input": n, "tags": {"odd": str(n % 2), "ten": str(n % 10)}} for n in range(1000)]
    ids = [run["id"] for run in post(server, "/batch", runs=bodies)["runs"]]
    assert get(server, f"/{ids[999]}")["input"] == 999
    assert "input" not in get(server, f"/{ids[999]}?input=false")
    assert listed(server, "task=bulk&limit=300") == ids[::-1]
    assert listed(server, "tag=odd=1&tag=ten=3&status=queued,failed&queue=default&parent=none") == ids[3::10][::-1]
    assert listed(server, "tag=odd=0&tag=ten=3") == []
    assert len(get(server, "?limit=1000")["runs"]) == 1000
    # A run whose key is "batch" can still be read.
    assert post(server, "", task="t", key="batch")["id"] == get(server, "/batch")["id"]


def check_mixed_batches(server: FfServer) -> None:
    """Whatever is mixed into a batch, each result stands at the position of its body."""
    dice = random.Random(43)
    junk = ["7", "null", '"]"', "[{}]", "{}", '{"task":"t","wait":"1s"}', '{"task":"t","task":"t"}', '{"x":"},"}']
    for round_ in range(40):
        keys = [f"{round_}/{n}" if dice.random() < 0.5 else None for n in range(dice.randrange(6))]
        good = '{{ "task" : "mixed", "key":"{}", "signal" :{{"value":{} , "name":"m"}} }}'
        bodies = [good.format(key, dice.choice(junk)) if key else dice.choice(junk) for key in keys]
        status, answer = server.ask("POST", "/v1/runs/batch", '{"runs": [ ' + "\n, ".join(bodies) + " ]}")
        assert status == 200, answer
        assert [None if "error" in run else get(server, f"/{run['id']}")["key"] for run in answer["runs"]] == keys


def check_details(server: FfServer) -> None:
    """A run from its submission through an approval and a failure to a retry."""
    run = post(server, "", task="order", queue="orders", key="o-1", tags={"user": "ann"}, definition="v1", trace="00-a")
    assert (run["status"], run["created"]) == ("queued", True)
    status, error = server.ask("POST", "/v1/runs", '{"task": "order", "key": "o-1", "on_conflict": "reject"}')
    assert (status, error["code"], error["context"]["run_id"]) == (409, "duplicate_run", run["id"])
    handle = server.call("claim_task", lane_ids=["orders"], **WORKER)["task"]["handle"]
    server.call("progress", handle=handle, has_percent=True, percent=40, message="packing")
    server.call("start_child", handle=handle, name="mail", lane_id="mail")
    server.call("fail_step", handle=handle, name="charge", reason="declined", category="CardError", final=True)
    server.call("await_step", handle=handle, name="ship", signal="ship", question="Ship it?", wait_ms=3600000)
    (shown,) = get(server, "?status=awaiting_approval")["runs"]
    assert shown.items() <= get(server, "/o-1").items()
    assert (shown["key"], shown["tags"], shown["attempt"]) == ("o-1", {"user": "ann"}, 0)
    assert (shown["definition"], shown["trace"]) == ("v1", "00-a")
    assert shown["progress"] == {"percent": 40, "message": "packing"}
    (approval,) = shown["approvals"]
    assert (approval["name"], approval["question"]) == ("ship", "Ship it?")
    assert approval["due_at"] - approval["asked_at"] == 3600000
    assert shown["created_at"] <= shown["started_at"]

    charge, mail, ship = get(server, "/o-1/steps")["steps"]
    assert (charge["kind"], charge["status"], charge["attempts"]) == ("step", "failed", 1)
    assert charge["error"] == {"type": "CardError", "message": "declined"}
    assert (mail["kind"], ship["kind"], ship["status"]) == ("child", "signal", "waiting")
    assert listed(server, f"parent={run['id']}") == [mail["child"]]
    assert get(server, f"/{mail['child']}")["parent"] == run["id"]

    post(server, "/o-1/approve")
    handle = server.call("claim_task", lane_ids=["orders"], **WORKER)["task"]["handle"]
    server.call("fail", handle=handle, reason="no stock", failure_class="permanent")
    failed = get(server, "/o-1")
    assert (failed["status"], failed["error"]["message"]) == ("failed", "no stock")
    assert failed["finished_at"] >= failed["started_at"]
    for _ in range(2):
        assert post(server, "/o-1/retry", keep=True, request_id="once")["status"] == "queued"


def check_worker_protocol(server: FfServer) -> None:
    """A run of a registered task, and a message that an open wait takes just before the task function returns."""

    def work(route: str, **body: Any) -> Any:
        status, answer = server.ask("POST", f"/v1/worker/{route}", json.dumps({"worker": "w", **body}))
        assert status == 200, answer
        return answer

    def invoke(*commands: dict[str, Any]) -> tuple[Any, list[Any]]:
        (run,) = work("claim", request_id=str(uuid.uuid4()), lease_ms=600000, queues=["talks"], tasks=["talk"])["runs"]
        return run, apply(run, *commands)

    def apply(run: Any, *commands: dict[str, Any]) -> list[Any]:
        results: list[Any] = work("commands", commands=[{"lease": run["lease"], **c} for c in commands])["results"]
        assert not any("error" in result for result in results), results
        return results

    def say(number: int) -> Any:
        return post(server, "", task="talk", key="bob", input=number, signal={"name": "m", "value": number})

    work("register", protocol=1, lease_ms=600000, tasks=[{"name": "talk", "queue": "talks"}])
    first = say(1)["id"]
    assert listed(server, "queue=talks") == [first]
    assert listed(server, "queue=default&task=talk") == []
    server.call("set_lane_state", lane_id="talks", state="paused")
    assert listed(server, "status=paused") == [first]
    server.call("set_lane_state", lane_id="talks", state="active")

    take = {"type": "take_signals", "name": "inbox", "signal": "m"}
    run, (taken, _) = invoke(take, {"type": "wait", "name": "next", "signal": "m"})
    assert taken["step"]["value"] == [1]
    assert [say(2)["id"], say(3)["id"]] == [first, first]
    apply(run, {"type": "withdraw", "name": "next"}, {"type": "finish"})

    error = {"type": "Rude", "message": "no", "details": {"said": 3}}
    run, (taken, _, _) = invoke(
        take,
        {"type": "fail_step", "name": "reply", "error": error, "final": True},
        {"type": "finish", "error": error, "final": True},
    )
    assert (run["input"], taken["step"]["value"]) == (3, [2, 3])
    assert listed(server, "key=bob") == [run["run"], first]
    assert get(server, "/bob")["error"] == get(server, "/bob/steps")["steps"][1]["error"] == error


def check_command_line(server: FfServer) -> None:
    """The same options as flags."""
    url = ("--url", f"http://127.0.0.1:{server.port}")
    debounced = (*url, "submit", "index", "--key", "doc", "--debounce", "1h", "--max-wait", "2h")
    first = ff_output(*debounced, "1")
    assert ff_output(*debounced, "2") == first
    assert get(server, "/doc")["input"] == 2
    assert "debounced (2 submissions)" in ff_output(*url, "why", "doc")
    shown = json.loads(ff_output(*url, "get", "doc", "-o", "json"))
    assert shown.items() >= {"public_state": "delayed", "status": "scheduled", "key": "doc", "parent": None}.items()
    assert "doc  index  scheduled" in ff_output(*url, "list", "--status", "scheduled", "--task", "index")
    (child,) = json.loads(ff_output(*url, "list", "--parent", "o-1", "-o", "json"))
    assert child["parent"][-36:] == get(server, "/o-1")["id"][-36:]

    rejected = ff(*url, "submit", "index", "--key", "doc", "--on-conflict", "reject")
    assert (rejected.returncode, "duplicate_run" in rejected.stderr) == (1, True), rejected
    replacing = ("--on-conflict", "replace", "--unique-until", "1h")
    assert ff_output(*url, "submit", "index", "--key", "doc", *replacing) != first
    statuses = [run["status"] for run in json.loads(ff_output(*url, "list", "--key", "doc", "-o", "json"))]
    assert statuses == ["queued", "cancelled"]
    contradictory = ff(*debounced, "--unique-until", "finished")
    assert (contradictory.returncode, "--unique-until" in contradictory.stderr) == (1, True), contradictory

    send = (*url, "send", "ann", "message", "hi", "--start", "chat", "--input", "7", "--queue", "chats")
    assert ff_output(*send) == ff_output(*send)
    assert (get(server, "/ann")["input"], get(server, "/ann")["queue"]) == (7, "chats")


def check_expiry_and_signal_keys(server: FfServer) -> None:
    """HTTP and ff agree on times and on signal keys."""
    url = ("--url", f"http://127.0.0.1:{server.port}")
    post(server, "", task="t", key="by-http", start_at="2100-01-01T02:00:00.25+02:00", expires="750ms", policy={})
    later = (*url, "submit", "t", "--key", "by-ff", "--start-at", "2100-01-01T00:00:00Z")
    for invalid in ("--expires=0s", "--expires=2099-01-01T00:00:00Z", "--delay=1s", "--debounce=1s"):
        assert ff(*later, invalid).returncode == 2, invalid
    ff_output(*later, "--expires", "2100-01-01T00:00:01Z", "--policy", ' {"share": "acme"}')
    assert get(server, "/by-http")["expires_at"] == get(server, "/by-ff")["expires_at"] == 4102444801000
    assert get(server, "/by-ff")["share"] == "acme"

    first = post(server, "", task="hook", key="order", signal={"name": "paid", "key": "delivery"})["id"]
    post(server, "/order/cancel")
    assert first[-36:] in ff_output(*url, "send", "order", "paid", "--start", "hook", "--signal-key", "delivery")
    assert listed(server, "task=hook") == [first]


def check_cancellation_after_a_failure(server: FfServer) -> None:
    """The error of an earlier attempt is not the reason for a cancellation."""
    url = ("--url", f"http://127.0.0.1:{server.port}")
    submit = (*url, "submit", "bounce", "--queue", "bounces", "--key", "bounced")
    ff_output(*submit, "--policy", '{"retry_policy": {"max_retries": 1}}')
    handle = server.call("claim_task", lane_ids=["bounces"], **WORKER)["task"]["handle"]
    server.call("fail", handle=handle, reason="mailbox full", failure_class="transient")
    run = post(server, "/bounced/cancel", reason="unsubscribed")
    assert (run["reason"], run["error"]["message"]) == ("unsubscribed", "mailbox full"), run
    for done in (ff(*url, "why", "bounced"), ff(*url, "result", "bounced"), ff(*submit, "--wait")):
        assert "unsubscribed" in done.stdout + done.stderr, done
        assert "mailbox full" not in done.stdout + done.stderr, done


def check_waiting_for_a_job_without_history(server: FfServer) -> None:
    """Waiting succeeds and prints only the run's ID. Asking for the result fails."""
    url = ("--url", f"http://127.0.0.1:{server.port}")
    definition = {"tasks": [{"name": "notify", "lane_id": "notices"}], "options": [{"no_history": True}]}
    server.call("register_tasks", worker_instance_id="w", liveness_ttl_ms=600000, **definition)
    with ThreadPoolExecutor() as pool:
        waiting = pool.submit(ff, *url, "submit", "notify", "--wait")
        (run,) = server.call("apply_commands", lane_ids=["notices"], max=1, max_wait_ms=30000, **WORKER)["runs"]
        server.call("apply_commands", commands=[{"type": "finish", "handle": run["task"]["handle"]}])
    done = waiting.result()
    assert done.returncode == 0, done
    (run_id,) = (done.stdout + done.stderr).split()
    assert "result_discarded" in ff(*url, "result", run_id).stderr


def client_api(work: pathlib.Path) -> None:
    """The checks share one server, and later ones use the runs of earlier ones."""
    with serving(f"sqlite:{work}/runs.db", work) as server:
        check_bad_input(server)
        check_batch_and_list(server)
        check_mixed_batches(server)
        check_details(server)
        check_worker_protocol(server)
        check_command_line(server)
        check_expiry_and_signal_keys(server)
        check_cancellation_after_a_failure(server)
        check_waiting_for_a_job_without_history(server)


run_cases([client_api])
