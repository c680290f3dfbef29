"""Calls that a type checker must accept or reject. tool/check-lint fails if an `ignore` comment is unnecessary."""

from flowfabric import App, AsyncTask, Task, current_task

app = App("unused.db")


@app.task
def add(task: Task, a: int, b: int) -> int:
    return a + b


def call_the_undecorated_function() -> None:
    add.function(None, 2, b=3)
    add.function(None, 2, "3")  # type: ignore[arg-type]
    add.function(None, 2)  # type: ignore[call-arg]


async def ask(name: str, question: str) -> bool:
    task = current_task()
    assert isinstance(task, AsyncTask)
    return await task.approval(name, question)
