"""Random JSON through /v1/runs: runs.py PORT. Input and result must come back byte for byte.

runs.py --tables OPENAPI.json prints the routes with their members as doc/reference/http.md has them.
"""

import base64
import http.client
import json
import os
import random
import sys
from typing import Any

COUNT = 150
SPACES = ["", "", "", " ", "\n", "\t ", "\r\n"]
NUMBERS = ["0", "-0", "1.0", "1.10", "1e400", "-1E-7", "12345678901234567890123", "0.10000000000000000555111512312"]
TEXTS = ['""', '"a"', r'"\u0000"', r'"a\u0000b"', r'"\ud800"', r'"\/"', '"é€😀"', r'"\u00e9"', '"\x7f"', r'"\"\\"']


def value(dice: random.Random, depth: int) -> str:
    kind = dice.randrange(8 if depth else 5)
    space = dice.choice(SPACES)
    if kind < 2:
        return dice.choice(NUMBERS)
    if kind < 4:
        return dice.choice(TEXTS)
    if kind == 4:
        return dice.choice(["null", "true", "false"])
    items = [value(dice, depth - 1) for _ in range(dice.randrange(5))]
    if kind == 5:
        return "[" + space + ("," + space).join(items) + space + "]"
    names = [dice.choice(TEXTS) for _ in items]  # may contain duplicates
    members = [f"{name}{space}:{space}{item}" for name, item in zip(names, items, strict=True)]
    return "{" + space + ("," + space).join(members) + space + "}"


class Client:
    def __init__(self, port: str) -> None:
        self.connection = http.client.HTTPConnection("127.0.0.1", int(port), timeout=60)

    def ask(self, method: str, path: str, body: str | None = None) -> str:
        headers = {"Content-Type": "application/json"} if path.startswith("/v1/ops") else {}
        self.connection.request(method, path, body and body.encode(), headers)
        answer = self.connection.getresponse()
        text = answer.read().decode()
        if answer.status != 200:
            sys.exit(f"{method} {path} {body!r}: {answer.status} {text}")
        return text

    def operation(self, name: str, **arguments: Any) -> Any:
        return json.loads(self.ask("POST", f"/v1/ops/{name}", json.dumps(arguments)))


def there_and_back(server: Client, text: str, member: str = "input") -> None:
    run = json.loads(server.ask("POST", "/v1/runs", f'{{"kind": "echo", "{member}": {text}}}'))
    worker = {"worker_id": "w", "worker_instance_id": "w-1", "lease_ttl_ms": 60000}
    task = server.operation("claim_task", lane_ids=["echoes"], kinds=["echo"], **worker)["Claimed"]["task"]
    given = base64.b64decode(task["input_payload"])
    wanted = json.loads(text) if member == "text" else text
    if given != wanted.encode():
        sys.exit(f"a worker gets {given!r}, not {wanted!r}")
    said = {"result_encoding": task["payload_encoding"]} if len(text) % 2 == 0 else {}  # the encoding is optional
    server.operation("complete", handle=task["handle"], result_payload=task["input_payload"], **said)
    answer = server.ask("GET", f"/v1/runs/{run['id']}")
    if member == "text":
        same = json.loads(answer)["text"] == json.loads(answer)["result"] == wanted
    else:
        same = answer.endswith(f',"input":{text},"result":{text}}}')
    if not same:
        sys.exit(f"sent {text!r}, came back in {answer!r}")


def tables(document: dict[str, Any]) -> None:
    schemas = document["components"]["schemas"]
    for path, methods in document["paths"].items():
        for method, route in methods.items():
            if "runs" not in route["tags"]:
                continue
            rows = []
            body = route.get("requestBody", {}).get("content", {}).get("application/json", {}).get("schema", {})
            if "$ref" in body:
                schema = schemas[body["$ref"].rsplit("/", 1)[1]]
                rows += [(f"`{name}`", m["description"]) for name, m in schema["properties"].items()]
            elif body:
                rows.append(("the body", body["description"]))
            query = [p for p in route.get("parameters", []) if p["in"] == "query"]
            query = [p for p in query if p["name"] not in ("task", "kind")]  # the page describes them once
            rows += [(f"`?{p['name']}=`", p["schema"]["description"]) for p in query]
            heading = f"| `{method.upper()} {path}` | {route['summary']} |"
            if path in ("/v1/runs", "/v1/runs/{run}/retry"):
                print(f"{heading}\n|---|---|")
                print("".join(f"| {name} | {about} |\n" for name, about in rows))
            else:  # the page names the parameters, and leaves their descriptions to OpenAPI
                print(f"{heading} {', '.join(name for name, _ in rows) or 'none'} |\n")


def main() -> None:
    if sys.argv[1] == "--tables":
        with open(sys.argv[2], encoding="utf-8") as file:
            tables(json.load(file))
        return
    server = Client(sys.argv[1])
    seed = int(os.environ.get("FF_SEED", "1"))
    print(f"FF_SEED={seed}", flush=True)
    dice = random.Random(seed)
    for text in NUMBERS + TEXTS + ["[" * 200 + "]" * 200, '{"a":' * 200 + "null" + "}" * 200, '{"b":1,"a":2,"b":3}']:
        there_and_back(server, text)
    for text in ['""', '"7"', '"null"', r'"a\u0000b"', '"{}"', '" x\\n"']:
        there_and_back(server, text, "text")
    for _ in range(COUNT):
        there_and_back(server, value(dice, 5))


main()
