"""A report at 02:30 every night, including the night when daylight saving time skips from 02:00 to 03:00."""

from flowfabric import App, Task, TestApp

app = App("reports.db")


def collect() -> dict[str, int]:
    return {"orders": 17, "refunds": 2}


@app.cron("30 2 * * *", zone="Europe/Berlin")
@app.task(retries=3)
def report(task: Task) -> None:
    numbers = task.step("collect", collect)
    task.step("mail", print, *(f"{count} {what}" for what, count in numbers.items()), sep=", ")


if __name__ == "__main__":
    # Fast-forwards through four nights. To use the real clock, run `python -m flowfabric work nightly:app`.
    with TestApp(app, start="2027-03-26T12:00:00Z") as test:
        test.advance(days=4)
