"""Limits on how much one call, page or worker can have, each just below, at and just above it.

usage: batches.py STORE [CHECK…]
"""

import base64
import json
import os
import sys
import tempfile
import uuid
from pathlib import Path

import batch_operations
import command_line
import python_limits
import scheduling
import store_batches
from callers import output_of, to_base64, to_json
from cases import KIB, MIB, Case, Plan, RejectedError, text
from clients import open_client, open_store
from probe import WORKER, Probe
from servers import isolate_home, serving


def check_batch(probe: Probe, inputs: list[bytes]) -> None:
    with probe.rejected_if_over():
        probe.create(inputs)
    assert probe.claim_inputs() == ([] if probe.size > probe.limit else sorted(inputs))


def batch_items(probe: Probe) -> None:
    check_batch(probe, [text(16) for _ in range(probe.size)])


def batch_bytes(probe: Probe) -> None:
    check_batch(probe, [text(100), text(probe.size - 100)])


def claimed_runs(probe: Probe) -> None:
    probe.create([b"x"])
    with probe.rejected_if_over():
        assert len(probe.claim(probe.size)) == 1


def claimed_bytes(probe: Probe) -> None:
    """The runs that don't fit into a claim come with the next one."""
    inputs = [text(8 * MIB), text(4 * MIB), text(probe.size - 12 * MIB), text(300), text(300)]
    for value in inputs:
        probe.create([value])
    assert sorted(probe.claim_inputs() + probe.claim_inputs() + probe.claim_inputs()) == sorted(inputs)


def claimed_tasks(probe: Probe) -> None:
    tasks = [f"{probe.queue}-{index}" for index in range(probe.size)]
    probe.request("/v1/runs", to_json({"task": tasks[-1]}))
    with probe.rejected_if_over():
        claimed = probe.outcome("claim_task", lane_ids=[probe.queue], kinds=tasks, **WORKER)[1]
        assert claimed["task"]["execution_kind"] == tasks[-1]


def worker_queues(probe: Probe) -> None:
    """A worker serves its last queue. Only a Python worker can have more queues than one claim."""
    queues = [f"queue-{index}" for index in range(probe.size)]
    is_over = probe.size > probe.limit
    for name in ["py", "py_async_file"] + ([] if is_over else ["shell", "c", "ops"]):
        with open_client(name, queues) as client:
            Case(client, probe.size, probe.limit, fails=False).run(Plan(), queue=queues[-1])
    if not is_over:
        return
    with probe.rejected_if_over():
        probe.ff("work", *queues, "--", "true")
    with probe.rejected_if_over():
        output_of(os.environ["FF_C_CLIENT"], probe.url, "work", *queues)
    with probe.rejected_if_over():
        probe.call("claim_task", lane_ids=queues, **WORKER)


def listed_runs(probe: Probe) -> None:
    probe.create([b"x"] * (probe.size - 1))
    probe.create([b"x"])
    lines = probe.ff("list", "--queue", probe.queue, "--all", "-o", "jsonl").splitlines()
    assert len({json.loads(line)["execution_id"] for line in lines}) == len(lines) == probe.size
    listed, cursor = [], None
    while cursor or not listed:
        page = probe.call("query_executions", lane_id=probe.queue, limit=probe.limit, cursor=cursor)
        listed += [run["execution_id"] for run in page["executions"]]
        cursor = page.get("next_cursor")
    assert len(set(listed)) == len(listed) == probe.size


def listed_steps(probe: Probe) -> None:
    task, keys = probe.start_run(), [f"{index:05}" for index in range(probe.size)]
    probe.call_many("save_step", probe.size, lambda index: {"handle": task["handle"], "name": "s", "key": keys[index]})
    lines = probe.ff("steps", task["execution_id"], "-o", "jsonl").splitlines()
    assert sorted(json.loads(line)["key"] for line in lines) == keys
    path = "/v1/runs/" + task["execution_id"].replace("{fp:", "").replace("}:", ".") + "/steps"
    pages = [probe.request(path)]
    while pages[-1].get("more"):
        pages.append(probe.request(f"{path}?after=s&after_key={pages[-1]['steps'][-1]['key']}"))
    assert [step["key"] for page in pages for step in page["steps"]] == keys


