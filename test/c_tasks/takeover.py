"""A C worker joins the owner of its SQLite file, and takes the file over when that owner exits."""

import os
import signal
import subprocess
from pathlib import Path

from flowfabric import App
from servers import run_cases, until

from .shop import Shop


def owner_pid(folder: Path) -> int:
    return int(((folder / "shop.db.lock").read_text().split() or ["0"])[0])


def submit_and_serve(shop: Shop, order: str) -> None:
    shop.await_status(shop.ff("submit", "order", "--payload", f'"{order}"'), "awaiting_approval")
    assert shop.effects(order) == ["charge"]


def joins_an_embedded_server_and_outlives_it(folder: Path) -> None:
    shop, app = Shop(f"sqlite:{folder}/shop.db", folder), App(folder / "shop.db")
    try:
        app.count_runs()
        embedded = owner_pid(folder)
        shop.start_worker()
        submit_and_serve(shop, "order-1")
        assert owner_pid(folder) == embedded

        os.kill(embedded, signal.SIGKILL)
        until(lambda: owner_pid(folder) == shop.workers[0].pid, "the worker to take the file over")
        submit_and_serve(shop, "order-2")
        assert len(list(app.runs(task="order"))) == 2
    finally:
        shop.kill_workers()


def one_of_three_copies_takes_over_each_time(folder: Path) -> None:
    shop = Shop(f"sqlite:{folder}/shop.db", folder)
    try:
        for _ in range(3):
            shop.start_worker()
        for number, ending in enumerate([signal.SIGTERM, signal.SIGKILL]):
            [owner] = [worker for worker in shop.workers if worker.pid == owner_pid(folder)]
            owner.send_signal(ending)
            owner.wait()
            shop.workers.remove(owner)
            until(lambda: owner_pid(folder) in [worker.pid for worker in shop.workers], "another copy to take over")
            submit_and_serve(shop, f"order-{number}")
        shop.workers[0].terminate()
        assert shop.workers[0].wait() == 0
        assert not (folder / "shop.db.sock").exists()
    finally:
        shop.kill_workers()


def a_server_does_not_join(folder: Path) -> None:
    shop = Shop(f"sqlite:{folder}/shop.db", folder)
    try:
        shop.start_worker()
        command = [os.environ["FFSERVER"], "--listen", "127.0.0.1:0", "--store-url", shop.url]
        assert "store_busy" in subprocess.run(command, capture_output=True, text=True, timeout=120, check=False).stderr
    finally:
        shop.kill_workers()


run_cases([joins_an_embedded_server_and_outlives_it, one_of_three_copies_takes_over_each_time, a_server_does_not_join])
