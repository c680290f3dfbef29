"""A fan-out that one SDK starts and another finishes, as in a rolling deploy or a rollback.

usage: mixed_fan_out.py start|finish
"""

import sys
import time

from flowfabric import App, Task

app = App("albums.db", strict=1)


@app.task()
def resize(task: Task, photo: str) -> str:
    return photo


@app.task()
def album(task: Task) -> list[str]:
    photos = task.all("resize", [resize.call(photo) for photo in "abc"])
    task.signal("publish")
    return photos


with app.worker():
    run = album.options(key="album").submit()
    if sys.argv[1] == "start":
        while run.status != "awaiting_signal":
            time.sleep(0.05)
    else:
        run.signal("publish")
        assert run.result(60) == ["a", "b", "c"]
