"""The HTTP API. Start it with `uvicorn documents.api:api`."""

from collections.abc import AsyncGenerator
from contextlib import asynccontextmanager
from dataclasses import dataclass
from typing import Annotated

from fastapi import Depends, FastAPI, Header, HTTPException
from flowfabric import FlowFabricError, RunDescription
from pydantic import BaseModel, ConfigDict, Field

from .db import Document, Session, Status, create_tables
from .tasks import app, process_document, submit_document

Name = Annotated[str, Header(pattern=r"^[a-z0-9-]{1,40}$")]


@dataclass
class User:
    tenant: str
    name: str


def authenticate(x_tenant: Name, x_user: Name) -> User:
    """This trusts two request headers. Replace it with your own authentication."""
    return User(x_tenant, x_user)


CurrentUser = Annotated[User, Depends(authenticate)]


def load_document(document_id: str, user: CurrentUser) -> Document:
    with Session() as session:
        document = session.get(Document, document_id)
    if document is None or document.tenant != user.tenant:
        raise HTTPException(404, "No such document.")
    return document


TenantDocument = Annotated[Document, Depends(load_document)]


class Upload(BaseModel):
    title: str = Field(min_length=1, max_length=200, pattern=r"^[^\x00]*$")  # PostgreSQL can't store NUL
    text: str = Field(min_length=1, max_length=1_000_000, pattern=r"^[^\x00]*$")


class Review(BaseModel):
    approved: bool


class DocumentView(BaseModel):
    model_config = ConfigDict(from_attributes=True)

    id: str
    title: str
    status: Status
    summary: str | None


@asynccontextmanager
async def lifespan(_: FastAPI) -> AsyncGenerator[None]:
    create_tables()  # a real service would run migrations instead
    yield


api = FastAPI(title="Documents", lifespan=lifespan)


@api.post("/documents", status_code=202)
def upload_document(upload: Upload, user: CurrentUser) -> DocumentView:
    document = Document(tenant=user.tenant, owner=user.name, title=upload.title, text=upload.text)
    with Session.begin() as session:
        session.add(document)
        session.flush()  # assigns the ID
        submit_document(session, document)
    return DocumentView.model_validate(document)


@api.get("/documents/{document_id}")
def get_document(document: TenantDocument) -> DocumentView:
    return DocumentView.model_validate(document)


@api.post("/documents/{document_id}/review", status_code=204)
async def review_document(document: TenantDocument, review: Review, user: CurrentUser) -> None:
    # An approval can be answered before it is asked, but a reviewer must see the summary first.
    if document.status != "in_review":
        raise HTTPException(409, "The document is not in review.")
    run = await process_document.afind(document.id)
    answer = run.aapprove if review.approved else run.areject
    try:
        await answer("review", by=user.name)
    except FlowFabricError as error:
        if error.code in ("waitpoint_closed", "target_not_signalable"):  # already answered, or finished
            raise HTTPException(409, "The document has already been reviewed.") from None
        raise


@api.get("/me/runs")
async def list_my_runs(user: CurrentUser) -> list[RunDescription]:
    runs = app.aruns(task=process_document, tags={"tenant": user.tenant, "owner": user.name}, limit=50)
    return [run.snapshot async for run in runs if run.snapshot]
