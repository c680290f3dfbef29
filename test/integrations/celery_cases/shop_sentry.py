"""The shop with Sentry, whose events go to the ledger instead of a server."""

from typing import Any

import sentry_sdk
from sentry_sdk.integrations.celery import CeleryIntegration
from shop import app, ledger

__all__ = ["app"]


class LedgerTransport(sentry_sdk.Transport):
    def capture_envelope(self, envelope: Any) -> None:
        if event := envelope.get_event():
            ledger.add("sentry", [event["exception"]["values"][-1]["type"], event["transaction"]])


sentry_sdk.init(
    "http://key@127.0.0.1/1", transport=LedgerTransport, integrations=[CeleryIntegration()], default_integrations=False
)
