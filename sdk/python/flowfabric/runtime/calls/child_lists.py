"""Matches the items of a list in `task.all` to the children that earlier invocations have started.

A child's step key is the index that its item had. As long as the list has the digest that is stored with those steps,
that is all it takes. Otherwise, the items are matched by their inputs.
"""

import itertools
import json
from collections import defaultdict, deque
from collections.abc import Iterable, Sequence
from typing import Any, NamedTuple

from ..._codec.deep_json import loads
from ..._codec.values import ENCODER
from ...call import Call
from ...errors import BadValue, DecryptionFailed
from ..execution.session import Session
from ..machine.history import Fields, Step, StepId, read_value
from ..machine.input_fields import ReshapedInputs, digest_fields
from ..machine.invocation import Invocation
from ..machine.operations import Machine, Operation
from .child_dicts import TAG_PREFIX
from .unscoped_children import child_key, scoped_key

MAY_CHANGE = "may change:"  # the server's digest after a retry that may have changed the inputs


class StartedChild(NamedTuple):
    task: str
    input: str | None  # JSON text, or None if the child has been deleted, edited or continued as new


class ReadChildren(Operation):
    """Reads the inputs of started children. Its outcome precedes all others, so its duration decides no race."""

    is_ordered = is_withdrawable = False
    is_cleanup = True

    def __init__(self, run: Invocation, name: str) -> None:
        super().__init__("step", "", "")
        self.step_ids = ()
        self.children: dict[str, StartedChild] = {}
        self._run = run
        self._name = name
        self._position = 0

    def update(self, machine: Machine, step_id: StepId, step: Step | None) -> None:
        machine.schedule(self)

    def start(self, machine: Machine) -> None:
        self._run.send_request("read_children", {"name": self._name, "position": self._position}, self._read_page)

    def _read_page(self, result: Fields) -> None:
        run, page = self._run, result.get("children", ())
        self._position += len(page)
        try:
            for child in page:
                value = run.keys.decrypt(read_value(child, "input"), f"input of {self._name}")
                text = None if child.get("input_unknown") else ENCODER.encode(value)
                self.children[child.get("key", "")] = StartedChild(child.get("task", ""), text)
        except DecryptionFailed as problem:
            run.end_undecryptable(problem)
            return
        if "error" in result:
            self.check_result(run, result)
        elif result.get("more"):
            self.start(run)
        else:
            run.resolve(self, 0)


