"""An append-only file of what tasks and clients did and saw. FlowFabric never touches it.

Each line is a JSON object with a `kind` and the time `at`, from the monotonic clock that all processes share. `key` is
the shop's own name for a run, so a duplicate run shows up as repeated steps.

execution    A step's function ran from `began` until `at` and returned `token`. The task reached the step at `asked`.
result       The call of a step returned `saved`. If the call ran the function, that execution has `token`.
outcome      A client found `token` in a run's result, as the value of `step`.
stream       A reader ended with `events`. The run's result was `token`, for `words` events.
rollback     The transaction that submitted `key` was rolled back.
cancellation The run `key` was asked to cancel, and ended as cancelled.
failure      The run `key`, whose task has an `after_failure` handler, failed.
loss         A failover may have lost the commits between `began` and `at`.
idle         `clients` waiting clients took the servers from `before` to `after` statements a second.
outage       In the phase `name`, healthy shards completed their first runs after `first_s`, and then `during` runs a
             second instead of `before`.
promotion    In the phase `name`, a replica was promoted at `began`, and writes had succeeded by `at`.
effect       In the embedded deployment, `pod` began to execute the only step of the run `key`.
kill         The `part` of `pod`, which is its worker, its engine or its whole machine, was ended abruptly.
latency      The call `name` lasted from `began` until `at`, including retries.
phase        The phase `name` lasted from `began` until `at`.
problem      A client or the test itself failed with `message`.
"""

import collections
import json
import os
import time
from types import SimpleNamespace


class Ledger:
    def __init__(self, folder):
        self._path = folder / "ledger.jsonl"
        self._descriptor = os.open(self._path, os.O_WRONLY | os.O_APPEND | os.O_CREAT, 0o644)

    def record(self, kind, **fields):
        os.write(self._descriptor, json.dumps({"kind": kind, "at": time.monotonic(), **fields}).encode() + b"\n")

    def read(self):
        """Returns the entries by kind. A process that is killed while it writes can leave the start of an entry."""
        entries = collections.defaultdict(list)
        for line in self._path.read_text().split("\n")[:-1]:
            entry = SimpleNamespace(**json.loads(line[line.rindex('{"kind"') :]))
            entries[entry.kind].append(entry)
        return entries
