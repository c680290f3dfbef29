"""OpenTelemetry spans and trace propagation. The API is used only once the program has imported it."""

import functools
import importlib
import re
import sys
from collections.abc import Iterable, Mapping
from typing import Any

from ..version import VERSION

API = "opentelemetry.trace"
TRACEPARENT = re.compile(r"[0-9a-f]{2}-([0-9a-f]{32})-([0-9a-f]{16})-([0-9a-f]{2})")


def current_traceparent() -> str | None:
    if API not in sys.modules:
        return None
    span = load_tracing().trace.get_current_span().get_span_context()
    return f"00-{span.trace_id:032x}-{span.span_id:016x}-{span.trace_flags:02x}" if span.is_valid else None


class Tracing:
    def __init__(self) -> None:
        self.trace: Any = importlib.import_module(API)
        self.context: Any = importlib.import_module("opentelemetry.context")
        self._tracer = self.trace.get_tracer("flowfabric", VERSION)  # follows a provider that is set later
        self._has_provider = False

    def has_provider(self) -> bool:
        if not self._has_provider:  # a program can set it only once
            inactive = self.trace.ProxyTracerProvider, self.trace.NoOpTracerProvider
            self._has_provider = type(self.trace.get_tracer_provider()) not in inactive
        return self._has_provider

    def start_invocation(
        self, task: str, attributes: Mapping[str, object], traceparents: Iterable[str], is_linked: bool
    ) -> ActiveSpan:
        """Continues the submitter's trace, or with `is_linked` starts a trace that links to the submitters."""
        trace, parent = self.trace, self.context.Context()
        submitters = [span for text in traceparents if (span := self._parse(text))]
        links = [trace.Link(span) for span in submitters] if is_linked else None
        if submitters and not is_linked:
            parent = trace.set_span_in_context(trace.NonRecordingSpan(submitters[0]), parent)
        span = self._tracer.start_span(f"task {task}", parent, trace.SpanKind.CONSUMER, attributes, links)
        return ActiveSpan(self, span)

    def start_step(self, step: str, attributes: Mapping[str, object]) -> ActiveSpan:
        return ActiveSpan(self, self._tracer.start_span(f"step {step}", attributes=attributes))

    def _parse(self, traceparent: str) -> Any:
        if not (found := TRACEPARENT.match(traceparent)):
            return None
        flags = self.trace.TraceFlags(int(found[3], 16))
        span = self.trace.SpanContext(int(found[1], 16), int(found[2], 16), True, flags)
        return span if span.is_valid else None


class ActiveSpan:
    """The current span, from its creation until `end`."""

    def __init__(self, tracing: Tracing, span: Any) -> None:
        self._tracing = tracing
        self._span = span
        self._token = tracing.context.attach(tracing.trace.set_span_in_context(span))

    def end(self, outcome: str, failure: BaseException | None) -> None:
        span = self._span
        self._tracing.context.detach(self._token)
        try:
            if outcome != "completed":
                span.set_attribute("flowfabric.outcome", outcome)
            if failure is not None and span.is_recording():
                span.set_status(self._tracing.trace.StatusCode.ERROR, type(failure).__name__)
                span.record_exception(failure)
        finally:
            span.end()


@functools.cache
def load_tracing() -> Tracing:
    return Tracing()
