"""Many clients with large requests, and requests for large answers, at a server that may have little memory.

usage: little_memory.py PORT PROCESS     Fails when anything is answered otherwise than with 200 or 429.
"""

import base64
import collections
import http.client
import json
import os
import pathlib
import random
import sys
import threading
from collections.abc import Callable
from typing import Any

PORT, PROCESS = int(sys.argv[1]), int(sys.argv[2])
LARGE = base64.b64encode(random.Random(1).randbytes(700 * 1024)).decode()
FRAME = base64.b64encode(b"f" * 60_000).decode()

answers: collections.Counter[tuple[str, str]] = collections.Counter()


def call(operation: str, **args: object) -> Any:
    """None: it was refused for want of room."""
    connection = http.client.HTTPConnection("127.0.0.1", PORT, timeout=120)
    try:
        connection.request("POST", f"/v1/ops/{operation}", json.dumps(args), {"Content-Type": "application/json"})
        answer = connection.getresponse()
        said = json.loads(answer.read())
        code = "ok" if answer.status == 200 else f"{answer.status} {said.get('code')}"
        answers[operation, code] += 1
        inner = list(said.values()) if isinstance(said, dict) else []
        named = len(inner) == 1 and isinstance(inner[0], dict)  # what stands below its outcome
        return (inner[0] if named else said) if answer.status == 200 else None
    except (OSError, http.client.HTTPException) as problem:
        answers[operation, type(problem).__name__] += 1
        return None
    finally:
        connection.close()


def crowd(count: int, work: Callable[[int], object]) -> None:
    threads = [threading.Thread(target=work, args=(n,)) for n in range(count)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()


def submit(lane: str) -> Callable[[int], object]:
    return lambda _: [call("submit", lane_id=lane, input_payload=LARGE) for _ in range(3)]


def claim(lane: str) -> Callable[[int], object]:
    def work(n: int) -> None:
        who = {"worker_id": "w", "worker_instance_id": f"w{n}", "lease_ttl_ms": 600_000}
        call("claim_tasks", lane_ids=[lane], max=1000, **who)

    return work


def main() -> int:
    crowd(100, submit("large"))
    crowd(60, claim("large"))
    call("submit", lane_id="frames")
    found = call("claim_tasks", lane_ids=["frames"], max=1, worker_id="w", worker_instance_id="w", lease_ttl_ms=600_000)
    task = found["tasks"][0]
    for _ in range(150):
        call("append_frame", handle=task["handle"], frame_type="t", bytes=FRAME)
    page = {"execution_id": task["execution_id"], "from": "start", "to": "end", "count_limit": 10_000}
    crowd(60, lambda _: call("read_stream", **page))
    small = call("submit", lane_id="small")
    status = pathlib.Path(f"/proc/{PROCESS}/status").read_text() if small else "gone"
    print(*(f"{operation}: {code} {count}" for (operation, code), count in sorted(answers.items())), sep="\n")
    print(*(line for line in status.splitlines() if line.startswith(("VmPeak", "VmHWM", "gone"))), sep="\n")
    fine = {"ok", "429 resource_exhausted"}
    return os.EX_OK if small and all(code in fine for _, code in answers) else 1


if __name__ == "__main__":
    sys.exit(main())
