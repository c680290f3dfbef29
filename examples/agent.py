#!/usr/bin/env python3
"""An agent worker that uses only Python's standard library and the HTTP API of ff-server or ff dev.

    python3 agent.py work                     answer questions until Ctrl-C (reads FF_URL and FF_API_TOKEN)
    python3 agent.py ask "why is it blue?"    submit a question and wait for the answer

The worker streams its output (`ff tail RUN -f`), charges tokens to the budget in the run's `budget` tag, and
waits for approval before it answers. To approve, run the curl command that it prints.
"""
import base64, json, os, sys, threading, time, urllib.error, urllib.request, uuid

URL = os.environ.get("FF_URL", "http://127.0.0.1:9090")
WAIT_MS = 30000  # for an answer, before asking again


def call(operation, **arguments):
    """Any operation of doc/reference/c.md. An outcome is the key of the answer: {"Completed": {...}}."""
    headers = {"Content-Type": "application/json"}
    if os.environ.get("FF_API_TOKEN"):
        headers["Authorization"] = "Bearer " + os.environ["FF_API_TOKEN"]
    body = json.dumps(arguments).encode()
    request = urllib.request.Request(f"{URL}/v1/ops/{operation}", body, headers)
    try:
        with urllib.request.urlopen(request, timeout=60) as answer:
            return json.load(answer)
    except urllib.error.HTTPError as error:
        error.msg = error.read().decode()  # what is wrong, for the traceback
        raise


def bytes_of(text):
    return base64.b64encode(text.encode()).decode()


def text_of(field):
    return base64.b64decode(field or "").decode()


def approved_by(task):
    """Who said yes, when this attempt goes on after a suspension."""
    return [s["source_identity"] for s in task["resume_signals"] if s["signal_name"] == "approved"]


def ask_a_person(execution, handle):
    """Gives the task back until somebody approves; no worker is busy with it meanwhile."""
    waitpoint = str(uuid.uuid4())
    condition = {"Single": {"waitpoint_key": "ok", "matcher": {"ByName": "approved"}}}
    answer = call("suspend", handle=handle, suspension_id=str(uuid.uuid4()),
                  waitpoints=[{"waitpoint_id": waitpoint, "waitpoint_key": "ok"}],
                  resume_condition=json.dumps(condition), reason_code="waiting_for_approval",
                  timeout_at=int((time.time() + 86400) * 1000))
    signal = {"execution_id": execution, "waitpoint_id": waitpoint, "signal_name": "approved",
              "waitpoint_token": answer["Suspended"]["details"]["waitpoint_token"],
              "source_type": "person", "source_identity": "ann"}
    print(f"curl -H 'Content-Type: application/json' -d '{json.dumps(signal)}' "
          f"{URL}/v1/ops/deliver_signal", flush=True)


def think(task):
    handle, question = task["handle"], text_of(task.get("input_payload"))
    people = approved_by(task)
    if not people:
        for word in ("let", " me", " think\n"):
            call("append_frame", handle=handle, kind="stdout", bytes=bytes_of(word))
        if "budget" in task["tags"]:
            charged = call("report_usage", handle=handle, budget_id=task["tags"]["budget"],
                           custom=[{"dimension": "tokens", "amount": 300}],
                           dedup_key=task["attempt_id"])
            if "HardBreach" in charged:
                return call("fail", handle=handle, reason="out of tokens", failure_class="permanent")
        return ask_a_person(task["execution_id"], handle)
    return call("complete", handle=handle,
                result_payload=bytes_of(f"{question} Because. Approved by {people[0]}.\n"))


def keep_lease(handle, over):
    """Others take over what is not renewed: when this process dies, 30 s later."""
    while not over.wait(10):
        try:
            call("renew", handle=handle)
        except urllib.error.HTTPError:  # cancelled, or somebody else's by now
            return
        except OSError:  # the server is away for a moment
            pass


def work():
    me = f"agent-{os.getpid()}"
    print("working", flush=True)
    while True:
        try:
            claimed = call("claim_task", lane_ids=["questions"], worker_id="agent",
                           worker_instance_id=me, lease_ttl_ms=30000, max_wait_ms=20000)
        except (urllib.error.URLError, OSError):  # the server is away for a moment
            time.sleep(1)
            continue
        if "Claimed" not in claimed:
            continue
        task, over = claimed["Claimed"]["task"], threading.Event()
        threading.Thread(target=keep_lease, args=(task["handle"], over), daemon=True).start()
        try:
            think(task)
        except Exception as error:  # tried again as the task's policy says
            call("fail", handle=task["handle"], reason=repr(error), failure_class="transient")
        finally:
            over.set()


def ask(question):
    policy = {"retry_policy": {"max_retries": 3}, "timeout_policy": {"attempt_timeout_ms": 600000}}
    made = call("submit", lane_id="questions", execution_kind="question",
                input_payload=bytes_of(question), policy=json.dumps(policy))
    execution = made["Created"]["execution_id"]
    while "TimedOut" in call("wait_execution", execution_id=execution, timeout_ms=WAIT_MS):
        pass  # it may take days: a person is asked
    result = call("get_execution_result", execution_id=execution)
    print(text_of(result.get("payload")), end="")


if __name__ == "__main__":
    if sys.argv[1:] == ["work"]:
        work()
    elif len(sys.argv) == 3 and sys.argv[1] == "ask":
        ask(sys.argv[2])
    else:
        sys.exit(__doc__)
