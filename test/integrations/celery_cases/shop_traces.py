"""The shop with OpenTelemetry, whose spans go to the ledger."""

from typing import Any

from opentelemetry import trace
from opentelemetry.instrumentation.celery import CeleryInstrumentor
from opentelemetry.sdk.trace import SpanProcessor, TracerProvider
from shop import app, ledger

__all__ = ["app"]


class LedgerProcessor(SpanProcessor):
    def on_end(self, span: Any) -> None:
        ledger.add("spans", [span.name, span.context.trace_id])


provider = TracerProvider()
provider.add_span_processor(LedgerProcessor())
trace.set_tracer_provider(provider)
CeleryInstrumentor().instrument()
