"""ff-server accepts and frames seeded random requests as llhttp, the parser of Node.js, does."""

import contextlib
import http.client
import json
import os
import random
import socket
import subprocess
from pathlib import Path

from servers import Daemon, free_port, is_listening, run_cases, running, serving

ECHO = """require("node:http").createServer((request, response) => {
  require("node:stream/consumers").text(request).then((body) => response.end(body), () => {});
}).listen(process.argv[1], "127.0.0.1");"""
# For each part of a request: valid forms, and forms that both parsers must reject.
PARTS = {
    "line": (
        ["POST {} HTTP/1.1", "\r\nPOST {} HTTP/1.1"],
        ["POST {} HTTP/1.x", "POST {}\0 HTTP/1.1", "POST\t{} HTTP/1.1"],
    ),
    "header": (
        ["A: b", "A:", "a-1:\t b ", "A: \xe9"],
        ["A : b", ": b", "A", "A: \0", "A: b\rc", "A(: b", "A: b\nC: d"],
    ),
    "length": (["{}", "00{}", " {} "], ["+{}", "-{}", "0x{}", "{0}, {0}", "", "{}\r\nContent-Length: 1"]),
    "coding": (["chunked", "Chunked "], ["chunked, gzip", "xchunked", "chunked\r\nContent-Length: 2"]),
    "size": (["{:x}", "{:X}", "00{:x}"], ["-{:x}", "0x{:x}", " {:x}", "{:x}\n", "{:x}g"]),
    "extension": (["", "", ";a", ";a=b;c=d", ';a="b;c"', ';a="b\\"c"'], [';a="b', ';a="b\\"', ";a=\x01", ";a\nb"]),
    "chunk end": (["\r\n"], ["\n", "x\r\n", "\r"]),
    "trailer": (["", "T: v\r\n", "T:\r\nU: a:b\r\n"], ["T\r\n", "T: v\r\nU\r\n", ": v\r\n", "T : v\r\n", "T: \0\r\n"]),
}


def random_request(chance, body, faults):
    """Adds the invalid forms that it uses to `faults`."""

    def pick(part):
        valid, invalid = PARTS[part]
        if faults or chance.random() > 0.08:
            return chance.choice(valid)
        faults.append((part, chance.choice(invalid)))
        return faults[0][1]

    head = [pick("line").format("/v1/runs"), "Host: localhost", pick("header"), "Content-Type: application/json"]
    if chance.random() < 0.3:
        return "\r\n".join([*head, f"Content-Length: {pick('length').format(len(body))}", "", body])
    cut = chance.randrange(1, len(body))
    chunks = [
        f"{pick('size').format(len(it))}{pick('extension')}\r\n{it}{pick('chunk end')}"
        for it in (body[:cut], body[cut:])
    ]
    return "\r\n".join([*head, f"Transfer-Encoding: {pick('coding')}", "", f"{''.join(chunks)}0", pick("trailer"), ""])


def response_to(port, request):
    """Returns the response's JSON, or None if the server has rejected the request."""
    with socket.create_connection(("127.0.0.1", port), timeout=120) as connection:
        connection.sendall(request.encode("latin-1"))
        with contextlib.closing(http.client.HTTPResponse(connection)) as response:
            response.begin()
            return None if response.status == 400 else json.loads(response.read())


def both_parsers_agree(work):
    port, chance, tried = free_port(), random.Random(int(os.environ.get("FF_SEED", "1"))), set()
    echo = Daemon([f"{NODE}/node", "-e", ECHO, str(port)], work, work / "node.log", lambda: is_listening(port))
    with running(echo), serving("memory:", work) as server:
        while len(tried) < sum(len(invalid) for _, invalid in PARTS.values()):
            task, faults = f"task-{chance.randrange(20)}", []
            request = random_request(chance, json.dumps({"task": task}), faults)
            ours, theirs = response_to(server.port, request), response_to(port, request)
            if ours:
                ours = response_to(server.port, f"GET /v1/runs/{ours['id']} HTTP/1.1\r\nHost: localhost\r\n\r\n")
            tasks = [response and response["task"] for response in (ours, theirs)]
            assert tasks == [None if faults else task] * 2, (request, ours, theirs)
            tried.update(faults)


if __name__ == "__main__":
    NODE = subprocess.check_output(Path(os.environ["SOURCE_DIR"], "tool/node-path"), text=True).strip()
    run_cases([both_parsers_agree])
