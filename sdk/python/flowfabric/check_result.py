"""The outcome of replaying one run."""

import dataclasses
from typing import Literal

type Verdict = Literal["ok", "changed", "raises", "undecodable"]


@dataclasses.dataclass(frozen=True)
class CheckResult:
    """Whether the local code can resume a run. `App.check` returns one for each run.

    Attributes:
        run_id: The run's ID.
        task: The name of its task.
        verdict: The first of these that applies. `"undecodable"`: the input or a saved value no longer fits its type.
            `"raises"`: the code raises an error that the run didn't, or takes over 10 seconds. `"changed"`: the code
            skips a saved or open step, or uses it as another kind. `"ok"`: the code reaches every stored step.
        step: The name of the step that was skipped, reused or undecodable, or `None`.
        message: An explanation. With `"ok"`, it is empty unless the run named a queue that no task of the app uses.
    """

    run_id: str
    task: str
    verdict: Verdict
    step: str | None = None
    message: str = ""