def appended_frames(probe: Probe) -> None:
    task, lines = probe.start_run(), [text(9) for _ in range(probe.size)]
    with probe.rejected_if_over():
        probe.call("append_frames", handle=task["handle"], frames=[{"bytes": to_base64(line)} for line in lines])
    assert probe.ff("tail", task["execution_id"]) == (b"" if probe.size > probe.limit else b"".join(lines))


def schedule_input(probe: Probe) -> None:
    value = text(probe.size)
    schedule = {"name": probe.queue, "lane_id": probe.queue, "execution_kind": "t", "expression": "@yearly"}
    with probe.rejected_if_over():
        probe.call("put_schedule", input_payload=to_base64(value), **schedule)
        probe.call("run_schedule", name=probe.queue)
        assert probe.claim_inputs() == [value]


def all_tags(probe: Probe) -> None:
    tags = {key: text(4 * KIB - 100).decode() for key in "abcd"}
    tags["e"] = text(probe.size - 5 - 4 * (4 * KIB - 100)).decode()
    with probe.rejected_if_over():
        probe.ff("submit", "t", "--queue", probe.queue, *(f"--tag={key}={value}" for key, value in tags.items()))
        assert probe.claim()[0]["tags"] == tags


def priority(probe: Probe) -> None:
    with probe.rejected_if_over():
        probe.ff("submit", "t", "--queue", probe.queue, "--priority", str(probe.size))
    with probe.rejected_if_over():
        probe.request("/v1/runs", to_json({"task": "t", "queue": probe.queue, "priority": probe.size}))
    probe.call("submit", lane_id=probe.queue, priority=probe.size)
    priorities = [run["priority"] for run in probe.call("query_executions", lane_id=probe.queue)["executions"]]
    assert priorities == ([probe.limit] if probe.size > probe.limit else [probe.size] * 3)


def named_limits(probe: Probe) -> None:
    names = [f"limit-{letter}" for letter in "abcde"[: probe.size]]
    for name in names:
        probe.ff("limit", "set", name, "--running", "100")
    with probe.rejected_if_over():
        probe.ff("submit", "t", "--queue", probe.queue, *(f"--limit={name}" for name in names))
    with probe.rejected_if_over():
        probe.request("/v1/runs", to_json({"task": "t", "queue": probe.queue, "limits": names}))
    assert len(probe.claim()) == (0 if probe.size > probe.limit else 2)


def check_limit(probe: Probe, name: str, window: str) -> None:
    """The limit admits one of two runs."""
    with probe.rejected_if_over():
        probe.ff("limit", "set", name, "--per", f"{window}=1")
        for _ in range(2):
            probe.request("/v1/runs", to_json({"task": "t", "queue": probe.queue, "limits": [name]}))
        assert len(probe.claim()) == 1


def limit_name(probe: Probe) -> None:
    check_limit(probe, "n" * probe.size, "1d")


def limit_key(probe: Probe) -> None:
    check_limit(probe, "tenant:" + "k" * probe.size, "1d")


def window_days(probe: Probe) -> None:
    check_limit(probe, probe.queue, f"{probe.size}d")


def cron_expression(probe: Probe) -> None:
    expression = "0" + " " * (probe.size - 8) + "0 1 1 *"
    with probe.rejected_if_over():
        probe.call("put_schedule", name=probe.queue, execution_kind="t", expression=expression)


def flow_members(probe: Probe) -> None:
    members = [{"name": f"m{index}", "lane_id": probe.queue} for index in range(probe.size)]
    flow = {"flow_id": str(uuid.uuid4()), "flow_kind": "dag", "namespace": "default"}
    with probe.rejected_if_over():
        probe.call("create_flow_graph", members=members, **flow)
    assert len(probe.claim()) == (0 if probe.size > probe.limit else probe.size)


def job_output(probe: Probe) -> None:
    """`ff run` saves the end of a command's output."""
    value, jobs = text(probe.size), Path(f"{probe.queue}.txt")
    Path("output").write_bytes(value)
    jobs.write_text("cat output\n")
    probe.ff("run", str(jobs))
    run = json.loads(probe.ff("list", "--run", str(jobs), "-o", "jsonl"))["execution_id"]
    marker = b"[ff run: the first 1 bytes of the output were cut]\n" if probe.size > probe.limit else b""
    assert probe.ff("result", run) == marker + value[-probe.limit :]


