"""The shop with a Request class, remote commands, and bootsteps like those of liveness probes."""

from typing import Any

from celery import bootsteps
from celery.worker.control import control_command, inspect_command
from celery.worker.request import Request
from shop import app, ledger


class RecordingRequest(Request):
    def on_accepted(self, *args: Any) -> None:
        ledger.add(f"{self.id}.request", "accepted")
        super().on_accepted(*args)

    def on_timeout(self, soft: bool, timeout: float) -> None:
        ledger.add(f"{self.id}.request", f"timeout after {timeout}")
        super().on_timeout(soft, timeout)

    def on_failure(self, info: Any, *args: Any, **options: Any) -> None:
        ledger.add(f"{self.id}.request", info.type.__name__)
        super().on_failure(info, *args, **options)


@app.task(name="shop.call_with_request", Request=RecordingRequest)
def call_with_request(name: str, *args: Any) -> Any:
    return app.tasks[f"shop.{name}"].run(*args)


class Liveness(bootsteps.StartStopStep):
    requires = ("celery.worker.components:Timer",)

    def start(self, worker: Any) -> None:
        self.entry = worker.timer.call_repeatedly(0.1, ledger.add, ("alive",))

    def stop(self, worker: Any) -> None:
        self.entry.cancel()
        ledger.add("bootsteps", "stopped")


class Queues(bootsteps.StartStopStep):
    requires = ("celery.worker.consumer.tasks:Tasks",)

    def start(self, consumer: Any) -> None:
        ledger.add("bootsteps", [queue.name for queue in consumer.task_consumer.queues])


app.steps["worker"].add(Liveness)
app.steps["consumer"].add(Queues)


@control_command()
def restock(_state: Any, count: int) -> dict[str, int]:
    return {"ok": ledger.add("stock", count)}


@inspect_command()
def stock(_state: Any) -> list[int]:
    return ledger.read("stock")
