"""Sends values at and above the limit of 16 MiB: large_values.py PORT SOCKET."""

import base64
import http.client
import json
import random
import socket
import sys
import time
from typing import Any

LIMIT = 16 << 20
BODY_LIMIT = 64 << 20
VALUE = base64.b64encode(random.Random(1).randbytes(LIMIT)).decode()
JSON = {"Content-Type": "application/json"}


def connect(*, local: bool = False) -> http.client.HTTPConnection:
    connection = http.client.HTTPConnection("127.0.0.1", int(sys.argv[1]), timeout=120)
    if local:
        connection.sock = socket.socket(socket.AF_UNIX)
        connection.sock.connect(sys.argv[2])
    return connection


def request(path: str, body: Any = None, *, status: int = 200, local: bool = False) -> Any:
    connection = connect(local=local)
    encoded = json.dumps(body).encode() if isinstance(body, dict) else body
    connection.request("GET" if body is None else "POST", path, encoded, JSON)
    response = connection.getresponse()
    text = response.read()
    connection.close()
    assert response.status == status, (path, response.status, text[:300])
    return json.loads(text)


def claim(queue: str, *, local: bool = False) -> Any:
    worker = {"worker_id": "w", "worker_instance_id": "w-1", "lease_ttl_ms": 600_000}
    return request("/v1/ops/claim_task", {"lane_ids": [queue], **worker}, local=local)["Claimed"]["task"]


def check_operations() -> None:
    request("/v1/ops/submit", {"lane_id": "ops", "input_payload": VALUE})
    task = claim("ops")
    assert task["input_payload"] == VALUE
    request("/v1/ops/save_step", {"handle": task["handle"], "name": "large", "result": VALUE})
    step = request("/v1/ops/read_step", {"execution_id": task["execution_id"], "name": "large"})
    assert step["step"]["result"] == VALUE
    completion = {"handle": task["handle"], "result_payload": VALUE}
    request(f"/v1/executions/{task['execution_id']}/attempt/complete", completion)
    assert request("/v1/ops/get_execution_result", {"execution_id": task["execution_id"]})["payload"] == VALUE


def check_batches_and_schedules() -> None:
    large, small = ({"lane_id": "batch", "input_payload": value} for value in (VALUE, "eA=="))
    request("/v1/ops/create_executions", {"items": [large, small]})
    task = claim("batch")
    assert task["input_payload"] == VALUE
    request("/v1/ops/complete_many", {"items": [{"handle": task["handle"], "result_payload": VALUE}]})
    assert request("/v1/ops/get_execution_result", {"execution_id": task["execution_id"]})["payload"] == VALUE
    error = request("/v1/ops/create_executions", {"items": [large, large]}, status=400)
    assert "8388608 bytes per call" in error["detail"], error

    schedule = {"name": "large", "expression": "@yearly", "execution_kind": "large", "lane_id": "scheduled"}
    request("/v1/ops/put_schedule", {**schedule, "input_payload": VALUE})
    request("/v1/ops/run_schedule", {"name": "large"})
    assert claim("scheduled")["input_payload"] == VALUE


def check_socket() -> None:
    request("/v1/submit", {"lane_id": "socket", "input_payload": VALUE}, status=201, local=True)
    assert claim("socket", local=True)["input_payload"] == VALUE


def check_runs() -> None:
    text = "é" * (LIMIT // 2)  # three times as large once it is escaped
    run = request("/v1/runs", {"task": "text", "text": text})
    assert request(f"/v1/runs/{run['id']}")["text"] == text
    error = request("/v1/runs", {"task": "json", "input": "a" * (LIMIT - 1)}, status=400)  # its quotes count
    assert error["code"] == "payload_too_large", error
    request("/v1/runs", b'{"task": "padded"}'.ljust(BODY_LIMIT))


def begin_largest_upload() -> socket.socket | None:
    """Returns the connection if the server admits the body with "100 Continue", and None if it responds with 429."""
    upload = socket.create_connection(("127.0.0.1", int(sys.argv[1])), 120)
    head = f"POST /v1/runs HTTP/1.1\r\nHost: localhost\r\nExpect: 100-continue\r\nContent-Length: {BODY_LIMIT}\r\n\r\n"
    upload.sendall(head.encode())
    status = upload.recv(4096).split()[1]
    if status == b"100":
        return upload
    upload.close()
    assert status == b"429", status
    return None


def check_bounded_memory() -> None:
    error = request("/v1/ops/submit", b'{"input_payload": [' + b"0," * (5 << 20) + b"0]}", status=422)
    assert "base64" in error["detail"], error
    error = request("/v1/runs", b'{"task": "x", "limits": [' + b"0," * (1 << 20) + b"0]}", status=422)
    assert "limits: must be at most 1048576 bytes" in error["error"], error

    # Four bodies of the largest size use up the budget. An earlier request can still hold its share for a moment after
    # its response has arrived, so a rejected upload is repeated.
    uploads: list[socket.socket] = []
    deadline = time.monotonic() + 60
    while len(uploads) < 4:
        assert time.monotonic() < deadline, f"only {len(uploads)} of 4 uploads were admitted"
        if upload := begin_largest_upload():
            uploads.append(upload)
        else:
            time.sleep(0.05)
    assert begin_largest_upload() is None
    request("/v1/runs", iter([b'{"task": ', b'"small and chunked"}']))
    request("/v1/runs", iter([b'{"task": "large and chunked"}'.ljust(100_000)]), status=429)
    for upload in uploads:
        upload.close()


check_operations()
check_batches_and_schedules()
check_socket()
check_runs()
check_bounded_memory()
