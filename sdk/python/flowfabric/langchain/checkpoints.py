"""Lets a graph that is replayed from the top use a checkpointer.

One step reads the thread, so every invocation starts from the same checkpoint. New checkpoints stay in memory until a
step executes or the graph has finished. If an invocation ends after writing some, the next one writes a newer branch
from the same checkpoint.
"""

# LangGraph always sets "configurable" in a config.
# pyright: reportTypedDictNotRequiredAccess=false

import logging
from collections.abc import Awaitable, Callable, Sequence
from typing import Any

from langchain_core.runnables import RunnableConfig
from langgraph.checkpoint.base import (
    BaseCheckpointSaver,
    ChannelVersions,
    Checkpoint,
    CheckpointMetadata,
    CheckpointTuple,
)
from langgraph.checkpoint.memory import InMemorySaver

from .._agents.names import MAX_NAME_BYTES, shorten, step_key
from .._agents.steps import is_in_step
from .graph_run import GraphRun
from .graph_types import decode, encode
from .open_rounds import awaits_model, close_round, has_only_question, messages_of, open_calls, restore_after
from .steps import NOT_A_STEP

ADDRESS_FIELDS = "thread_id", "checkpoint_ns", "checkpoint_id"
WRITER = "flowfabric_turn"  # in a checkpoint's metadata

log = logging.getLogger("flowfabric")


