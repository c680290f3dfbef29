"""Validates the options of tasks and steps, and holds the tasks that an app defines."""
