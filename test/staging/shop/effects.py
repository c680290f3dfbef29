"""Steps that record their executions in the ledger."""

import json
import os
import time
import uuid

POD = os.environ["SHOP_POD"]
LEDGER = os.open("ledger.jsonl", os.O_WRONLY | os.O_APPEND)


def record(kind, **fields):
    os.write(LEDGER, json.dumps({"kind": kind, "at": time.monotonic(), **fields}).encode() + b"\n")


def side_effect(task, key, step, limit=None, work=lambda token: time.sleep(0.1)):
    """Runs a step whose result is a new token for each execution. `limit` is a limit that must cover the execution."""
    token, asked = uuid.uuid4().hex, time.monotonic()

    def execute():
        began = time.monotonic()
        work(token)
        record("execution", key=key, step=step, token=token, limit=limit, pod=POD, asked=asked, began=began)
        return token

    saved = task.step(step, execute)
    record("result", key=key, step=step, token=token, saved=saved)
    return saved
