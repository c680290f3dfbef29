"""The worker's internals, built on the worker protocol (doc/reference/worker-protocol.md). Nothing here is public API.

    calls        The calls that a task function makes, such as steps, waits and child runs.
    machine      The state machine of one call of a task function, including cancellation. It does no I/O.
    execution    Calls task functions and step functions, and drives sync tasks on threads.
    aio          Drives async tasks on an event loop.
    failures     Saves, restores and reports exceptions.
    dispatch     Claims runs and gives them slots. `dispatcher` connects all the other parts.
    protocol     Sends the requests of the worker protocol, and retries them.
    liveness     Keeps leases alive, and handles lost leases and frozen workers.
    isolation    Runs isolated tasks in child processes.
    supervision  Starts, reloads, recycles and stops worker processes.
    renewer.py   The program that sends heartbeats. `liveness` starts it by its path.

Locks are taken in this order: invocation, dispatcher, and then any other.
"""
