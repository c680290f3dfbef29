"""Makes a Pydantic AI agent durable: add `FlowFabricDurability()` to its capabilities and run it in an async task."""

from .._util.extras import require_package

require_package("pydantic-ai-slim", at_least="2.82", tested="2.85", extra="pydantic-ai")

from .._agents.steps import StepOptions  # noqa: E402
from .._agents.stopped_questions import stopped_questions  # noqa: E402
from .capability import FlowFabricDurability  # noqa: E402
from .history import SaveHistory  # noqa: E402

__all__ = ["FlowFabricDurability", "SaveHistory", "StepOptions", "stopped_questions"]
