"""The page and its backend. Start it with `uvicorn chat.web:api`.

A conversation's random ID is its only credential here. In your application, check that it belongs to the user.
"""

import re
from pathlib import Path
from typing import Annotated
from uuid import UUID

from fastapi import Body, FastAPI, HTTPException
from fastapi.staticfiles import StaticFiles
from flowfabric import FlowFabricError, Run
from pydantic import BaseModel

from .agent import SERVER_URL, UserMessage, conversation

api = FastAPI(title="Chat")


class Stream(BaseModel):
    run: str
    url: str


async def find_run(conversation_id: UUID) -> Run[None]:
    try:
        return await conversation.afind(str(conversation_id))
    except FlowFabricError as error:
        if error.code == "execution_not_found":
            raise HTTPException(404, "No such conversation.") from None
        raise


@api.post("/conversations/{conversation_id}/messages", status_code=204)
async def send_message(
    conversation_id: UUID, id: Annotated[UUID, Body()], text: Annotated[str, Body(min_length=1, max_length=4000)]
) -> None:
    """Send the message to the conversation's run, and start a run if there is none."""
    await conversation.options(key=str(conversation_id)).asignal_with_start(
        "message", UserMessage(str(id), text), call=conversation.call(history=[])
    )


@api.get("/conversations/{conversation_id}/stream")
async def get_stream(conversation_id: UUID) -> Stream:
    """Return a URL with which the browser can read this run's events from the FlowFabric server, and nothing else."""
    run = await find_run(conversation_id)
    return Stream(run=run.id, url=f"{SERVER_URL}/v1/runs/{run.id}/stream?token={await run.atoken('1h')}")


@api.post("/conversations/{conversation_id}/approvals/{name}", status_code=204)
async def answer_approval(conversation_id: UUID, name: str, approved: Annotated[bool, Body(embed=True)]) -> None:
    run = await find_run(conversation_id)
    if not re.fullmatch(r"refund-\d{1,9}", name):
        raise HTTPException(404, "No such question.")
    try:
        await (run.aapprove(name) if approved else run.areject(name))
    except FlowFabricError as error:
        if error.code in ("waitpoint_closed", "target_not_signalable"):  # already answered, or finished
            raise HTTPException(409, "The question has already been answered.") from None
        raise


api.mount("/", StaticFiles(directory=Path(__file__).parent / "static", html=True))
