"""The driver of the package for Python with an async task, which does two entries at a time."""

import asyncio
import os
from typing import Any

from driver import app, deliver, happen, publish, receive_options, timed_call
from flowfabric import AsyncTask, StepFailed


async def receive(task: AsyncTask, entry: dict[str, Any]) -> Any:
    received = []
    for turn in range(entry["count"]):
        try:
            message = await task.options(key=turn).receive(entry["receive"], **receive_options(entry))
        except TimeoutError:
            return "timeout"
        received.append([message.name, message.value])
        if message.name not in entry["requests"]:
            continue
        if message.value:
            await message.reply(2 * message.value)
        else:
            await message.reject("zero")
    return received


async def request_with_start(entry: dict[str, Any]) -> list[Any]:
    receiver = app.tasks["play"].options(key=entry["calls"])
    call = receiver.call(entry["script"])
    return [
        await receiver.arequest_with_start("ask", number, call=call, request_key=key, timeout="1h")
        for number, key in enumerate(entry["keys"], 1)
    ]


async def do(task: AsyncTask, entry: dict[str, Any]) -> Any:
    if "step" in entry:
        try:
            return await task.step(entry["step"], happen, entry)
        except StepFailed:
            return "failed"
    if "expose" in entry:
        return task.expose(entry["expose"], entry["number"])
    if "request" in entry:
        try:
            request = await task.options(key=entry["key"]).request(entry["request"], int, timeout=entry["ms"] / 1000)
        except TimeoutError:
            return "timeout"
        if request.value:
            await request.reply(2 * request.value)
        else:
            await request.reject("zero")
        return request.value
    if "receive" in entry:
        return await receive(task, entry)
    if "calls" in entry:
        return await task.step(entry["calls"], request_with_start, entry)
    if "webhooks" in entry:
        return await task.step(entry["webhooks"], deliver, entry)
    if "timed_child" in entry:
        try:
            return await task.run(entry["timed_child"], timed_call(entry))
        except StepFailed:
            return "failed"
    if "sleep" in entry:
        return await task.sleep(entry["sleep"], entry["ms"] / 1000)
    if "publish" in entry:
        return await task.step(entry["publish"], publish, entry)
    if "listen" in entry:
        try:
            return await task.listen(entry["listen"], subject=entry.get("subject"), timeout=entry["ms"] / 1000)
        except TimeoutError:
            return "timeout"
    if "signal" in entry:
        try:
            return await task.signal(entry["signal"], timeout=entry["ms"] / 1000)
        except TimeoutError:
            return "timeout"
    parts = await task.all(entry["children"], {i: play.call(entry["script"]) for i in range(entry["count"])})
    return list(parts.values())


app.tasks.clear()  # in place of the other one


@app.task(retries=3, on="play.requested", cancel_on="play.cancelled")
async def play(task: AsyncTask, script: list[dict[str, Any]]) -> list[Any]:
    given: list[Any] = []
    for i in range(0, len(script), 2):
        given += await asyncio.gather(*(do(task, entry) for entry in script[i : i + 2]))
    return given


if __name__ == "__main__":
    with app.worker(lease=int(os.environ["LEASE_S"]), grace="1s") as worker:
        worker.wait()
