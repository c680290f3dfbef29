"""What a worker writes when its output is a file, as in a container."""

import sys
from pathlib import Path

from flowfabric import App
from servers import Daemon, running

MODULE = """
import logging.config
from flowfabric import App

logging.config.dictConfig({"version": 1})
app = App("shop.db")

@app.task
def greet(task):
    print("hello")
"""


def test_printed_lines_and_a_disabled_logger_are_visible(tmp_path: Path) -> None:
    (tmp_path / "shop.py").write_text(MODULE)
    worker = Daemon([sys.executable, "-m", "flowfabric", "work", "shop:app"], tmp_path, tmp_path / "log", lambda: True)
    worker.environment["PYTHONUNBUFFERED"] = ""
    with running(worker):
        App(tmp_path / "shop.db").remote("greet").submit().result(120)
        assert "hello\n" in worker.output()
        assert worker.output().count("disable_existing_loggers") == 1