class BufferedCheckpointer(BaseCheckpointSaver[Any]):
    def __init__(self, run: GraphRun, target: BaseCheckpointSaver[Any] | None, *, is_fork: bool) -> None:
        super().__init__(serde=target.serde if target else None)
        self._run = run
        self._target = target
        self._is_fork = is_fork
        self._writer = f"{run.task.id}/{run.name}/{run.position}"
        self._memory = InMemorySaver(serde=self.serde)
        self._loaded: dict[str, RunnableConfig] = {}  # by namespace
        self._checkpoints: list[tuple[RunnableConfig, RunnableConfig, ChannelVersions]] = []  # each with its parent
        self._stored_count = 0  # of those checkpoints
        self._writes: list[tuple[RunnableConfig, list[tuple[str, Any]], str, str]] = []
        self._open_round: str | None = None  # the ID of the checkpoint whose tool calls have started
        self._stored_round: tuple[str, int] | None = None  # that ID, and the number of its stored results

    def get_next_version(self, current: Any, channel: None) -> Any:
        return (self._target or self._memory).get_next_version(current, channel)

    def get_tuple(self, config: RunnableConfig) -> CheckpointTuple | None:
        if is_persistent(config):
            raise self._run.fail(f"A subgraph with checkpointer=True must be awaited outside steps. {NOT_A_STEP}")
        return self._memory.get_tuple(config)

    async def aget_tuple(self, config: RunnableConfig) -> CheckpointTuple | None:
        if is_in_step() or not is_persistent(config):
            return self.get_tuple(config)
        found, target = self._memory.get_tuple(config), self._target
        namespace = config["configurable"].get("checkpoint_ns", "")
        if found or not target:
            return found

        async def read() -> Any:
            self._check_thread_is_present(config)
            stored = await target.aget_tuple(config)
            return stored and encode(list(stored._replace(config=address(stored.config))))

        if not (saved := await self._step("load", namespace, read)):
            return None
        loaded = CheckpointTuple(*decode(saved))
        parent = loaded.parent_config or address(loaded.config, checkpoint_id=None)
        self._memory.put(parent, loaded.checkpoint, loaded.metadata, loaded.checkpoint["channel_versions"])
        self._loaded[namespace] = loaded.config
        if not namespace:
            self._note_stored(config, loaded.checkpoint["id"])
        return loaded

    async def aget_delta_channel_history(self, *, config: RunnableConfig, channels: Sequence[str]) -> Any:
        """Continues the buffered history with the stored one, which is read in a single step."""
        history = dict(self._memory.get_delta_channel_history(config=config, channels=channels))
        namespace, target = config["configurable"].get("checkpoint_ns", ""), self._target
        if not target or not (start := self._loaded.get(namespace)):
            return history

        async def read() -> Any:
            return encode(dict(await target.aget_delta_channel_history(config=start, channels=channels)))

        for name, stored in decode(await self._step("history", namespace, read)).items():
            if "seed" not in history[name]:
                history[name] = stored | {"writes": stored["writes"] + history[name]["writes"]}
        return history

    def put(
        self,
        config: RunnableConfig,
        checkpoint: Checkpoint,
        metadata: CheckpointMetadata,
        new_versions: ChannelVersions,
    ) -> RunnableConfig:
        saved = self._memory.put(config, checkpoint, metadata, new_versions)
        self._checkpoints.append((saved, config, dict(new_versions)))
        return saved

    def put_writes(
        self, config: RunnableConfig, writes: Sequence[tuple[str, Any]], task_id: str, task_path: str = ""
    ) -> None:
        self._memory.put_writes(config, writes, task_id, task_path)
        self._writes.append((config, list(writes), task_id, task_path))

    async def aput(self, *args: Any, **kwargs: Any) -> RunnableConfig:
        return self.put(*args, **kwargs)

    async def aput_writes(self, config: RunnableConfig, *args: Any, **kwargs: Any) -> None:
        self.put_writes(config, *args, **kwargs)
        if config["configurable"]["checkpoint_id"] == self._open_round:
            await self.save_progress(config)

    async def save(self, config: RunnableConfig) -> RunnableConfig | None:
        """Returns the address of the last stored checkpoint, which may be from an earlier invocation."""
        if not (target := self._target) or not self._checkpoints:
            return None

        async def write() -> Any:
            self._check_thread_is_present(config)
            if await self._has_other_turn(target, config):
                raise self._run.fail(
                    f"Another turn changed the thread {config['configurable']['thread_id']!r} during this one, so one "
                    "of them would be lost. Run one turn at a time, for example with a limit of open=1 for each thread."
                )
            await self._flush(target)
            return self._checkpoints[-1][0]["configurable"]["checkpoint_id"]

        async def write_exclusively() -> Any:
            async with self._run.invocation.thread_lock:
                return await write()

        checkpoint_id = await self._step("save", "", write_exclusively)
        self._note_stored(config, checkpoint_id)
        return address(config, checkpoint_id=checkpoint_id)

    async def save_progress(self, config: RunnableConfig, *, is_tool: bool = False) -> None:
        """Runs before a step and after a tool, so that later turns see this one even if it never finishes."""
        if not (target := self._target) or self._stored_count == len(self._checkpoints):
            return
        try:
            async with self._run.invocation.thread_lock:
                latest = self._memory.get_tuple(address(config, checkpoint_id=None))
                if not latest or self._run.task._calls.session.invocation.is_lost:  # the next turn may have started
                    return
                if is_tool and open_calls(messages_of(latest)):
                    self._open_round = latest.checkpoint["id"]
                if self._open_round == latest.checkpoint["id"]:
                    await self._save_open_round(target, latest)
                elif awaits_model(latest) and not await self._has_other_turn(target, config):
                    await self._flush(target, latest)
        except Exception as error:  # middleware would mistake it for the model's error
            log.warning("run %s failed to save its thread, and will try again later: %r", self._run.task.id, error)

    async def withdraw_question(self, config: RunnableConfig) -> None:
        """Restores the thread after a failure that preceded every tool call, because the app may ask again."""
        if not (target := self._target) or not self._checkpoints:
            return
        try:
            async with self._run.invocation.thread_lock:
                stored = await target.aget_tuple(address(config, checkpoint_id=None))
                loaded = self._memory.get_tuple(self._loaded[""]) if "" in self._loaded else None
                if not stored or stored.metadata.get(WRITER) != self._writer or not has_only_question(stored, loaded):
                    return
                if not self._run.task._calls.session.invocation.is_lost:
                    parent = (loaded and loaded.parent_config) or address(config, checkpoint_id=None)
                    metadata: Any = {**stored.metadata, "source": "update", WRITER: self._writer}
                    await target.aput(parent, restore_after(stored, loaded), metadata, {})
        except Exception as error:  # it would hide the turn's own error
            log.warning("run %s failed to remove its question from the thread: %r", self._run.task.id, error)

    async def _save_open_round(self, target: BaseCheckpointSaver[Any], latest: CheckpointTuple) -> None:
        results = sum(channel == "messages" for _, channel, _ in latest.pending_writes or ())
        if self._stored_round == (latest.checkpoint["id"], results):
            return
        start: CheckpointTuple | None = latest
        while start and not awaits_model(start):
            start = self._memory.get_tuple(start.parent_config) if start.parent_config else None
        current = latest.checkpoint["channel_versions"]["messages"]
        version = self.get_next_version(current, None)
        # A checkpointer that merely counts versions could confuse the side branch's messages with the graph's.
        if not start or version == self.get_next_version(current, None):
            return
        if not await self._has_other_turn(target, latest.config):
            await self._flush(target, start)
            closed = close_round(latest, start, version, results + 1)
            metadata: Any = {**latest.metadata, "source": "update", WRITER: self._writer}
            await target.aput(start.config, closed, metadata, {"messages": version})
            self._stored_round = latest.checkpoint["id"], results

    async def _flush(self, target: BaseCheckpointSaver[Any], last: CheckpointTuple | None = None) -> None:
        """The writes of `last` stay in memory, because they may contain tool calls without results."""
        for saved, parent, versions in self._checkpoints[self._stored_count :]:
            if last and saved["configurable"]["checkpoint_id"] > last.checkpoint["id"]:
                break
            if buffered := self._memory.get_tuple(saved):
                metadata: Any = {**buffered.metadata, WRITER: self._writer}
                await target.aput(parent, buffered.checkpoint, metadata, versions)
            self._stored_count += 1
        while self._writes:
            if last and self._writes[0][0]["configurable"]["checkpoint_id"] >= last.checkpoint["id"]:
                break
            await target.aput_writes(*self._writes[0])
            del self._writes[0]

    async def _has_other_turn(self, target: BaseCheckpointSaver[Any], config: RunnableConfig) -> bool:
        """Checkpointers have no conditional write, so two runs that write at the same moment can both pass."""
        if self._is_fork or not (latest := await target.aget_tuple(address(config, checkpoint_id=None))):
            return False
        return address(latest.config) != self._loaded.get("") and latest.metadata.get(WRITER) != self._writer

    def _note_stored(self, config: RunnableConfig, checkpoint_id: str) -> None:
        if isinstance(self._target, InMemorySaver):
            self._run.invocation.saved_checkpoints[self._target, config["configurable"]["thread_id"]] = checkpoint_id

    def _check_thread_is_present(self, config: RunnableConfig) -> None:
        if not isinstance(self._target, InMemorySaver):
            return
        thread = config["configurable"]["thread_id"]
        expected = self._run.invocation.saved_checkpoints.get((self._target, thread))
        if expected and not self._target.get_tuple(address(config, checkpoint_ns="", checkpoint_id=expected)):
            raise self._run.fail(
                f"The run has resumed with an InMemorySaver that lacks the earlier turns of thread {thread!r}. "
                "Use a persistent checkpointer, such as AsyncPostgresSaver."
            )

    async def _step(self, action: str, namespace: str, function: Callable[[], Awaitable[Any]]) -> Any:
        run = self._run
        name = shorten(f"{run.name}.thread.{action}", MAX_NAME_BYTES)
        key = run.take(name, f"{run.position}/{namespace}" if namespace else run.position)
        return await run.task.options(key=step_key(key)).step(name, function)


def is_persistent(config: RunnableConfig) -> bool:
    """A subgraph that starts afresh in each call has a task ID in its namespace."""
    return ":" not in config["configurable"].get("checkpoint_ns", "")


def address(config: RunnableConfig, **changes: str | None) -> RunnableConfig:
    fields = {"checkpoint_ns": "", **config["configurable"], **changes}
    return {"configurable": {name: fields.get(name) for name in ADDRESS_FIELDS}}
