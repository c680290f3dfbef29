"""The accepted differences between each release and this one. Each rule recognizes the place at which a run diverges.

Add a rule only if the release's result was wrong, or if two releases contradict each other. Fix any other difference.
"""

from collections import defaultdict

from differences import origins
from lockstep import CANCEL
from sagas import TOP

V0_2, V0_3, V0_4, V0_5 = "fbc84f8a", "de5a5557", "7a71456e", "a407178e"
SERVER = "server"  # in place of a release, for rules that apply to the SDKs before 0.4.0 on today's server
RULES = defaultdict(dict)  # for each release, its rules and why they are accepted


def corrected(release):
    return lambda rule: RULES[release].update({rule: "corrected"})


def contradiction(release):
    return lambda rule: RULES[release].update({rule: "contradiction"})


def rules_for(old, new):
    """The SDK of 0.3.0 must behave as it did on its own server, apart from the corrections in the server."""
    if old.sdk in (V0_4, V0_5):
        return RULES[old.sdk]
    return RULES[SERVER] if old.sdk == new.sdk == V0_3 else {**RULES[old.sdk], **RULES[SERVER]}


def is_after_error(diff):
    """Whether the run has executed only handlers since its function raised a retryable error."""
    own = [entry for entry in diff.new.before if entry.run == diff.run and entry.node]
    return [entry.value for entry in own if not diff.saga.places[entry.node].is_handler][-1:] == ["thrown"]


def interrupted_children(side):
    """The nodes that created the children whose parent raised the request while it waited for them."""
    return {node.get("child", node["id"]) for node in side.raised_at()}


def is_stopped(diff):
    return (diff.new.is_request or diff.new.is_cancelled) and not diff.new.keeps_working(diff.run)


# ---- the server ----


@corrected(SERVER)
def error_does_not_drop_cleanup(diff):
    """0.3.0 cancelled a run with steps at its next error, before its code had received the request."""
    is_undelivered = CANCEL in diff.old.before and not diff.old.since_request(diff.run)
    return is_undelivered and diff.old.is_cancelled and is_after_error(diff)


# ---- 0.2.0 ----


@corrected(V0_2)
def child_cleans_up(diff):
    """0.2.0 ended the children of an asked run without saving their running steps or running their handlers."""
    is_child = diff.run.startswith(f"{TOP}/")
    return is_child and CANCEL in diff.old.before and diff.old.is_cancelled and not diff.new.keeps_working(diff.run)


@corrected(V0_2)
def handler_is_not_cancelled(diff):
    """Python raised the request in a step that was cleaning up after a failure, so the cleanup was skipped."""
    if diff.setup.language != "python" or not diff.old.is_request:
        return False
    step = diff.old.entry.node
    return diff.saga.places[step].is_handler and diff.new.entry[1:3] == ("call", step)


@corrected(V0_2)
def every_branch_is_asked(diff):
    """In Python, the other branches kept waiting after the first had raised the request."""
    if diff.setup.language != "python" or not diff.new.is_request:
        return False
    group = diff.saga.places[diff.new.entry.node].group
    return any(entry.node in group for entry in diff.new.since_request(diff.run))


@contradiction(V0_2)
def awaited_child_is_asked(diff):
    """The children of `task.run` and `task.all` continued until the parent ended. 0.3.0 asks them at once."""
    is_awaited = diff.origin.startswith(("run", "children")) and diff.origin in interrupted_children(diff.new)
    return is_awaited and is_stopped(diff)


@contradiction(V0_2)
def started_child_is_asked_before_cleanup(diff):
    """A child from `task.start` continued during its parent's marked cleanup. In 0.3.0, it has finished by then."""
    calls = [entry.node for entry in diff.old.since_request(TOP) if entry.kind == "call"]
    is_cleaning_up = any(diff.saga.places[step].node["cleanup"] for step in calls)
    return is_cleaning_up and diff.origin in interrupted_children(diff.new) and is_stopped(diff)


@contradiction(V0_2)
def parent_waits_for_children(diff):
    """The parent raised the request or cleaned up while a child's step was running. 0.3.0 waits for the child."""
    path = set(origins(diff.new.entry.run))
    is_marked = diff.old.entry.kind == "call" and diff.saga.places[diff.old.entry.node].node["cleanup"]
    is_awaiting = diff.old.is_request and diff.old.entry.node in path
    return not diff.run and (is_awaiting or (is_marked and path & interrupted_children(diff.new)))


@contradiction(V0_2)
def asked_run_is_not_retried(diff):
    """0.3.0 cancels a run that fails after a request. That still applies unless the run has declined the request."""
    has_failed = CANCEL in diff.new.before and is_after_error(diff)
    return has_failed and diff.new.is_cancelled and not diff.new.has_declined(diff.run)


@contradiction(V0_2)
def retrying_step_is_cancelled(diff):
    """In TypeScript, a step that was waiting for a retry got more attempts. In 0.3.0, it raises the request."""
    step = diff.new.entry.node
    is_retry = (diff.run, "return", step, "declined") in diff.old.before and diff.old.entry[1:3] == ("call", step)
    return diff.setup.language == "typescript" and is_retry and diff.new.is_request


# ---- 0.3.0 ----


@contradiction(V0_3)
def child_cannot_swallow_request(diff):
    """A Python child could catch its parent's request and continue. In 0.2.0, it stops with its parent."""
    if diff.setup.language != "python" or diff.options.cancellation or diff.run == TOP:
        return False
    places, handled = diff.saga.places, diff.new.since_request(diff.run)
    if not (handled and diff.old.entry.node and diff.new.is_cancelled):
        return False
    # A `finally` block around the `catch` runs without an exception, so its steps are ordinary unless they are marked.
    raised, skipped = places[handled[0].node], places[diff.old.entry.node]
    is_after_catch = raised.is_swallowed and not skipped.is_swallowed and not skipped.node["cleanup"]
    return diff.old.is_ordinary(diff.old.entry) or is_after_catch


@contradiction(V0_3)
def started_child_continues(diff):
    """A request in `child.result()` was passed on to the child at once. In 0.2.0, the parent can wait again."""
    if diff.setup.language == "go" or (diff.setup.language, diff.options.cancellation) == ("python", "all"):
        return False
    if not diff.run:
        return diff.new.is_request and diff.new.entry.node.startswith("result")
    return diff.old.is_request and any(node.get("child") in origins(diff.run) for node in diff.old.raised_at())


@contradiction(V0_3)
def declining_run_keeps_retries(diff):
    """A run that had declined the request was cancelled at its next error. In 0.2.0, it is retried."""
    return diff.old.is_cancelled and is_after_error(diff) and diff.new.has_declined(diff.run)
