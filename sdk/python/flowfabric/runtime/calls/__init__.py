"""The calls that a task function makes, such as steps, waits and child runs."""
