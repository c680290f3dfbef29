"""The JSON-RPC messages of ff mcp: versions, malformed and oversized requests, and seeded random ones."""

import json
import os
import random
import subprocess
from typing import Any

MESSAGE_MAX = 1 << 20
SEED = int(os.environ.get("FF_SEED", "47"))


def exchange(*lines: bytes, ending: bytes = b"\n") -> list[Any]:
    command = [os.environ["FF"], "mcp", "--url", "memory:"]
    output = subprocess.run(command, input=ending.join(lines), stdout=subprocess.PIPE, check=True, timeout=300).stdout
    return [json.loads(line) for line in output.split(b"\n")[:-1]]


def request(method: str, params: object = None, request_id: object = 1) -> bytes:
    return json.dumps({"jsonrpc": "2.0", "id": request_id, "method": method, "params": params}).encode()


def outcome(response: dict[str, Any]) -> tuple[object, int]:
    return response["id"], response.get("error", {}).get("code", 0)


def check_versions() -> None:
    known = ["2024-11-05", "2025-03-26", "2025-06-18", "2025-11-25"]
    responses = exchange(*(request("initialize", {"protocolVersion": one}) for one in [*known, "2099-01-01"]))
    assert [response["result"]["protocolVersion"] for response in responses] == [*known, "2025-11-25"]
    [rejected] = exchange(request("tools/list", {"_meta": {"io.modelcontextprotocol/protocolVersion": "2099-01-01"}}))
    assert outcome(rejected) == (1, -32022)
    assert sorted(rejected["error"]["data"]["supported"]) == [*known, "2026-07-28"]


def check_malformed_messages() -> None:
    cases = [
        (b"{", (None, -32700)),
        (b'{"id":3,"method":"\xff"}', (3, -32700)),
        (b"[]", (None, -32600)),
        (b'{"id":4,"method":"ping"}', (4, -32600)),
        (request("ping", request_id=None), (None, -32600)),
        (request("ping", request_id=1.5), (None, -32600)),
        (request("ping", []), (1, -32602)),
        (request("resources/list"), (1, -32601)),
        (request("tools/call"), (1, -32602)),
        (request("tools/call", {"name": "list_tasks", "arguments": []}), (1, -32602)),
        (request("tools/call", {"name": "list_tasks"}), (1, 0)),
    ]
    ignored = [b"", b'{"jsonrpc":"2.0","method":"notifications/initialized"}', b'{"jsonrpc":"2.0","id":9,"result":{}}']
    for ending in b"\n", b"\r\n":
        responses = exchange(*ignored, *(line for line, _ in cases), ending=ending)
        assert [outcome(response) for response in responses] == [expected for _, expected in cases], responses


def check_batches() -> None:
    notification = b'{"jsonrpc":"2.0","method":"notifications/initialized"}'
    call = request("tools/call", {"name": "list_tasks"}, 2)
    batches = [notification], [notification, call, b"[7]", call], [request("ping")] * 100, [request("ping")] * 101
    mixed, largest, too_large = exchange(*(b" [" + b", ".join(batch) + b"]" for batch in batches))
    assert [outcome(response) for response in mixed] == [(2, 0), (None, -32600), (2, 0)]
    assert (len(largest), outcome(too_large)) == (100, (None, -32600))


def check_size_limit() -> None:
    sizes = MESSAGE_MAX - 1, MESSAGE_MAX, MESSAGE_MAX + 1, 3 * MESSAGE_MAX, 100
    responses = exchange(*(request("ping").ljust(size) for size in sizes))
    assert [outcome(response) for response in responses] == [(1, 0), (1, 0), (1, -32600), (1, -32600), (1, 0)]


def random_value(rng: random.Random, depth: int = 0) -> Any:
    if depth < 3 and rng.random() < 0.4:
        items = [random_value(rng, depth + 1) for _ in range(rng.randrange(4))]
        return items if rng.random() < 0.5 else {rng.choice(["id", "method", "}", '"']): item for item in items}
    return rng.choice([None, True, -1.5e300, 2**70, "", '"},"id":', "\\", "é😀\0\n"])


def check_random_messages() -> None:
    """Whatever its field order, spacing and escapes, a request gets its own ID back. A cut one is a parse error."""
    rng = random.Random(SEED)
    lines, expected = [], []
    for _ in range(2000):
        request_id = rng.choice([rng.randrange(-(2**63), 2**63), f'é"\\{rng.random()}😀'])
        fields = [("jsonrpc", "2.0"), ("id", request_id), ("method", "ping"), ("params", {"x": random_value(rng)})]
        fields += [(name, random_value(rng)) for name in rng.sample(["i", "idx", "Method", ""], 2)]
        rng.shuffle(fields)
        space = rng.choice(["", " ", "\t "])
        separators = (f"{space},{space}", f"{space}:{space}")
        line = json.dumps(dict(fields), ensure_ascii=rng.random() < 0.5, separators=separators).encode()
        line = line.replace(b'"id"', b'"\\u0069d"') if rng.random() < 0.3 else line
        is_cut = rng.random() < 0.3
        lines.append(line[: rng.randrange(1, len(line))] if is_cut else line)
        expected.append(None if is_cut else {"jsonrpc": "2.0", "id": request_id, "result": {}})
    for line, wanted, response in zip(lines, expected, exchange(*lines), strict=True):
        assert response == wanted if wanted else response["error"]["code"] == -32700, (SEED, line, response)


check_versions()
check_malformed_messages()
check_batches()
check_size_limit()
check_random_messages()
