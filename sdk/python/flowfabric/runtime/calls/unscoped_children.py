"""Finds the step keys of the children of a `task.all` that has a key from `task.options`.

Release 6aa13a2f ignored that key. A child that it started keeps its unscoped key, so that it is not started again. This
also holds if a retry of the parent has since deleted the child's step, because the server resumes a retried child only
under the step key that started it.
"""

import uuid

from ..._codec.values import ENCODER
from ..._definition.step_limits import MAX_KEY_BYTES, is_storable
from ...errors import FlowFabricError, ServerAway
from ..execution.session import Session


def child_key(session: Session, name: str, scope: str, key: str) -> str:
    invocation, scoped = session.invocation, scoped_key(scope, key)
    steps = invocation.history.steps
    if (name, scoped) in steps or invocation.is_used((name, key)):
        return scoped
    if step := steps.get((name, key)):
        return key if step.kind == "child" else scoped
    retries = range(invocation.claim.get("retried", 0))
    return key if any(exists(session, child_id(invocation.run_id, retry, name, key)) for retry in retries) else scoped


def scoped_key(scope: str, key: str) -> str:
    """This key is stored, so its format must not change."""
    text = ENCODER.encode([scope, key])
    if is_storable(text, MAX_KEY_BYTES):
        return text
    import hashlib  # slow to import, and rarely needed

    return hashlib.sha256(text.encode(errors="surrogatepass")).hexdigest()


def exists(session: Session, run_id: str) -> bool:
    """This blocks, even in an async task, but only in a run that was retried after it had finished."""
    while not session.invocation.is_ended:
        try:
            return bool(session.services.client.call("describe_execution", execution_id=run_id).body.get("execution"))
        except ServerAway:
            continue
        except FlowFabricError:
            break
    return False


def child_id(run_id: str, retry: int, name: str, key: str) -> str:
    """As that release derived it (src/op/child/child_id.c). It had no continue_as_new, so the generation is 0."""
    import hashlib  # slow to import, and rarely needed

    partition, _, parent = run_id.partition(".")
    digest = hashlib.sha256(f"child\n{parent}\n0\n{retry}\n{name}\n{key}".encode(errors="replace")).digest()
    raw = uuid.UUID(parent).bytes[:8] + bytes([0x80 | digest[0] & 0x3F]) + digest[1:8]
    return f"{partition}.{uuid.UUID(bytes=raw)}"
