"""Finds children that release 6aa13a2f started, whose steps a retry of the parent has since deleted.

That release ignored task.options(key=…) in task.all. The server resumes a retried child only under the step key that
started it, so such a child has to be started under its key without the scope.
"""

import uuid

from .session import Session


def count_replays(session: Session) -> int:
    return int(session.field("replay_count") or 0)


def had_child(session: Session, replays: int, name: str, key: str) -> bool:
    for replay in range(replays):
        child = session.ask("describe_execution", execution_id=child_id(session, replay, name, key))
        if child.body.get("execution"):
            return True
    return False


def child_id(session: Session, replay: int, name: str, key: str) -> str:
    """As that release derived it (src/op/step/child_id.c)."""
    import hashlib  # slow to import, and rarely needed

    partition, _, parent = session.run_id.partition(".")
    generation = session.claimed["kept"].get("generation", 0)
    text = f"child\n{parent}\n{generation}\n{replay}\n{name}\n{key}"
    digest = hashlib.sha256(text.encode(errors="replace")).digest()
    raw = uuid.UUID(parent).bytes[:8] + bytes([0x80 | digest[0] & 0x3F]) + digest[1:8]
    return f"{partition}.{uuid.UUID(bytes=raw)}"
