"""Every use of the undocumented parts of Celery's worker. The other modules see only what this one offers."""

import contextlib
import functools
import threading
from collections.abc import Callable
from typing import Any, NamedTuple, Protocol

from billiard.einfo import ExceptionInfo
from celery import states
from celery.app import trace
from celery.exceptions import Ignore, Terminated, WorkerLostError, WorkerShutdown, WorkerTerminate
from celery.worker import state
from celery.worker.pidbox import Pidbox

from ...errors import CancelAsked
from ...retries import Snooze
from ..delivery import current_delivery
from ..store import Fields
from ..transport import Source
from ..unsupported import check_pool

REQUIRED_STEPS = ("celery.worker.consumer.tasks:Tasks",)

type TraceResult = tuple[Any, Any, Any]  # whether the task has failed, its result or ExceptionInfo, and its duration


class TraceCall(NamedTuple):
    """The function that Celery's `Request` passes to the pool, with its arguments."""

    function: Callable[..., TraceResult]
    args: tuple[Any, ...]

    @property
    def request(self) -> Fields:
        """The attributes of `self.request`. The function adds those of the message's body."""
        request: Fields = self.args[2]
        return request


class PoolListener(Protocol):
    def on_accepted(self, pid: int) -> None: ...
    def on_returned(self, value: Any) -> None: ...
    def on_error(self, error: BaseException, info: Any) -> None: ...
    def on_timeout(self, soft: bool, timeout: float) -> None: ...


class PoolJob:
    """A task on its way into the pool. The `report_` methods call Celery's `Request`. An auxiliary job has none."""

    def __init__(self, apply_async: Callable[..., Any], request: Any, call: TraceCall | None, options: Fields) -> None:
        self.call = call
        self._apply_async = apply_async
        self._options = options
        self._request = request

    def submit(self, function: Callable[..., Any], args: tuple[Any, ...], listener: PoolListener) -> Any:
        def accepted(pid: int, time: float) -> None:
            self._call("accept_callback", pid, time)
            listener.on_accepted(pid)

        def failed(info: Any) -> None:
            listener.on_error(getattr(info.exception, "exc", info.exception), info)

        callbacks = {"accept_callback": accepted, "callback": listener.on_returned, "error_callback": failed}
        options = self._options | callbacks | {"timeout_callback": listener.on_timeout}
        return self._apply_async(function, args, **options)

    def report_result(self, result: TraceResult | None) -> None:
        """Without a result, the task is suspended, or has not started."""
        self._call("callback", result or failure_result(Ignore()))

    def report_error(self, info: Any) -> None:
        self._call("error_callback", info)

    def report_timeout(self, soft: bool, timeout: float) -> None:
        self._call("timeout_callback", soft, timeout)

    def forget(self) -> None:
        """Removes the task from Celery's lists, without a report."""
        state.task_ready(self._request)

    def terminate(self, pool: Any, signal_name: str) -> None:
        """Also stores the state REVOKED, and sends task_revoked."""
        self._request.terminate(pool, signal=signal_name)

    def is_cancelled(self) -> bool:
        """Whether a cold shutdown has interrupted the task."""
        return bool(getattr(self._request, "_already_cancelled", False))

    def is_revoked(self) -> bool:
        """Whether Celery has announced a revocation."""
        return bool(getattr(self._request, "_already_revoked", False))

    def retries_lost_task(self) -> bool:
        """Celery 5.6 lacks `retry_on_worker_lost`."""
        return hasattr(self._request, "_retry_worker_lost")

    def full_request(self) -> Fields:
        """The attributes of `self.request` in the main process."""
        _ = self._request._context  # adds the canvas
        request: Fields = self._request.request_dict
        return request

    def _call(self, name: str, *args: Any) -> None:
        if callback := self._options.get(name):
            try:
                callback(*args)
            except Exception:
                trace.logger.exception("the Request of the task %s raised an exception", self._request.name)


class AuxiliaryRequest:
    """Takes one of the adapter's own runs through the pool's semaphore and the autoscaler, without any task signal."""

    def __init__(self, run_id: str, name: str, submit: Callable[[AuxiliaryRequest], object]) -> None:
        self.id, self.name = run_id, name
        self._submit = submit

    def execute_using_pool(self, _pool: Any) -> None:
        self._submit(self)

    def info(self, safe: bool = False) -> Fields:
        fields = {"id": self.id, "name": self.name, "type": self.name, "args": [], "kwargs": {}, "delivery_info": {}}
        return fields | {"hostname": None, "time_start": None, "acknowledged": False, "worker_pid": None}


