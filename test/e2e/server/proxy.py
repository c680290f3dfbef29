#!/usr/bin/env python3
"""A proxy before a server that answers in turn as proxies may: with something said first, without a length, in chunks.

usage: proxy.py PORT [SECONDS]    of the server on 127.0.0.1; prints its own. Lists take so long
"""

import http.client
import http.server
import itertools
import sys
import time

SERVER = int(sys.argv[1])
SLOW = float(sys.argv[2]) if len(sys.argv) > 2 else 0.0
EARLY = b"HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 103 Early Hints\r\nLink: </style.css>; rel=preload\r\n\r\n"
forms = itertools.cycle(["early", "endless", "chunked"])


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def forward(self) -> None:
        length = int(self.headers.get("Content-Length", 0))
        server = http.client.HTTPConnection("127.0.0.1", SERVER, timeout=60)
        server.request(self.command, self.path, self.rfile.read(length), dict(self.headers))
        answer = server.getresponse()
        body = answer.read()
        if self.path.endswith("/query_executions"):
            time.sleep(SLOW)
        server.close()
        form = next(forms)
        if form == "early":
            self.wfile.write(EARLY)
        self.send_response(answer.status)
        self.send_header("Content-Type", "application/json")
        if form == "early":
            self.send_header("Content-Length", str(len(body)))
        elif form == "chunked":
            self.send_header("Transfer-Encoding", "chunked")
            parts = [part for part in (body[:7], body[7:]) if part]
            body = b"".join(b"%x  \r\n%s\r\n" % (len(part), part) for part in parts) + b"0 \r\n\r\n"
        self.close_connection = form == "endless"
        self.end_headers()
        self.wfile.write(body)

    do_GET = do_POST = forward

    def log_message(self, *_: object) -> None:
        pass


with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler) as proxy:
    print(proxy.server_port, flush=True)
    proxy.serve_forever()
