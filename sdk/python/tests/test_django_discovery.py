"""What a worker imports of a Django project."""

import os
import subprocess
import sys
from pathlib import Path

import pytest
from flowfabric import App

pytest.importorskip("django")

JOBS = """
import sys
from flowfabric import App

app = App("runs.db")

def imported(task):
    return [name for name in ("books.tasks", "receivers") if name in sys.modules]

app.task(name="plain")(imported)
app.task(name="isolated", isolation="process")(imported)
"""


def test_the_urlconf_and_the_tasks_modules(tmp_path: Path) -> None:
    expected = ["books.tasks", "receivers"]
    (tmp_path / "books").mkdir()
    files = {
        "settings.py": 'ROOT_URLCONF = "urls"\nINSTALLED_APPS = ["books", "django.contrib.humanize"]',
        "urls.py": "import receivers",
        "receivers.py": "",
        "books/__init__.py": "",
        "books/tasks.py": "from jobs import app",
        "jobs.py": JOBS,
    }
    for name, text in files.items():
        (tmp_path / name).write_text(text)
    app, command = App(tmp_path / "runs.db"), [sys.executable, "-m", "flowfabric", "work", "jobs:app"]
    with subprocess.Popen(command, cwd=tmp_path, env=os.environ | {"DJANGO_SETTINGS_MODULE": "settings"}) as worker:
        try:
            assert [app.remote(name).submit().result(120) for name in ("plain", "isolated")] == [expected] * 2
        finally:
            worker.terminate()
