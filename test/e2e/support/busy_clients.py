"""busy_clients.py PORT FILE: clients send requests over persistent connections until FILE exists.

Prints the number of responses, and fails if a connection closed during a request. Being unable to connect
for a moment is not a failure, because no request was sent.
"""

import http.client
import json
import sys
import threading
import time
from collections import Counter
from pathlib import Path

port, end = int(sys.argv[1]), Path(sys.argv[2])
seen: Counter[str] = Counter()


def ask(pause: float) -> None:
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=60)
    body = json.dumps({"lane_id": "busy"})
    while not end.exists():
        try:
            connection.request("POST", "/v1/ops/submit", body, {"Content-Type": "application/json"})
            answer = connection.getresponse()
            answer.read()
            seen[str(answer.status)] += 1
        except ConnectionRefusedError:
            connection.close()
            time.sleep(0.02)
        except (http.client.HTTPException, OSError) as problem:
            connection.close()
            seen[type(problem).__name__] += 1
        time.sleep(pause)


threads = [threading.Thread(target=ask, args=(pause,)) for pause in (0, 0, 0.001, 0.01, 0.1)]
for thread in threads:
    thread.start()
for thread in threads:
    thread.join()
print(dict(seen))
sys.exit(set(seen) != {"200"})
