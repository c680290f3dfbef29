"""A release that builds while it waits for two approvals, and is published only if both people approve."""

import asyncio

from flowfabric import App, AsyncTask

app = App("release.db")


async def build(version: str) -> str:
    await asyncio.sleep(0.1)  # a long build
    return f"image {version}"


async def publish(image: str) -> str:
    return f"published {image}"


@app.task(retries=2)
async def release(task: AsyncTask, version: str) -> str:
    image, *answers = await asyncio.gather(
        task.step("build", build, version),
        task.approval("ann", f"Release {version}?", timeout="2d"),
        task.approval("bob", f"Release {version}?", timeout="2d"),
    )
    return await task.step("publish", publish, image) if all(answers) else "rejected"


if __name__ == "__main__":
    with app.worker():
        run = release.submit("1.4")
        run.approve("ann")
        run.approve("bob")
        print(run.result())
