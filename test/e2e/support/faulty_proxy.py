#!/usr/bin/env python3
"""A proxy that fails the first calls of each step command in the ways that infrastructure does.

usage: faulty_proxy.py PORT    of the server on 127.0.0.1; prints its own port, then each fault
"""

import collections
import http.client
import http.server
import json
import sys

SERVER = int(sys.argv[1])
FAULTS = [
    (429, b"slow down"),
    (502, b"<h1>Bad Gateway</h1>"),
    (429, b'{"code":"rate_limit_exceeded"}'),
    (500, b'{"code":"retry_exhausted"}'),
]
OPERATIONS = ("read_history", "save_step", "fail_step", "wait", "suspend")
calls: collections.Counter[str] = collections.Counter()


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def forward(self, body: bytes) -> tuple[int, bytes]:
        server = http.client.HTTPConnection("127.0.0.1", SERVER, timeout=60)
        server.request(self.command, self.path, body, dict(self.headers))
        response = server.getresponse()
        answer = response.status, response.read()
        server.close()
        return answer

    def respond(self) -> None:
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        operation = self.path.rpartition("/")[2]
        if operation == "apply_commands" and (commands := json.loads(body).get("commands")):
            operation = commands[0]["type"]
        calls[operation] += 1
        if operation in OPERATIONS and calls[operation] <= len(FAULTS):
            status, body = FAULTS[calls[operation] - 1]
            print(operation, status, flush=True)
        else:
            status, body = self.forward(body)
        self.send_response(status)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    do_GET = do_POST = respond

    def log_message(self, *_: object) -> None:
        pass


with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler) as proxy:
    print(proxy.server_port, flush=True)
    proxy.serve_forever()
