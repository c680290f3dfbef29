"""The task of the embedded deployment in Python. till.cjs has the same task.

usage: till.py work SLOTS | till.py count
"""

import os
import signal
import sys
import time
from pathlib import Path

from effects import POD, record
from flowfabric import App

app = App(os.environ["SHOP_STORE"])


def charge(key: str) -> None:
    """The first execution lasts until the test opens its gate."""
    reached = Path(f"{key}.reached")
    is_first = not reached.exists()
    record("effect", key=key, pod=POD)
    reached.touch()
    while is_first and not Path(f"{key}.open").exists():
        time.sleep(0.1)


@app.task(name="sale-python", queue="python")
def sale(task, key: str) -> None:
    task.step("charge", charge, key)


if __name__ == "__main__":
    match sys.argv[1:]:
        case ["work", slots]:
            signal.signal(signal.SIGTERM, lambda *_: sys.exit())
            with app.worker(threads=int(slots), grace="10m"):
                while True:
                    time.sleep(1)
        case ["count"]:
            app.count_runs()
