"""A worker closes its waiting claim when its tasks change, and repeats it to recover runs that it never received."""

import threading

from flowfabric import TestApp
from flowfabric.runtime.protocol.link import Link
from helpers import until


def test_a_stale_lease_from_a_repeated_claim_does_not_displace_the_run(monkeypatch):
    claimed, sent, calls = [], [], []
    proceed = threading.Event()
    request = Link.request

    def respond_with_a_stale_lease(link, name, body, *args, **options):
        response = request(link, name, body, *args, **options)
        if name == "commands":
            sent.append(body)
        elif name == "claim" and "wait_ms" in body:
            claimed.extend(response["runs"])
        elif name == "claim" and len(claimed) == 2:
            return {"runs": [{**claimed[1], "lease": claimed[0]["lease"]}]}
        return response

    monkeypatch.setattr(Link, "request", respond_with_a_stale_lease)
    with TestApp() as app:

        @app.task
        def hold(task, blocks):
            calls.append(blocks)
            return blocks and proceed.wait(120)

        assert hold.submit(False).result(timeout=120) is False
        run = hold.submit(True)
        until(lambda: len(calls) == 2)

        def redefine_until_released():
            app.tasks.pop("other", None)
            app.task(name="other")(lambda task: None)
            app.connect()
            return len(calls) > 2 or any('"release"' in body for body in sent)

        until(redefine_until_released)
        proceed.set()
        assert calls == [False, True]
        assert run.result(timeout=120) is True
