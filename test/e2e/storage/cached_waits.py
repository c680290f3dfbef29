"""An engine that has cached a run's waits, messages and stream sees the changes of another engine.

Each case gets a new first engine, because a conflict makes an engine distrust parts of its cache for a while.
"""

import copy
import functools
import json
import random
import time
import uuid
from concurrent.futures import ThreadPoolExecutor

from servers import Postgres, Valkey, run_cases, running, serving, until
from servers.counting import LOG_STATEMENTS, StatementLog


def post(server, path, **body):
    status, response = server.ask("POST", f"/v1/{path}", json.dumps(body))
    assert status < 300, response
    return response


class Run:
    """A run that was claimed through `server`, with a task of its own."""

    def __init__(self, server):
        self.task = uuid.uuid4().hex
        post(server, "worker/register", protocol=2, worker=self.task, lease_ms=600_000, tasks=[{"name": self.task}])
        self.id = post(server, "runs", task=self.task)["id"]
        assert self.claim(server) == {}

    def claim(self, server):
        """Returns the run's steps by name, or None if the run is not ready."""
        wanted = {"queues": [self.task], "tasks": [self.task], "lease_ms": 600_000, "request_id": uuid.uuid4().hex}
        for run in post(server, "worker/claim", worker=self.task, **wanted).get("runs", ()):
            self.lease = run["lease"]
            return {step["name"]: step for step in run.get("history", {}).get("steps", ())}
        return None

    def send(self, server, *commands):
        commands = [{**command, "lease": self.lease} for command in commands]
        results = post(server, "worker/commands", worker=self.task, commands=commands)["results"]
        assert not any("error" in result for result in results), results
        return results[-1]

    def signal(self, server, name, value):
        status, response = server.ask("POST", f"/v1/runs/{self.id}/signals/{name}", json.dumps(value))
        assert status < 300, response

    def status(self, server):
        return server.ask("GET", f"/v1/runs/{self.id}")[1]["status"]


def wait(name, signal="next"):
    return {"type": "wait", "name": name, "signal": signal}


def suspend(after=0, **fields):
    return {"type": "suspend", "after": after, **fields}


def events_during(action, server, run, after=0):
    """Another run comes first in the request, so an event must name the right lease."""
    runs = [{"lease": Run(server).lease}, {"lease": run.lease, "after": after}]
    with ThreadPoolExecutor(1) as pool:
        waiting = pool.submit(post, server, "worker/events", worker=run.task, wait_ms=30_000, runs=runs)
        time.sleep(0.05)
        action()
        events = waiting.result()["events"]
    assert {event["lease"] for event in events} == {run.lease}, events
    return events


def a_wait_was_replaced(first, second):
    """The cache has the same number of open waits as the store, with the same versions."""
    run = Run(first)
    run.send(first, wait("a"), suspend())
    run.signal(second, "next", 1)
    run.claim(second)
    run.send(second, wait("b"), suspend(1))
    run.signal(first, "next", 2)
    assert {name: step["value"] for name, step in run.claim(first).items()} == {"a": 1, "b": 2}


def a_signal_arrived_before_the_wait(first, second):
    run = Run(first)
    run.signal(first, "next", 1)
    run.signal(second, "next", 2)
    assert [run.send(first, wait(name))["step"].get("value") for name in "abc"] == [1, 2, None]


def a_signal_was_taken(first, second):
    run = Run(first)
    run.send(first, wait("other", "other"))
    for value in 1, 2:
        run.signal(first, "next", value)
    assert run.send(second, wait("a"))["step"]["value"] == 1
    assert run.send(first, wait("b"))["step"]["value"] == 2


def a_signal_arrived_before_the_suspension(first, second):
    run = Run(first)
    run.send(first, wait("a"))
    run.signal(second, "next", 1)
    run.send(first, suspend())
    assert run.claim(first)["a"]["value"] == 1


def a_run_became_ready_beside_a_suspension(first, second):
    """The claim that comes with a suspension expects to find nothing."""
    run = Run(first)
    claim = {"queues": [run.task], "tasks": [run.task], "lease_ms": 600_000}
    assert run.claim(first) is None
    run.send(first, wait("a"))
    ready = post(second, "runs", task=run.task)["id"]
    commands = [{**suspend(), "lease": run.lease}]
    response = post(first, "worker/commands", worker=run.task, commands=commands, claim={**claim, "request_id": "next"})
    assert [claimed["run"] for claimed in response["runs"]] == [ready]


def only_a_step_was_changed(first, second, database):
    """No version of a run proves its steps. This edit stands for any write that leaves the run alone."""
    run = Run(first)
    run.send(first, wait("a"), wait("b", "other"), suspend())
    run.signal(first, "next", 1)
    run.claim(first)
    wanted = f"execution_id = '{run.id[-36:]}' AND name = 'a'"
    database.sql(f"UPDATE flowfabric.step SET result = '7', version = version + 1 WHERE {wanted}")
    assert run.send(first, wait("a"))["step"]["value"] == 7


