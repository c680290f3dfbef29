"""Sizes at which a store divides its reads and writes. No run or tag may be lost or repeated."""

import base64
import json
import os
from pathlib import Path
from typing import Any

from callers import SqlCaller, output_of, to_base64
from cases import text
from probe import Probe
from python_limits import tags_of_size
from servers import serving, until


def inserted_rows(probe: Probe) -> None:
    """One transaction inserts this many rows of tags, and also of runs if one call can have so many."""
    runs = probe.size if probe.size <= 1000 else 100
    tags: list[dict[str, str]] = [{} for _ in range(runs)]
    for index in range(probe.size):
        tags[index % runs][f"k{index // runs}"] = f"{probe.queue}-{index}"
    items = [{"lane_id": probe.queue, "input_payload": to_base64(b"%d" % n), "tags": tags[n]} for n in range(runs)]
    probe.call("create_executions", items=items)
    tasks = sorted(probe.claim(), key=lambda task: int(base64.b64decode(task["input_payload"])))
    assert [task["tags"] for task in tasks] == tags
    for task in tasks:
        for key, value in task["tags"].items():
            found = probe.call("query_executions", tag_key=key, tag_value=value)["executions"]
            assert [run["execution_id"] for run in found] == [task["execution_id"]]


def moved_runs(probe: Probe) -> None:
    """`ff move` reads each kind of record in pages."""
    source, target = (f"sqlite:{probe.queue}-{name}.db" for name in ("source", "target"))
    inputs = [text(16) for _ in range(probe.size)]
    with serving(source, Path.cwd()) as server:
        Probe(server.port, source, "moved", probe.size, probe.limit).create(inputs)
    output_of(os.environ["FF"], "move", "--yes", source, target)
    with serving(target, Path.cwd()) as server:
        assert Probe(server.port, target, "moved", probe.size, probe.limit).claim_inputs() == sorted(inputs)


def exported_steps(probe: Probe) -> None:
    """`ff export` reads each kind of a run's records in pages."""
    task, file, target = probe.start_run(), f"{probe.queue}.jsonl", f"sqlite:{probe.queue}.db"
    names = [f"step-{number:03}" for number in range(probe.size)]
    for name in names:
        probe.call("save_step", handle=task["handle"], name=name)
    probe.call("complete", handle=task["handle"])
    output_of(os.environ["FF"], "--url", probe.store, "export", task["execution_id"], file)
    output_of(os.environ["FF"], "--url", target, "import", file)
    listed = output_of(os.environ["FF"], "--url", target, "steps", task["execution_id"], "-o", "jsonl")
    assert sorted(json.loads(line)["name"] for line in listed.splitlines()) == names


def callers_of_one_run(probe: Probe) -> None:
    """An engine divides these callers between two writers, and each commit outdates the other's copy of the run."""
    run = probe.start_run()["execution_id"]
    probe.call_many("send_signal", 2000, lambda _: {"execution_id": run, "name": "vote"}, callers=probe.size)


def claim_at_least(probe: Probe, count: int) -> list[Any]:
    """On PostgreSQL, a claim skips a run that another transaction has locked, such as a concurrent scan."""
    tasks = probe.claim()

    def has_enough() -> bool:
        if len(tasks) < count:
            tasks.extend(probe.claim())
        return len(tasks) >= count

    until(has_enough)
    return tasks


def sql_all_tags(probe: Probe) -> None:
    tags = tags_of_size(probe.size)
    with probe.rejected_if_over():
        SqlCaller(probe.port, probe.store).submit_tagged(b"1", "t", probe.queue, "", tags)
    expected = [] if probe.is_over else [tags]
    assert [task["tags"] for task in claim_at_least(probe, len(expected))] == expected


def sql_submissions(probe: Probe) -> None:
    """An engine reads the submissions of one transaction in pages, and in cycles of 20 pages."""
    submit = f"flowfabric.submit('t', n::text, lane => '{probe.queue}')"
    SqlCaller(probe.port, probe.store).sql(f"SELECT {submit} FROM generate_series(1, {probe.size}) AS n;")
    inputs = [base64.b64decode(task["input_payload"]) for task in claim_at_least(probe, probe.size)]
    assert sorted(map(int, inputs)) == [*range(1, probe.size + 1)]
