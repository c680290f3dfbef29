"""A task function's submission in a database transaction is recorded only if the transaction commits."""

import pytest
from flowfabric import App, Task, TestApp

sqlalchemy = pytest.importorskip("sqlalchemy")


@pytest.mark.parametrize("first_commits", [False, True])
def test_a_replay_submits_again_only_after_a_rollback(first_commits: bool) -> None:
    app, engine = App("unused.db"), sqlalchemy.create_engine("sqlite://")
    mail, commits = app.task(name="mail")(lambda task: None), iter([first_commits, True, True])

    @app.task
    def order(task: Task) -> None:
        with engine.connect() as connection:
            mail.options(transaction=connection).submit()
            if next(commits):
                connection.commit()
        task.sleep("first", "1h")
        task.sleep("second", "1h")

    with TestApp(app) as test:
        run = order.submit()
        test.advance("3h")
        assert (run.status, len(list(app.runs(task="mail")))) == ("completed", 1)