class ChildList:
    """`keys` has each item's step key, `omitted` the children without an item, and `digest` is for new children."""

    def __init__(self, session: Session, name: str, scope: str, calls: Sequence[Call[Any]]) -> None:
        self._session = session
        self._run = session.invocation
        self._name = name
        self._scope = scope
        self._calls = calls
        self._prefix, self._hash = digest_inputs(self._run, calls)
        self.digest = f"{self._prefix}:{len(calls)}:{self._hash}"
        self.keys = [child_key(session, name, scope, key) if scope else key for key in map(str, range(len(calls)))]
        self.omitted: dict[str, StartedChild] = {}
        self._index_keys = self.keys

    def may_have_changed(self) -> bool:
        run = self._run
        if not run.is_live or not ("history" in run.claim or run.claim.get("retried")):
            return False
        steps = [self._step(index) for index in range(len(self._calls) + 1)]
        digests = {step.inputs_digest for step in steps if step}
        if MAY_CHANGE in digests:
            return False
        if not digests <= {self.digest, f"{self._prefix}:{self._hash}"}:  # protocol 1 stored no size
            return True
        return bool(run.claim.get("retried")) and not (self._calls and all(steps[:-1]))

    def match(self, listed: dict[str, StartedChild]) -> None:
        started: dict[int, StartedChild] = {}
        for index in itertools.count():
            if not (child := listed.get(self._key(index))) or not (self._step(index) or self._is_cleared(index)):
                break
            started[index] = child
        digests = [step.inputs_digest for step in map(self._step, started) if step and step.inputs_digest]
        size = max(map(size_in, digests), default=max(len(self._calls), len(started)))
        places = self._match_inputs(started)
        new = [item for item in range(len(self._calls)) if item not in places]
        omitted = sorted(started.keys() - places.values())
        has_grown = len(started) + len(new) > size
        if has_grown:  # corrected inputs replace the children that a retry has cleared, which would resume unchanged
            omitted = [index for index in omitted if not self._is_cleared(index)]
        if has_grown and self._resumes_pending_rows(places.values(), omitted):
            size = len(started) + len(new)
        elif new and omitted and has_grown:
            if not self._run.is_lenient():
                problem = f"item {new[0]} has a new input, and no item has the input of child {omitted[0]}"
                raise self._session.fail_run(BadValue(self._name, problem, "compute the inputs in a step"))
            places.update(zip(new, omitted, strict=False))
            new, omitted = new[len(omitted) :], omitted[len(new) :]
        places.update(zip(new, itertools.count(len(started))))
        if omitted or set(digests) - {self.digest} or any(item != index for item, index in places.items()):
            self.digest = f"{self._prefix}:{size}:moved"
        self.keys = [self._key(places[item]) for item in range(len(self._calls))]
        self.omitted = {self._key(i): started[i] for i in omitted if self._step(i) or started[i].input is not None}

    def all_keys(self) -> list[str]:
        """In the order of their indexes, so that the first one identifies the group in every invocation."""
        if self.keys is self._index_keys:
            return self.keys
        used = {*self.keys, *self.omitted}
        return list(itertools.islice((key for key in map(self._key, itertools.count()) if key in used), len(used)))

    def _match_inputs(self, started: dict[int, StartedChild]) -> dict[int, int]:
        """Returns the index of each item's child."""
        by_input: defaultdict[tuple[str, str], deque[int]] = defaultdict(deque)
        for index, child in started.items():
            if child.input is not None:
                by_input[child.task, canonical(child.input)].append(index)
        places = {
            item: equal.popleft()
            for item, call in enumerate(self._calls)
            if (equal := by_input.get((call.task, canonical(call.input))))
        }
        self._match_reshaped_inputs(started, places)
        unknown = [index for index, child in started.items() if child.input is None]
        in_place = {index: index for index in unknown if index < len(self._calls) and index not in places}
        places |= in_place
        leftover = [item for item in range(len(self._calls)) if item not in places]
        return places | dict(zip(leftover, (index for index in unknown if index not in in_place), strict=False))

    def _match_reshaped_inputs(self, started: dict[int, StartedChild], places: dict[int, int]) -> None:
        """Adds to `places` the items whose fields a deploy has changed. A cleared child would resume its old input."""
        if len(places) == len(self._calls):
            return
        taken = set(places.values())
        by_task: defaultdict[str, ReshapedInputs[int]] = defaultdict(ReshapedInputs)
        for index, child in started.items():
            if index not in taken and child.input is not None and not self._is_cleared(index):
                by_task[child.task].add(digest_fields(child.input), index)
        for item, call in enumerate(self._calls):
            if item not in places and call.task in by_task:
                found = by_task[call.task].find(digest_fields(call.input), taken.__contains__)
                if found is not None:
                    places[item] = found
                    taken.add(found)

    def _resumes_pending_rows(self, listed: Iterable[int], omitted: list[int]) -> bool:
        """By the time of a manual retry, a list of pending rows has lost its completed rows and gained new ones.

        It still has a failed row, unlike a list whose inputs change in every invocation and would start endlessly.
        """
        has_completed = all(step and step.state == "completed" for step in map(self._step, omitted))
        return bool(omitted) and has_completed and any(map(self._is_cleared, listed))

    def _key(self, index: int) -> str:
        if index < len(self._index_keys):
            return self._index_keys[index]
        return scoped_key(self._scope, str(index)) if self._scope else str(index)

    def _step(self, index: int) -> Step | None:
        """Beyond the list's end, a child without a digest belongs to another call with the same name."""
        step = self._run.history.steps.get((self._name, self._key(index)))
        if step is None or step.kind != "child" or self._run.is_used(step.id):
            return None
        is_of_list = step.inputs_digest and not step.inputs_digest.startswith(TAG_PREFIX)
        return step if is_of_list or index < len(self._calls) else None

    def _is_cleared(self, index: int) -> bool:
        """A retry deletes the step of a child that has not completed."""
        return (self._name, self._key(index)) not in self._run.history.steps


def canonical(text: str) -> str:
    return json.dumps(loads(text), sort_keys=True)


def size_in(digest: str) -> int:
    _, separator, size = digest.rpartition(":")[0].rpartition(":")
    return int(size) if separator and size.isdecimal() else 0


def digest_inputs(run: Invocation, calls: Sequence[Call[Any]]) -> tuple[str, str]:
    """Returns the ID of the encryption key, if any, and the hash."""
    import hashlib  # slow to import

    digest = hashlib.sha256()
    for call in calls:
        digest.update(call.input.encode() + b"\n")
    if len({call.task for call in calls}) > 1:  # calls of different tasks can swap places without changing the inputs
        digest.update("\n".join(call.task for call in calls).encode())
    if run.keys.encrypts:  # a plain hash would let a reader confirm a guess
        return run.keys.entries[0][0], run.keys.digest(f"{run.run_id}\0{digest.hexdigest()}")[:16]
    return "", digest.hexdigest()[:16]
