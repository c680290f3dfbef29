"""Lets async code await a blocking function."""

import asyncio
import contextlib
import contextvars
import threading
from collections.abc import Callable


async def in_thread[R](function: Callable[[], R]) -> R:
    """Runs the function on a new thread, so that it never queues behind other blocking calls."""
    loop = asyncio.get_running_loop()
    context = contextvars.copy_context()
    done: asyncio.Future[tuple[list[R], BaseException | None]] = loop.create_future()

    def settle(result: list[R], problem: BaseException | None) -> None:
        if not done.done():
            done.set_result((result, problem))

    def work() -> None:
        result: list[R] = []
        problem: BaseException | None = None
        try:
            result.append(context.run(function))
        except BaseException as caught:
            problem = caught
        with contextlib.suppress(RuntimeError):  # the loop was closed, so nothing is waiting
            loop.call_soon_threadsafe(settle, result, problem)

    threading.Thread(target=work, name="flowfabric-call", daemon=True).start()
    result, problem = await done
    if problem is not None:
        raise problem
    return result[0]
