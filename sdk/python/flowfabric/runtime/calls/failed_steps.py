"""The steps of a failed run, as its `after_failure` handler reads them."""

from collections.abc import Callable, Iterable
from typing import Any

from ..._encryption.keyring import Keyring
from ..._encryption.responses import decrypt_step
from ...errors import DecryptionFailed, FlowFabricError
from ...failure_annotations import annotate_failure
from ..machine.history import Fields, Step, StepId


class FailedSteps:
    """Values are decrypted on demand, because a damaged value may be why the run has failed."""

    def __init__(
        self,
        keys: Keyring,
        steps: Iterable[Fields] = (),
        problem: FlowFabricError | None = None,
        on_missing_key: Callable[[DecryptionFailed], None] | None = None,
    ) -> None:
        """`problem` is why the steps could not be read. It matters only to a handler that needs them."""
        self._keys = keys
        self._steps = {(step["name"], step.get("key", "")): step for step in steps}
        self._problem = problem
        self._on_missing_key = on_missing_key
        self.last: int = max((step.get("seq", 0) for step in self._steps.values()), default=0)

    def result(self, name: str, key: str, kind: Any) -> Any:
        fields = self._loaded().get((name, key))
        if fields is None or fields["state"] != "completed":
            return None
        try:
            return Step(decrypt_step(self._keys, fields)).step_result(kind, f"step {name}")
        except DecryptionFailed as problem:
            if problem.missing_key and self._on_missing_key:
                self._on_missing_key(problem)
            raise

    def keys_of(self, name: str) -> list[str]:
        return [key for other, key in self._loaded() if other == name]

    def _loaded(self) -> dict[StepId, Fields]:
        if self._problem:
            raise annotate_failure(self._problem, retryable=False)
        return self._steps