class CeleryWorker:
    """Celery's consumer with its pool and its controller."""

    def __init__(self, consumer: Any) -> None:
        self._consumer = consumer
        self._apply_async = consumer.pool.apply_async
        self._replaced: list[tuple[object, str]] = []
        self.app, self.pool, self.hub, self.controller = consumer.app, consumer.pool, consumer.hub, consumer.controller
        self.name: str = consumer.hostname
        self.pool_name = check_pool(type(self.pool))
        self.forks = self.pool_name == "prefork"
        self.can_interrupt = self.pool_name in ("prefork", "gevent")
        self.cold_signals = 0
        self.interrupting = threading.RLock()  # held while Celery stops a task and announces that

    # ---- connecting ----

    def connect(self, source: Source, on_job: Callable[[str, PoolJob], Any], on_reload: Callable[[], None]) -> None:
        """Call it before the worker starts. `on_job` receives a delivery tag, and replaces the pool's `apply_async`."""
        consumer, update_strategies = self._consumer, self._consumer.update_strategies

        def ensure_connected(connection: Any) -> Any:
            connection.transport.source = source
            return connection

        def apply_async(target: Any, args: Any = None, kwargs: Any = None, **options: Any) -> Any:
            request: Any = getattr(options.get("accept_callback"), "__self__", None)
            if not hasattr(request, "request_dict"):  # such as the function of a bootstep
                return self._apply_async(target, args, kwargs, **options)
            job = PoolJob(self._apply_async, request, TraceCall(target, args), options)
            return on_job(request.message.delivery_tag, job)

        def reload() -> None:
            for task in self.app.tasks.values():  # or Celery would report a failure of a task that runs again
                task.reject_on_worker_lost = task.reject_on_worker_lost or task.acks_late
            on_reload()
            update_strategies()

        consumer.disable_rate_limits = True  # the store applies them
        consumer.ensure_connected, consumer.update_strategies = ensure_connected, reload
        self.pool.apply_async = apply_async

    def capacity(self) -> int:
        """The most tasks that the pool can execute at once."""
        if self.can_interrupt and (autoscaler := getattr(self.controller, "autoscaler", None)):
            return int(autoscaler.max_concurrency)
        if (pool := self.pool._pool) is None:
            return int(self.pool.limit)
        return int(self.pool.num_processes if self.forks else pool.size)

    def queue_names(self) -> list[str]:
        """These change with the commands add_consumer and cancel_consumer."""
        consumer = self._consumer.task_consumer
        queues = consumer.queues if consumer else self.app.amqp.queues.consume_from.values()
        return [*dict.fromkeys(queue.name for queue in list(queues))]

    # ---- delivering ----

    def deliver(self, raw: Fields) -> None:
        """Raises an error if the message is malformed."""
        consumer = self._consumer.task_consumer
        message = consumer.channel.message_to_python(raw)
        message.accept = consumer.accept
        check_message(message)
        state.revoked.discard(message.headers["id"])  # the store decides, and an ID can be retried or used again
        consumer.on_message(message)

    def deliver_auxiliary(self, run_id: str, name: str, on_job: Callable[[PoolJob], object]) -> None:
        request = AuxiliaryRequest(run_id, name, lambda own: on_job(PoolJob(self._apply_async, own, None, {})))
        state.task_reserved(request)
        for callback in self._consumer.on_task_message:
            callback(request)
        self._consumer.on_task_request(request)

    def release_unused_slot(self) -> None:
        """A job that Celery had given a slot could not be submitted."""
        if self.forks and self.controller.semaphore:
            self.controller.semaphore.release()

    def take_revocation(self, task_id: str) -> bool:
        """Whether Celery has discarded a message because it has expired."""
        is_revoked = task_id in state.revoked
        state.revoked.discard(task_id)
        return is_revoked

    def kill(self, pid: int, signal_number: int) -> None:
        self.pool.terminate_job(pid, signal_number)

    def notice_dead_processes(self) -> None:
        """Celery can otherwise take five seconds. Call it in the main loop."""
        if self.forks and self.hub:
            self.pool.maintain_pool()

    def execute_command(self, command: str, arguments: Fields) -> Any:
        """Call it in the main loop."""
        self.app.clock.forward()
        reply = Pidbox(self._consumer).node.handle(command, arguments)
        if command == "stats" and isinstance(reply.get("broker"), dict):
            reply["broker"]["transport_options"] = {}  # they have the store's password, the token and the keys
        if command in ("reserved", "dump_reserved"):
            return [request for request in reply if request["type"] in self.app.tasks]
        return reply

    # ---- shutting down ----

    def before_pool_closes(self, drain: Callable[[], None]) -> None:
        """Has `drain` called after Celery's loop has exited.

        Celery's cold shutdown sleeps, cancels tasks and stops the pool inside a signal handler. It would read no
        result meanwhile, and could interrupt code that holds a lock. These parts are therefore left to `drain`.
        """

        def count_cold_signal() -> None:
            self.cold_signals += 1

        def close() -> None:
            try:
                drain()
            finally:
                while self._replaced:
                    delattr(*self._replaced.pop())

        self._replace(self._consumer, "close", close)
        self._replace(self._consumer, "cancel_active_requests", count_cold_signal)
        self._replace(self.controller, "wait_for_soft_shutdown", lambda: None)
        self._replace(self.pool, "stop", lambda: None)
        if self.hub:
            self._replace(self.hub, "reset", lambda: None)  # Celery 5.6.0 would stop reading results

    def _replace(self, owner: object, name: str, function: Callable[[], None]) -> None:
        setattr(owner, name, function)
        self._replaced.append((owner, name))

    def is_stopping(self) -> bool:
        return is_set(state.should_stop) or self.is_terminating()

    def is_terminating(self) -> bool:
        return is_set(state.should_terminate)

    def exit_if_stopping(self) -> None:
        state.maybe_shutdown()

    def is_running(self) -> bool:
        """Whether Celery has entered its loop."""
        return bool(self._consumer.task_consumer and self._consumer.task_consumer.on_message)

    def run_loop_until(self, is_done: Callable[[], bool], wait: Callable[[float], None]) -> None:
        loop = self.hub and self.hub.create_loop()
        while not is_done():
            with contextlib.suppress(TimeoutError, WorkerShutdown):
                self._consumer.perform_pending_operations()
                if not loop:
                    wait(1)
                elif next(loop, StopIteration):
                    loop = self.hub.create_loop()

    def cancel_running_tasks(self) -> None:
        """Signals the tasks that the pool has accepted and that have not been cancelled yet."""
        with self.interrupting:
            type(self._consumer).cancel_active_requests(self._consumer)


