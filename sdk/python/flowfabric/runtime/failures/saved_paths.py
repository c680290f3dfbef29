"""The paths under which stored errors name classes of the SDK that are defined elsewhere."""

DEFINED_AT = {
    "flowfabric.client.HungUp": "flowfabric._transport.client.HungUp",
    "flowfabric.place.InUse": "flowfabric._embedded.location.InUse",
    "flowfabric.runtime.cause.OmittedAttribute": "flowfabric.runtime.failures.cause.OmittedAttribute",
    "flowfabric.runtime.task_calls.ContinueAsNew": "flowfabric.runtime.calls.task_calls.ContinueAsNew",
    "flowfabric.runtime.task_groups.CancelAskedInGroup": "flowfabric.runtime.aio.task_groups.CancelAskedInGroup",
    "flowfabric.step_limits.InvalidStep": "flowfabric._definition.step_limits.InvalidStep",
    "flowfabric.task_calls.Withdrawn": "flowfabric.runtime.calls.task_calls.Withdrawn",
}


def current_path(saved_path: str) -> str:
    return DEFINED_AT.get(saved_path, saved_path)
