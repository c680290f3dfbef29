"""The application's own tables."""

import os
from datetime import UTC, datetime
from typing import Literal
from uuid import uuid4

from sqlalchemy import DateTime, Text, create_engine
from sqlalchemy.orm import DeclarativeBase, Mapped, mapped_column, sessionmaker

DATABASE_URL = os.environ.get("DATABASE_URL", "sqlite:///documents.db")
PAGE_BREAK = "\f"

Status = Literal["uploaded", "processing", "in_review", "published", "rejected"]

Session = sessionmaker(create_engine(DATABASE_URL, pool_pre_ping=True), expire_on_commit=False)


class Base(DeclarativeBase):
    pass


class Document(Base):
    __tablename__ = "documents"

    id: Mapped[str] = mapped_column(primary_key=True, default=lambda: uuid4().hex)
    tenant: Mapped[str]
    owner: Mapped[str]
    title: Mapped[str]
    text: Mapped[str] = mapped_column(Text)
    summary: Mapped[str | None] = mapped_column(Text)
    status: Mapped[Status] = mapped_column(default="uploaded", index=True)
    created_at: Mapped[datetime] = mapped_column(DateTime(timezone=True), default=lambda: datetime.now(UTC))

    @property
    def pages(self) -> list[str]:
        return self.text.split(PAGE_BREAK)


def create_tables() -> None:
    with Session.begin() as session:
        Base.metadata.create_all(session.connection())