def unread_signals(probe: Probe) -> None:
    task = probe.start_run()
    run = task["execution_id"]
    probe.call_many("send_signal", probe.size - 1, lambda _: {"execution_id": run, "name": "other"})
    with probe.rejected_if_over():
        probe.ff("send", run, "last", "value")
        step = probe.outcome("await_step", handle=task["handle"], name="last", signal="last")[1]["step"]
        assert base64.b64decode(step["result"]) == b"value"


def children_of_continued_run(probe: Probe) -> None:
    task = probe.start_run()
    child = {"handle": task["handle"], "name": "child", "lane_id": "children"}
    probe.call_many("start_child", probe.size, lambda index: {**child, "key": str(index)})
    with probe.rejected_if_over():
        probe.call("begin_again", handle=task["handle"], input_payload=to_base64(b"again"))
        assert probe.claim_inputs() == [b"again"]


QUICK = [
    (batch_items, 1000),
    (batch_bytes, 8 * MIB),
    (claimed_runs, 1000),
    (claimed_tasks, 1000),
    (worker_queues, 64),
    (listed_runs, 50),
    (listed_runs, 1000),
    (listed_steps, 100),
    (appended_frames, 1000),
    (all_tags, 16 * KIB),
    (priority, 9000),
    (named_limits, 4),
    (limit_name, 64),
    (limit_key, 128),
    (window_days, 366),
    (cron_expression, 256),
    (flow_members, 1000),
    (job_output, 64 * KIB),
    (batch_operations.renewed_leases, 1000),
    (batch_operations.completed_bytes, 8 * MIB),
    (batch_operations.appended_bytes, 8 * MIB),
    (command_line.work_tags, 256),
    (python_limits.python_tag_value, 4 * KIB),
    (python_limits.python_all_tags, 16 * KIB),
    (python_limits.python_tasks, 1000),
    (scheduling.open_ancestors, 16),
    (store_batches.inserted_rows, 64),
]
LONG = [
    (claimed_bytes, 16 * MIB),
    (schedule_input, 16 * MIB),
    (listed_steps, 1000),
    (unread_signals, 10_000),
    (children_of_continued_run, 1000),
    (batch_operations.completed_runs, 1000),
    (batch_operations.failed_runs, 1000),
    (batch_operations.failed_bytes, 8 * MIB),
    (batch_operations.delivered_signals, 1000),
    (batch_operations.delivered_bytes, 8 * MIB),
    (batch_operations.flow_edges, 5000),
    (command_line.schedule_payload, 16 * MIB),
    (command_line.flow_dependencies, 5000),
    (command_line.flow_commands, 6 * MIB),
    (command_line.job_file, 1024 * MIB),
    (scheduling.share_weight, 1000),
    (store_batches.inserted_rows, 1999),
    (store_batches.inserted_rows, 4096),
    (store_batches.exported_steps, 64),
    (store_batches.moved_runs, 16),
    (store_batches.moved_runs, 512),
]
ON_POSTGRES = [
    (store_batches.callers_of_one_run, 32),
    (store_batches.sql_all_tags, 16 * KIB),
    (store_batches.sql_submissions, 64),
    (store_batches.sql_submissions, 20 * 64),
]


def main() -> None:
    _, store_kind, *chosen = sys.argv
    rows, expected = (QUICK + LONG, 144) if os.environ.get("FF_SOAK") else (QUICK, 81)
    if store_kind == "postgres":
        rows, expected = rows + ON_POSTGRES, expected + 3 * len(ON_POSTGRES)
    if chosen:
        rows = [row for row in QUICK + LONG + ON_POSTGRES if row[0].__name__ in chosen]
        expected = 3 * len(rows)
    passed = 0
    with tempfile.TemporaryDirectory() as folder:
        os.chmod(folder, 0o755)  # for the user that runs PostgreSQL
        os.chdir(folder)
        isolate_home(folder)
        with open_store(store_kind, "batches") as store, serving(store, Path(folder)) as server:
            for function, limit in rows:
                for size in (limit - 1, limit, limit + 1):
                    try:
                        function(Probe(server.port, store, function.__name__, size, limit))
                        passed += 1
                    except (AssertionError, RejectedError) as error:
                        print(f"FAILED {function.__name__} {size}: {error!r:.500}", flush=True)
                print(function.__name__, limit, flush=True)
    assert passed == expected > 0, f"{passed} cases passed instead of {expected}"


if __name__ == "__main__":
    main()
