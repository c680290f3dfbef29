"""An import that resumes after a crash. Each chunk of rows is a step, and `ff get` shows the progress."""

import sqlite3

from flowfabric import App, Task

app = App("imports.db")
CHUNK = 500


def insert(first: int) -> int:
    """Idempotent, because the step runs again if the worker crashes after this commit and before the step is saved."""
    with sqlite3.connect("customers.db") as target:
        target.execute("CREATE TABLE IF NOT EXISTS customer (id INTEGER PRIMARY KEY, name TEXT)")
        rows = [(number, f"customer {number}") for number in range(first, first + CHUNK)]
        target.executemany("INSERT OR REPLACE INTO customer VALUES (?, ?)", rows)
    return len(rows)


@app.task(retries=5)
def import_customers(task: Task, count: int) -> int:
    done = 0
    for first in range(0, count, CHUNK):
        done += task.options(key=first).step("insert", insert, first)
        task.progress(100 * done // count, f"{done} customers")
    return done


if __name__ == "__main__":
    with app.worker():
        run = import_customers.options(key="customers of May").submit(5000)  # the key prevents a duplicate run
        print(run.result(), "customers")
