"""The state machine of one call of a task function, including cancellation. It does no I/O."""
