"""Makes an agent of the OpenAI Agents SDK durable: run it with `DurableRunner` in an async task."""

from .._util.extras import require_package

require_package("openai-agents", at_least="0.28", tested="0.30", extra="openai-agents")

from .._agents.steps import StepOptions  # noqa: E402
from .._agents.stopped_questions import stopped_questions  # noqa: E402
from .recovery import recover_stopped_turns  # noqa: E402
from .runner import DurableRunner  # noqa: E402

__all__ = ["DurableRunner", "StepOptions", "recover_stopped_turns", "stopped_questions"]
