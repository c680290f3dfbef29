"""The Flask middleware of the web services guide."""

from pathlib import Path

import pytest
from flowfabric import App, Task, TestApp, current_step

flask = pytest.importorskip("flask")
flask_sqlalchemy = pytest.importorskip("flask_sqlalchemy")

GUIDE = Path(__file__).resolve().parents[3] / "doc/guides/web-services.md"


def test_an_immediate_retry_does_not_commit_the_failed_attempts_rows() -> None:
    app, flask_app = App("never-opened.db"), flask.Flask(__name__)
    flask_app.config["SQLALCHEMY_DATABASE_URI"] = "sqlite://"
    db = flask_sqlalchemy.SQLAlchemy(flask_app)
    attempts = db.Table("attempts", db.Column("number", db.Integer))
    middleware = GUIDE.read_text().partition("## Flask")[2].partition("```pyi")[2].partition("```")[0]
    exec(middleware, {"app": app, "flask_app": flask_app, "db": db})

    def insert() -> None:
        db.session.execute(attempts.insert().values(number=current_step().attempt))
        if current_step().retries_left:
            raise ConnectionError
        db.session.commit()

    @app.task(retries=1, backoff=[0])
    def save(task: Task) -> list[int]:
        task.step("insert", insert)
        return list(db.session.scalars(attempts.select()))

    with flask_app.app_context(), TestApp(app):
        db.create_all()
        assert save.run() == [1]
        db.engine.dispose()
