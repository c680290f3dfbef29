"""A worker imports this module only when its task runs."""

from . import framework


@framework.task(queue_name="crashing")
def unlisted():
    return "unlisted"
