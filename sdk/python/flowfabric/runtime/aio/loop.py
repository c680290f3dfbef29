"""The event loops on which the workers of this process run async tasks. Blocking calls on them are rejected."""

from typing import TYPE_CHECKING

if TYPE_CHECKING:  # many programs have no use for asyncio, which takes long to import
    import asyncio

at_work: set[asyncio.AbstractEventLoop] = set()
