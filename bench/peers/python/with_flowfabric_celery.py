"""The application of with_celery.py, on FlowFabric's Celery adapter."""

import time
from typing import Any

from flowfabric import App

from . import with_celery

work = with_celery.work
store = App(with_celery.URL)


class Producer(with_celery.Producer):
    def wait_until_drained(self) -> float:
        with_celery.app.AsyncResult(self._ids[-1]).get()  # runs are claimed in order
        while store.client.call("query_executions", public_state="active", limit=1).body["executions"]:
            time.sleep(0.005)
        return time.time()

    def _wait(self, result: Any) -> int:
        return int(result.get())  # the server holds the request, so a short interval would only add requests
