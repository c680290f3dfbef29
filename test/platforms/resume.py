"""A run that crashes after its first step if the action is `crash`, and otherwise runs to its end.

usage: resume.py STORE ACTION [LEASE]
"""

import os
import sys

from flowfabric import App, Task

app = App(sys.argv[1])


@app.task()
def order(task: Task, city: str) -> str:
    task.step("charge", print, "charged", flush=True)
    task.sleep("saved", "10ms")
    if sys.argv[2] == "crash":
        os.kill(os.getpid(), 9)
    return city


with app.worker(lease=sys.argv[3] if len(sys.argv) > 3 else "6s"):
    assert order.options(key="order-1").submit("Zürich").result(timeout=300) == "Zürich"
print("shipped")
