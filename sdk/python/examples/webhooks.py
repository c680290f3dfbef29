"""Webhooks in FastAPI. Each request returns immediately, and duplicate deliveries share one run through its key.

Start it with: uvicorn webhooks:web
"""

from fastapi import FastAPI
from flowfabric import App, Task

app = App("hooks.db")
web = FastAPI(lifespan=app.lifespan)  # runs a worker in the same process


def add_to_books(cents: int) -> str:
    return f"{cents} cents are in the books"


@app.task(retries=10)
def paid(task: Task, payment: str, cents: int) -> str:
    if cents >= 100_000 and not task.approval("large", f"Approve payment {payment}?"):
        return "rejected"
    return task.step("book", add_to_books, cents)


@web.post("/paid/{payment}")
def receive_payment(payment: str, cents: int) -> dict[str, str]:
    return {"run": paid.options(key=payment).submit(payment, cents).id}


@web.post("/paid/{payment}/answer")
def answer(payment: str, right: bool) -> None:
    run = paid.find(payment)
    run.approve("large") if right else run.reject("large")


@web.get("/paid/{payment}")
async def get_result(payment: str) -> dict[str, str]:
    return {"result": await paid.find(payment)}
