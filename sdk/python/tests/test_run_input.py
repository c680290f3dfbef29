"""A client can read the input of a run."""

import asyncio
import datetime

from flowfabric import App, Task, TestApp


def test_the_input_is_plain_json() -> None:
    app = App("unused.db")

    @app.task
    def remind(task: Task, day: datetime.date, names: list[str]) -> None:
        pass

    with TestApp(app):
        run = remind.submit(datetime.date(2030, 1, 2), names=["é"])
        assert run.input() == asyncio.run(run.ainput()) == {"day": "2030-01-02", "names": ["é"]}
        assert app.remote("elsewhere").submit([1, None]).input() == [1, None]