def items_came_from_both_engines(first, second):
    """A waiting reader must not get only the item that its own engine has committed."""
    run = Run(first)

    def emit(server, position):
        run.send(server, {"type": "emit", "name": "talk", "values": [position], "position": position})

    def read(after):
        page = first.call("read_run_stream", execution_id=run.id, after=after, max_wait_ms=30_000)
        return [event["id"] for event in page["events"]]

    emit(first, 0)
    with ThreadPoolExecutor(1) as pool:
        for position in range(1, 12, 2):
            waiting = pool.submit(read, position)
            time.sleep(0.05)
            emit(second, position)
            emit(first, position + 1)
            assert waiting.result() in ([position + 1], [position + 1, position + 2])
    assert read(0) == list(range(1, 14))


def waits_finished_on_both_engines(first, second):
    """A watching worker must not get only the outcome that its own engine has committed."""
    run = Run(first)

    def send_signals():
        run.signal(second, "next", "a")
        run.signal(first, "next", "b")

    for after in range(0, 12, 2):
        run.send(first, wait(f"a-{after}"), wait(f"b-{after}"))
        values = [event["step"]["value"] for event in events_during(send_signals, first, run, after)]
        assert values in (["a"], ["a", "b"]), values


def a_watched_run_was_suspended(first, _second):
    run = Run(first)
    events = events_during(lambda: run.send(first, wait("a"), suspend()), first, run)
    assert [event["type"] for event in events] == ["lost"]


def a_child_result_needs_no_read(first, _second, database):
    """A poll of the store can notice the commit first, so one round without a read is enough."""
    log = StatementLog(database)

    def reads_steps(value):
        parent = Run(first)
        parent.send(first, {"type": "start_child", "name": "child", "task": parent.task, "input": None})
        child = copy.copy(parent)
        child.claim(first)
        log.read_new()
        [event] = events_during(lambda: child.send(first, {"type": "finish", "value": value}), first, parent)
        assert (event["step"]["name"], event["step"]["value"]) == ("child", value)
        return any(sql.startswith("SELECT") and '(t."saved",' in sql for sql in log.read_new())

    assert reads_steps("x" * 10_000), "a large result is not in the child's row"
    until(lambda: not reads_steps(7), "an event from the commit")


def a_named_suspension_needs_its_open_wait(first, second):
    run = Run(first)
    assert run.send(first, suspend(name="rejected"))["stay"]
    run.signal(second, "next", 1)
    assert run.send(first, wait("a"), suspend(name="a"))["stay"]
    assert run.send(first, wait("b"), suspend(name="b"))["stay"], "the worker hasn't seen the outcome of a"
    assert run.status(second) == "running"
    assert "stay" not in run.send(first, wait("c", "other"), suspend(1, name="c"))
    assert run.status(second) == "awaiting_signal"


def calls_alternate_between_engines(first, second):
    """Whichever engine gets each call, the waits receive the signals once and in order."""
    for seed in range(8):
        choices = random.Random(seed)
        run, sent, received = Run(first), 0, 0
        is_open = is_suspended = False
        for _ in range(60):
            server = first if choices.random() < 0.7 else second
            if choices.random() < 0.35:
                run.signal(server, "next", sent := sent + 1)
            elif is_suspended:
                steps = run.claim(server)
                assert (steps is not None) == (sent > received), (seed, sent, received)
                is_suspended = steps is None
                assert is_suspended or steps[f"wait-{received}"]["value"] == received + 1, (seed, steps)
            elif is_open and choices.random() < 0.5:
                run.send(server, suspend(received))
                is_suspended = True
            else:
                value = run.send(server, wait(f"wait-{received}"))["step"].get("value")
                assert value == (received + 1 if sent > received else None), (seed, sent, received, value)
                is_open = value is None
                received += not is_open


CHECKS = [
    a_wait_was_replaced,
    a_signal_arrived_before_the_wait,
    a_signal_was_taken,
    a_signal_arrived_before_the_suspension,
    a_run_became_ready_beside_a_suspension,
    items_came_from_both_engines,
    waits_finished_on_both_engines,
    a_watched_run_was_suspended,
    a_named_suspension_needs_its_open_wait,
    calls_alternate_between_engines,
]


def run_checks(database, work, checks):
    with running(database), serving(database.url, work) as second:
        for check in checks:
            with serving(database.url, work) as first:
                print(check, flush=True)
                check(first, second)


def on_postgres(work):
    database = Postgres(work, *LOG_STATEMENTS)
    with_database = only_a_step_was_changed, a_child_result_needs_no_read
    run_checks(database, work, [*CHECKS, *(functools.partial(check, database=database) for check in with_database)])


def on_valkey(work):
    run_checks(Valkey(work), work, CHECKS)


run_cases([on_postgres, on_valkey])
