"""Tasks that are not in the app's `tasks` module."""

from . import framework


@framework.task()
def listed():
    return "listed"


def undecorated():
    return "undecorated"
