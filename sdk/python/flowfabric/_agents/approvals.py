"""The question that a person sees when a tool call needs approval."""

import json

from ..context import running_task

MAX_QUESTION_BYTES = 4096
TIMEOUT_MESSAGE = "The tool call was not approved in time."  # for the model


def approval_question(tool: str, arguments: object) -> str:
    if (running := running_task.get()) and running.encrypts_values():  # a question is stored as plain text
        return f"Call {tool}? Its arguments are encrypted in the run's steps."
    question = f"Call {tool} with {json.dumps(arguments, ensure_ascii=False)}?".encode(errors="backslashreplace")
    if len(question) <= MAX_QUESTION_BYTES:
        return question.decode()
    warning = "… (truncated: the saved model response has all the arguments)"
    return question[: MAX_QUESTION_BYTES - len(warning.encode())].decode(errors="ignore") + warning
