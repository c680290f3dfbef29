"""Turns the server's responses into values and exceptions."""

from typing import Any, NamedTuple

from .._codec.deep_json import parse_json
from ..errors import AlreadyAnswered, DuplicateRun, FlowFabricError, RunNotFound, ServerAway

ADVICE = {
    "http_401": "pass a valid token= to App, or set FF_API_TOKEN",
    "http_403": "pass a token= with the required scope to App",
    "forbidden": "",  # the cause is not a scope, and the server's message explains it
    "payload_too_large": "put large data in a file or object storage, and pass its location",
    "target_not_signalable": "call run.result() to get its outcome",
    "store_full": "free up space in the server's store",
}

ERROR_CLASSES = {"execution_not_found": RunNotFound, "waitpoint_closed": AlreadyAnswered}

NESTED_SDK_FIELDS = ("signal.key", "policy.start_by", "policy.start_within_ms")

FIELD_NAMES = {"idempotency_key": "key", "lane_id": "queue"}  # the server's names, and the SDK's


class Answer(NamedTuple):
    """The result of a low-level operation."""

    outcome: str  # "Created", "Duplicate" …, or "Ok" if the operation has only one
    body: dict[str, Any]


def read_json(status: int, text: bytes) -> Any:
    try:
        body = parse_json(text.decode())
    except ValueError:
        if status == 413:  # from a proxy
            raise error_of({"error": "payload_too_large"}, status) from None
        problem = f"the server's response (HTTP {status}) is not JSON"
        raise FlowFabricError(problem, code="transport", advice="check that the URL points to an ff-server") from None
    if status >= 400:
        fields: Any = body if isinstance(body, dict) else {}
        raise error_of(fields, status)
    return body


def answer_of(body: Any) -> Answer:
    if isinstance(body, str):
        return Answer(body, {})
    if len(body) == 1:
        [(outcome, inner)] = body.items()
        if outcome[:1].isupper() and isinstance(inner, dict):
            return Answer(outcome, body[outcome])
    return Answer("Ok", body)


def is_too_large(problem: FlowFabricError) -> bool:
    """Whether the server or a proxy has rejected the whole request for its size."""
    return problem._status == 413


def is_denied(problem: FlowFabricError) -> bool:
    """Whether the server or a proxy has rejected the request's credentials."""
    return problem._status in (401, 403)


def is_outage(problem: FlowFabricError) -> bool:
    """Whether the server or its store is at fault. On a full disk, an embedded server may not even start."""
    return isinstance(problem, ServerAway) or problem._status >= 500 or problem.code == "store_full"


def old_server_error() -> FlowFabricError:
    return FlowFabricError(
        "the server is older than this SDK, or the path in its URL is wrong",
        code="old_server",
        advice="upgrade ff-server or correct the URL",
    )


def error_of(body: dict[str, Any], status: int) -> FlowFabricError:
    said = str(body.get("error", ""))
    context: dict[str, Any] = body.get("context") or {}
    named = str(context.get("field", ""))
    detail = str(body.get("detail") or said)
    # The SDK chooses the routes, the methods and the top-level fields, so only an older server can reject them.
    is_ours = "." not in named or named in NESTED_SDK_FIELDS
    if said == "no such route" or status == 405 or (is_ours and f"{named}: unknown field" in detail):
        return old_server_error()
    code = str(body.get("code") or (said if said.isidentifier() else f"http_{status}"))
    field = FIELD_NAMES.get(named, named)
    if code == "duplicate_run":
        return DuplicateRun(detail, str(context.get("run_id", "")))
    if "limit_bytes" in body and not body.get("detail"):
        detail = f"the request exceeds the server's limit of {body['limit_bytes']} bytes"
    parts = [code, field, detail.replace(f"{named}:", f"{field}:", 1)]
    if code == "result_discarded" or parts[2].startswith((field + ":", code)):  # the detail already names it
        parts[1 if parts[2] != code else 2] = ""
    message = ": ".join(part for part in parts if part)
    advice = ADVICE.get(code, ADVICE.get(f"http_{status}", ""))
    return ERROR_CLASSES.get(code, FlowFabricError)(message, code=code, field=field, advice=advice)
