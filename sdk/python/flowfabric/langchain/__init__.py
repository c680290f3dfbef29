"""Makes LangChain agents and LangGraph graphs durable: wrap one with `durable`, and run it in an async task."""

from .._util.extras import require_package

require_package("langchain", at_least="1.3", tested="1.7", extra="langchain")
require_package("langgraph", at_least="1.2.4", tested="1.3", extra="langchain")

from .._agents.steps import StepOptions  # noqa: E402
from .._agents.stopped_questions import stopped_questions  # noqa: E402
from .graph import DurableGraph, durable  # noqa: E402
from .middleware import FlowFabricMiddleware  # noqa: E402
from .nodes import as_step  # noqa: E402

__all__ = ["DurableGraph", "FlowFabricMiddleware", "StepOptions", "as_step", "durable", "stopped_questions"]
