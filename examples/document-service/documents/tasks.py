"""The workflows. Start a worker with `python -m flowfabric work documents.tasks:app`."""

from datetime import UTC, datetime, timedelta

from flowfabric import App, Backoff, NonRetryable, RetryAfter, Task
from sqlalchemy import delete, orm, select

from . import llm
from .db import DATABASE_URL, Document, Session, Status

# On PostgreSQL, the runs are stored in the application's database, so one commit saves a document and its run.
app = App(DATABASE_URL if DATABASE_URL.startswith("postgres") else "runs.db", name="documents")

app.limit("llm", per={"1m": 100})  # requests to the model from all workers, including retries
app.limit("tenant", each=True, running=2)  # documents of one tenant that are processed at once

REJECTED_RETENTION = timedelta(days=7)


@app.task(retries=5, backoff=Backoff(initial="1s", max="5m", jitter=True), retention="30d")
def process_document(task: Task, document_id: str) -> Status:
    """Summarize each page, ask for a review, and publish or reject the document."""
    page_count = task.step("start", start_processing, document_id)

    model = task.options(limits=["llm"], retries=20, timeout="2m")
    summaries: list[str] = []
    for page in range(page_count):
        summaries.append(model.options(key=page).step("summarize", summarize_page, document_id, page))
        task.progress(100 * (page + 1) / page_count, f"Summarized {page + 1} of {page_count} pages")
    task.step("save-summary", save_summary, document_id, " ".join(summaries))

    try:
        is_approved = task.approval("review", f"Publish the summary of document {document_id}?", timeout="3d")
    except TimeoutError:
        is_approved = False
    status: Status = "published" if is_approved else "rejected"
    task.step("finish", set_status, document_id, status)
    return status


def submit_document(session: orm.Session, document: Document) -> None:
    """Process the document if the session's transaction commits. The key makes this idempotent."""
    process_document.options(
        transaction=session,
        key=document.id,
        tags={"tenant": document.tenant, "owner": document.owner},
        extra_limits=[f"tenant:{document.tenant}"],
        share=document.tenant,
    ).submit(document.id)


@app.cron("0 3 * * *")
@app.task(retries=3)
def nightly_cleanup(task: Task) -> None:
    now = task.scheduled_for or datetime.now(UTC)  # a run that you submit by hand has no scheduled time
    task.step("delete-rejected", delete_rejected, now - REJECTED_RETENTION)
    task.step("submit-missed", submit_missed)


# A step runs at least once, so each of these functions is safe to repeat.


def start_processing(document_id: str) -> int:
    with Session.begin() as session:
        document = session.get_one(Document, document_id)
        document.status = "processing"
        return len(document.pages)


def summarize_page(document_id: str, page: int) -> str:
    with Session() as session:
        text = session.get_one(Document, document_id).pages[page]
    response = llm.summarize(text)
    if response.status == 429:
        raise RetryAfter(response.headers["Retry-After"], response.text)
    if response.status >= 500:
        raise ConnectionError(f"the model responded with status {response.status}")
    if response.status >= 400:
        raise NonRetryable(response.text, details={"page": page + 1})
    return response.text


def save_summary(document_id: str, summary: str) -> None:
    with Session.begin() as session:
        document = session.get_one(Document, document_id)
        document.summary = summary
        document.status = "in_review"


def set_status(document_id: str, status: Status) -> None:
    with Session.begin() as session:
        session.get_one(Document, document_id).status = status


def delete_rejected(uploaded_before: datetime) -> None:
    with Session.begin() as session:
        session.execute(delete(Document).where(Document.status == "rejected", Document.created_at < uploaded_before))


def submit_missed() -> None:
    """On SQLite, a run is submitted just after its document is committed, so a crash in between can lose the run."""
    with Session.begin() as session:
        for document in session.scalars(select(Document).where(Document.status == "uploaded")).all():
            submit_document(session, document)
