"""Finds the questions of stopped turns. A run that is cancelled while it is queued can't save its own question."""

from collections.abc import Iterator
from itertools import dropwhile, islice, takewhile
from typing import Any

from .. import AsyncTask, BadValue, Run
from .._client.finding import RunPages
from .steps import async_task


async def stopped_questions(*, tag: str, argument: str) -> dict[str, Any]:
    """Return the questions of the chat's cancelled runs directly before this run, by run ID and oldest first.

    The call is a step with the name `stopped turns`. With a server, the worker's token needs the scope `read`.

    Args:
        tag: The name of the tag that identifies the chat. Submit every turn with this tag.
        argument: The name of the task's parameter that holds the question.
    """
    task = async_task("stopped_questions")
    if tag not in task.tags:
        advice = f"submit each turn with options(tags={{{tag!r}: chat_id}})"
        raise BadValue("tag", f"the run has no tag {tag!r}", advice)

    def find_questions() -> dict[str, Any]:
        earlier = islice(dropwhile(lambda listed: listed[0].id != task.id, list_turns(task, tag)), 1, None)
        stopped = [run for run, _ in takewhile(lambda listed: listed[1] == "cancelled", earlier)]
        return {run.id: run.input()[argument] for run in reversed(stopped)}

    return await task.step("stopped turns", find_questions)


def list_turns(task: AsyncTask, tag: str) -> Iterator[tuple[Run[Any], str]]:
    """Yields each run of the chat with its status, newest first."""
    session = task._calls.session
    client = session.services.client
    pages = RunPages({"task": session.definition.name}, None, {tag: task.tags[tag]}, None)
    while pages.has_more:
        for description in client.perform(pages.read_next(client.keys)):
            yield Run[Any](client, description.id, lambda: Any), description.status