def is_set(exit_code: object) -> bool:
    return exit_code is not None and exit_code is not False


def check_message(message: Any) -> None:
    """Celery would trip over these values later, in its loop or outside the handling of a task's errors."""
    _args, kwargs, canvas = message.payload
    if not (isinstance(kwargs, dict) and isinstance(canvas or {}, dict)):
        raise TypeError(f"kwargs and canvas must be objects, got {kwargs!r:.100} and {canvas!r:.100}")
    headers = message.headers
    if limits := headers.get("timelimit"):
        hard, soft = limits
        headers["timelimit"] = [limit if isinstance(limit, int | None) else float(limit) for limit in (hard, soft)]
    if stamped := headers.get("stamped_headers"):
        hash(tuple(stamped))


# ---- in the pool ----


def is_interruption(task: Any, error: object) -> bool:
    """Whether the exception cancels or postpones the run. A snooze would repeat a task that has no `acks_late`."""
    return isinstance(error, CancelAsked) or (isinstance(error, Snooze) and bool(task.acks_late))


def is_abort(problem: BaseException) -> bool:
    """Whether the pool has raised the exception to stop a task. Its signal handler exits with a negative status."""
    if isinstance(problem, SystemExit):
        return isinstance(problem, WorkerTerminate) or (isinstance(problem.code, int) and problem.code < 0)
    is_green = type(problem).__module__.partition(".")[0] in ("gevent", "greenlet")
    return is_green and not isinstance(problem, Exception)


def pass_on_shutdown(problem: BaseException) -> None:
    """A task in the worker's own process can stop the worker with an exception."""
    if isinstance(problem, WorkerShutdown | WorkerTerminate):
        setattr(state, "should_stop" if isinstance(problem, WorkerShutdown) else "should_terminate", problem.code or 0)


class TraceInfo(trace.TraceInfo):
    def __init__(self, state: str, retval: Any = None) -> None:
        super().__init__(state, retval)
        if delivery := current_delivery.get():
            delivery.outcome = self

    def handle_error_state(self, task: Any, *args: Any, **options: Any) -> Any:
        """An interruption must neither be stored as a failure nor call the errbacks."""
        if not is_interruption(task, self.retval):
            return super().handle_error_state(task, *args, **options)
        self.state = states.IGNORED
        return failure_result(Ignore())[1]


def call_tracer(task: Any, node_name: str, call: TraceCall) -> TraceResult:
    """The tracer calls the task, sends its signals, stores its result and sends its successors."""
    if not isinstance(task.__trace__, functools.partial):  # Celery builds its own at startup, and after a fork
        # Sentry patches the module's attribute.
        tracer = trace.build_tracer(task.name, task, hostname=node_name, app=task.app, Info=TraceInfo)
        task.__trace__ = functools.partial(tracer)
    return call.function(*call.args)


def exception_info(error: BaseException) -> Any:
    try:
        raise error
    except BaseException:
        return ExceptionInfo(internal=True)


def failure_result(error: BaseException) -> TraceResult:
    return 1, exception_info(error), 0


def as_lost_worker(error: BaseException) -> Exception:
    """Celery 5.6 would store a `sys.exit` as the task's own exception. The pool also reports every death of a process
    as `Terminated` once it has signaled that process, even for an earlier task.
    """
    if isinstance(error, Exception) and not isinstance(error, Terminated):
        return error
    lost: Exception = WorkerLostError(f"The task was ended by {error!r}.")
    return lost
