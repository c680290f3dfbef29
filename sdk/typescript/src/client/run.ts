import { recordCall } from "./call-recorder.js";
import { backoffMs, type Chunks, type Connection, either, PATIENCE_MS, pause, toError } from "./connection.js";
import { type Request, unlessAborted } from "./connection.js";
import {
  type AnySignals,
  packFor,
  parseWith,
  type SignalInput,
  type SignalName,
  signalSchema,
  type TaskSpec,
} from "./contract.js";
import { describePreview, describeRun, describeStep, fromWire, queryString, warningText } from "./descriptions.js";
import type { RetryPreview, RunDescription, RunWarning, StepDescription, StreamEvent } from "./descriptions.js";
import { decryptDescription, inFailure, inInput, inStep, inValue } from "./encrypted-parts.js";
import { BadValue, FlowFabricError, hasCode, RunFailed, RunNotFound, ServerAway, TimeoutError } from "./errors.js";
import { parseJson } from "./json.js";
import { restore, unpack, unpackResult } from "./stored-values.js";
import { editBody, type EditOptions } from "./run-edit.js";
import {
  type Poll,
  readValue,
  type RequestOptions,
  sendRequest,
  type Target,
  type ValueOptions,
} from "./run-messages.js";
import { RunToken, type TokenSource } from "./run-token.js";
import { clearTimeout, MAX_TIMER_MS, setTimeout } from "./timers.js";
import { checkOptions, type Duration, durationText, optionalMs } from "./values.js";
import { type RunSnapshot, watchRun } from "./watch.js";

const ERASE_WAIT_MS = 600_000; // On SQLite, an erasure reads the whole file.
const POLL_MS = 20_000;
const FIRST_POLL_MS = 5000;
const LAST_RESPONSE_MS = 2000; // how long after a timeout the last response may still arrive
const ENDINGS = { failed: "failed", cancelled: "cancelled", skipped: "cancelled", timed_out: "expired" };

/** `token` is a run token. `uncommitted` is set for a run from a transaction, which may not exist yet. */
type Origin = {
  existed?: boolean;
  spec?: TaskSpec;
  token?: TokenSource;
  uncommitted?: { key?: string; previous?: string };
};

type Limits = Pick<Request, "signal" | "giveUpAt" | "persist">;

/** The value and the options of `run.signal`. The value is optional if its type allows undefined. */
export type SignalArguments<Value> = undefined extends Value
  ? [value?: Value, options?: { key?: string; by?: string }]
  : [value: Value, options?: { key?: string; by?: string }];

/** Options of `run.retry` and `run.previewRetry`. */
export interface RunRetryOptions {
  /** Also repeats this step and the steps that started after it. */
  fromStep?: string;
  fromKey?: string;
  /** Repeats all steps, with new idempotency keys. */
  fresh?: boolean;
  /** Repeats only the failed, interrupted and undone steps, and keeps the steps after them. */
  failedSteps?: boolean;
  /** Also accepts a run that has completed, and runs it again. */
  rerun?: boolean;
  /** @deprecated This option has no effect. */
  keepStart?: boolean;
  /** Keeps failed steps too, so the handler receives their failures again. */
  keep?: boolean;
  /**
   * Overrides a cancellation or dismissal, a deadline that is a past date, the checks of undone steps and the limit of
   * ten retries. With `fresh`, it also skips a failed undo.
   */
  force?: boolean;
}

/** The fields of `describe_run` that a watcher needs. */
interface DescribedRun {
  details: { status: string };
  execution: { has_progress?: boolean; progress_percent?: number; progress_message?: string };
}

/** One submission of a task. It is not a promise, so call `result()` to wait for it. */
export class Run<out Result = unknown, Signals = AnySignals, out Event = unknown> {
  id: string;
  readonly #connection: Connection;
  readonly #origin: Origin;
  readonly #token?: RunToken;

  /** @internal */
  constructor(connection: Connection, id: string, origin: Origin = {}) {
    this.id = id.replace(/^\{fp:(\d+)\}:/, "$1.");
    this.#connection = connection;
    this.#origin = origin;
    if (origin.token) this.#token = new RunToken(origin.token, this.id);
  }

  /** Whether the submission returned an earlier run with its key. Undefined in a transaction, and after a lookup. */
  get existed(): boolean | undefined {
    return this.#origin.existed;
  }

  /** Waits for the run to finish. Throws `RunFailed` if it did not complete, and `TimeoutError` after `timeout`. */
  async result(options: { timeout?: Duration; signal?: AbortSignal } = {}): Promise<Result> {
    if (this.#origin.token) throw new BadValue("token", "a run token cannot read the result", "emit it instead");
    const deadline = Date.now() + (optionalMs(options.timeout, "timeout") ?? Infinity);
    const bounded = <T>(request: (limits: Limits) => Promise<T>) => this.#before(deadline, options.signal, request);
    return this.#connection.whileWaiting(async () => {
      for (let warnAt = Date.now() + FIRST_POLL_MS; ;) {
        const run = await bounded((limits) => this.#pollResult(Math.min(warnAt, deadline), limits));
        if ("result_base64" in run) throw new BadValue("result", "is binary", "read it from GET /v1/runs/{run}");
        if ("result_discarded" in run) {
          const message = `run ${this.id} completed, but its task has history: false. Remove it to read results.`;
          throw new FlowFabricError(message, { code: "result_discarded", field: "history" });
        }
        await this.#connection.keys.decrypt(run.status in ENDINGS ? inFailure(run) : inValue(run, "result"));
        if (run.status === "completed") return parseWith<Result>(this.#origin.spec?.result, resultOf(run), "result");
        const ending = (ENDINGS as Record<string, string>)[run.status];
        const error = (run.status === "failed" && run.error) || { message: run.reason ?? run.status };
        if (ending) throw Object.assign(new RunFailed(error, { code: `run_${ending}` }), { runId: this.id });
        const problem = `run ${this.id} has not finished: ${run.why}`;
        if (Date.now() >= deadline) throw new TimeoutError(problem, { code: "timeout", field: "timeout" });
        if (Date.now() < warnAt) continue;
        warnAt = Infinity;
        if (run.status === "queued") await bounded((limits) => this.#warnIfUnclaimed(limits));
      }
    });
  }

  /** Returns the run's status, progress, pending approvals and times. */
  describe(): Promise<RunDescription> {
    return this.#describe({});
  }

  /** Returns the run's input as it is stored. An input that is not JSON becomes a string. */
  async input(): Promise<unknown> {
    if (this.#origin.token) throw new BadValue("token", "a run token cannot read the input", "use an API token");
    const run = await this.#connection.call<Record<string, unknown>>({ path: await this.#path("") });
    await this.#connection.keys.decrypt(inInput(run));
    return "input" in run ? unpack(run.input, run.input_types, "input") : (run.text ?? run.input_base64);
  }

  /** Returns the finished steps in the order in which they finished, followed by the open ones. */
  async steps(): Promise<StepDescription[]> {
    const steps: StepDescription[] = [];
    for (let more = true; more;) {
      const path = await this.#path("/steps", { after: steps.at(-1)?.name, after_key: steps.at(-1)?.key });
      const page = await this.#connection.call<{ steps: { name: string }[]; more?: boolean }>({ path });
      await this.#connection.keys.decrypt(page.steps.flatMap((step) => inStep(step, "result")));
      steps.push(...page.steps.map(describeStep));
      more = page.more ?? false;
    }
    return steps.sort((a, b) => (a.seq ?? Number.MAX_VALUE) - (b.seq ?? Number.MAX_VALUE));
  }

  /** Sends a signal, which is stored until the run waits for it. A second signal with the same `key` is ignored. */
  async signal<Name extends SignalName<Signals>>(
    name: Name,
    ...[value, options = {}]: SignalArguments<SignalInput<Signals, Name>>
  ): Promise<void> {
    const { spec } = this.#origin;
    const packed = packFor(spec, value, "value");
    const schema = spec && signalSchema(spec, name);
    const send = async () => {
      if (schema) await parseWith(schema, restore(packed, "value"), "value");
      const { json, types } = await this.#connection.keys.encryptMessage(packed, "value");
      const value_types = types ? JSON.stringify(types) : undefined;
      const query = { key: options.key ?? crypto.randomUUID(), by: options.by, value_types };
      const path = await this.#path(`/signals/${encodeURIComponent(name)}`, query);
      await this.#connection.call({ path, body: json ?? "" });
    };
    await recordCall({ target: `signal ${this.id} ${name}`, key: options.key, json: packed.json }, send, undefined);
  }

  /**
   * Returns the value that the task last set with `task.expose`, or undefined if it is not set. No worker is needed.
   * With `timeout`, it waits for a first value or the end of the run, or throws `TimeoutError`.
   */
  async value<T = unknown>(name: string, options: ValueOptions = {}): Promise<T | undefined> {
    return (await readValue(this.#messageTarget(), name, options)) as T | undefined;
  }

  /**
   * Sends a request to the run, and returns its reply. Throws `RequestRejected`, `RequestUnanswered` if the run finishes
   * without replying, or `TimeoutError`, which doesn't withdraw the request.
   */
  async request<Reply = unknown>(name: string, value?: unknown, options: RequestOptions = {}): Promise<Reply> {
    return (await sendRequest(this.#messageTarget(), name, value, options)) as Reply;
  }

  /** Answers the approval `name` with yes. If it is not open, the answer is stored and a warning is logged. */
  async approve(name: string, options: { by?: string; comment?: string } = {}): Promise<void> {
    await this.#answer(name, options);
  }

  /** Answers the approval `name` with no. */
  async reject(name: string, options: { by?: string; comment?: string } = {}): Promise<void> {
    await this.#answer(name, { ...options, reject: true });
  }

  /**
   * Cancels the run. With `ask`, its handler receives `CancelRequested` and can clean up first. Cancelling also
   * dismisses the run, even if it has already failed, so `retry` then needs `force`. If a failure handler follows,
   * running steps get the worker's `grace` to finish before their signals are aborted.
   */
  async cancel(reason?: string, options: { ask?: boolean } = {}): Promise<void> {
    await this.#connection.post(await this.#path("/cancel"), { reason, ...options }).catch(async (error: unknown) => {
      if (!hasCode(error, "execution_not_active") || (await this.describe()).status !== "cancelled") throw error;
    });
  }

  /**
   * Keeps an unfinished run from continuing until `unpause`. Running steps finish first and are saved. Signals are
   * stored, and timers, deadlines and started children continue.
   */
  async pause(reason?: string): Promise<void> {
    await this.#connection.post(await this.#path("/pause"), { reason });
  }

  /**
   * Ends the run's delay, debounce, backoff or snooze. Pauses and limits still apply, and a ready run is unchanged.
   * For any other run, such as one in `task.sleep`, it throws `execution_not_eligible`.
   */
  async startNow(): Promise<void> {
    await this.#connection.post(await this.#path("/retry-now"), { end_delay: true });
  }

  /** Lets a paused run continue. If the run isn't paused, this changes nothing. */
  async unpause(): Promise<void> {
    await this.#connection.post(await this.#path("/unpause"), {});
  }

  /**
   * Changes the input or start time of a run that has not started. It can also replace the input of a run that has
   * finished unsuccessfully, for the next `retry`. Otherwise it throws `execution_not_eligible`.
   */
  async edit(options: EditOptions): Promise<void> {
    const body = await editBody(this.#connection, this.#origin.spec, options);
    await this.#connection.call({ path: await this.#path("/edit"), body });
  }

  /** Marks an unsuccessful run as no longer wanted. Bulk retries and incidents omit it, and `retry` needs `force`. */
  async dismiss(reason?: string): Promise<void> {
    await this.#connection.post(await this.#path("/dismiss"), { reason });
  }

  /**
   * Permanently deletes the run, its descendants and their `afterFailure` runs, and frees its key. It needs the scope
   * `admin`. If any of those runs, or the parent or flow, is unfinished, it throws `execution_not_terminal`.
   */
  async erase(): Promise<void> {
    await this.#path(""); // A run from a transaction gets its final ID here.
    const body = JSON.stringify({ execution_id: this.id });
    await this.#connection.call({ path: "/v1/ops/erase_run", body, waitMs: ERASE_WAIT_MS });
  }

  /** Starts an unsuccessful run again, and logs any warnings. By default, it reuses the completed steps. */
  async retry(options: RunRetryOptions = {}): Promise<void> {
    const { warnings = [] } = await this.#act<{ warnings?: RunWarning[] }>("/retry", retryFields(options));
    for (const warning of warnings) this.#connection.hooks.warn(warningText(warning, this.id));
  }

  /** Returns which steps `retry` would keep and repeat with these options. It changes nothing. */
  async previewRetry(options: RunRetryOptions = {}): Promise<RetryPreview> {
    const fields = { ...retryFields(options), dry_run: true };
    return describePreview(await this.#connection.post(await this.#path("/retry"), fields));
  }

  /** Creates a token that can read only this run's stream, status and, optionally, progress. `ttl` defaults to 1h. */
  async token(options: { ttl?: Duration; progress?: boolean } = {}): Promise<string> {
    const fields = { ttl: durationText(options.ttl, "ttl"), progress: options.progress || undefined };
    return (await this.#connection.post<{ token: string }>(await this.#path("/token"), fields)).token;
  }

  /** Yields the run's stream items after the ID `after` until the run finishes. It reconnects without losing items. */
  stream<T = Event>(options: { after?: number; signal?: AbortSignal } = {}): AsyncGenerator<StreamEvent<T>> {
    return this.#stream<T>(options.after, { signal: options.signal });
  }

  /**
   * Yields a snapshot whenever the run's stream, status or progress change, until the run finishes. It applies resets,
   * and keeps reconnecting while the server is unreachable. It reads the status every `interval`, one second by default.
   */
  watch<T = Event>(options: { interval?: Duration; signal?: AbortSignal } = {}): AsyncGenerator<RunSnapshot<T>> {
    checkOptions(options, ["interval", "signal"]);
    const source = {
      describe: (signal: AbortSignal) => this.#describe({ signal, persist: true }),
      describeIfQueued: (signal: AbortSignal) => this.#describeIfQueued(signal),
      stream: (signal: AbortSignal) => this.#stream<T>(0, { signal, persist: true }),
    };
    return watchRun(source, optionalMs(options.interval, "interval") ?? 1000, options.signal);
  }

  /** @internal */
  async hasStreamItemsAfter(after: number): Promise<boolean> {
    const fields = { execution_id: this.id, after, limit: 1 };
    const { events = [] } = await this.#connection.post<{ events?: unknown[] }>("/v1/ops/read_run_stream", fields);
    return events.length > 0;
  }

  async #describe(limits: Limits): Promise<RunDescription> {
    const run = await this.#read<object>("", this.#token ? {} : { input: "false" }, limits);
    return describeRun(await decryptDescription(this.#connection.keys, run));
  }

  /** Avoids GET /v1/runs/{run}, which counts the runs ahead in the queue unless it is called with a run token. */
  async #describeIfQueued(signal: AbortSignal): Promise<Pick<RunSnapshot, "status" | "progress"> | undefined> {
    if (this.#token) return undefined;
    const run = await this.#connection
      .post<DescribedRun>("/v1/ops/describe_run", { execution_id: this.id }, { signal })
      .catch(() => undefined); // the usual route reports the error
    if (run?.details.status !== "queued") return undefined;
    const { has_progress: hasPercent, progress_percent: percent = 0, progress_message: message } = run.execution;
    if (!hasPercent && !message) return { status: "queued" };
    return { status: "queued", progress: { ...(hasPercent && { percent }), ...(message && { message }) } };
  }

  /** Requests one of the routes that accept a run token. */
  #read<T>(suffix: string, query: Record<string, string>, options: Partial<Request>): Promise<T> {
    const request = async () =>
      this.#connection.call<T>({ path: await this.#path(suffix, query, options.signal), ...options });
    return this.#token ? this.#token.renewing(request) : request();
  }

  async *#stream<T>(afterId: number | undefined, limits: Limits): AsyncGenerator<StreamEvent<T>> {
    let after = String(afterId ?? 0); // later ID-DIGEST, with which the server detects lost items
    for (let failures = 0; ; failures++) {
      const chunks = await this.#read<Chunks>("/stream", { verify: "true", after }, { stream: true, ...limits });
      for await (const { id, type, data } of serverSentEvents(chunks)) {
        if (type === "end" && "truncated" in data) {
          const problem =
            "events are missing, because a failover lost them, or the stream or a late result reached its size limit";
          throw new FlowFabricError(problem, { code: "retention_limit_exceeded" });
        }
        if (type === "end") return;
        if (type === "failure" && this.#token?.canRenewAfter(toError(data))) break;
        if (type === "failure") throw toError(data);
        await this.#connection.keys.decrypt(inValue(data, "value", "event"));
        const event = fromWire(data) as StreamEvent<T>;
        if (!event.reset) event.value = await parseWith<T>(this.#origin.spec?.events, event.value, "event");
        [after, failures] = [id ?? String(event.id), 0];
        yield event;
      }
      await pause(backoffMs(failures), limits.signal);
    }
  }

  /** Throws `TimeoutError` if the server is unreachable or silent until the deadline. */
  async #before<T>(deadline: number, signal: AbortSignal | undefined, request: (limits: Limits) => Promise<T>) {
    const leftMs = deadline + LAST_RESPONSE_MS - Date.now();
    if (leftMs > MAX_TIMER_MS) return request({ signal });
    const timedOut = (reason: string, cause?: unknown) =>
      new TimeoutError(`no result of run ${this.id} in time: ${reason}`, { code: "timeout", field: "timeout", cause });
    const silence = new AbortController();
    const timer = setTimeout(() => silence.abort(timedOut("the server has not returned the run")), leftMs);
    const limits = { signal: signal ? either(signal, silence.signal) : silence.signal, giveUpAt: deadline };
    try {
      return await unlessAborted(request(limits), limits.signal);
    } catch (error) {
      throw error instanceof ServerAway && Date.now() >= deadline ? timedOut(error.message, error) : error;
    } finally {
      clearTimeout(timer);
    }
  }

  #pollResult(until: number, limits: Limits): Promise<RunDescription & { result: Result }> {
    return this.#poll({ suffix: "", query: { input: "false" } }, until, limits);
  }

  #poll<T>({ suffix, query, body }: Poll, until: number, limits: Limits): Promise<T> {
    const request = async (waitMs: number, turn?: Request["turn"]) => {
      const path = await this.#path(suffix, { ...query, wait: `${waitMs}ms` }, limits.signal);
      return this.#connection.call<T>({ path, body, waitMs, turn, ...limits });
    };
    const waitMs = Math.max(0, Math.min(POLL_MS, until - Date.now()));
    return this.#connection.transport.isolatesRequests
      ? request(waitMs)
      : this.#connection.longPolls.poll(waitMs, request);
  }

  #messageTarget(): Target {
    return { spec: this.#origin.spec, keys: this.#connection.keys, poll: (poll) => this.#pollMessage(poll) };
  }

  async #pollMessage<T>({ suffix, query, body, deadline, signal }: Poll): Promise<T> {
    if (this.#token) throw new BadValue("token", "a run token cannot read values or send requests", "use an API token");
    const connection = this.#connection;
    if (deadline === undefined) return connection.call<T>({ path: await this.#path(suffix, query, signal), signal });
    const poll = (limits: Limits) => this.#poll<T>({ suffix, query, body }, deadline, limits);
    return connection.whileWaiting(() => this.#before(deadline, signal, poll));
  }

  /** A run that waits behind other runs is normal, so only the first run of a queue causes a warning. */
  async #warnIfUnclaimed(limits: Limits): Promise<void> {
    const { transport, longPolls } = this.#connection;
    const options = { ...limits, turn: transport.isolatesRequests ? undefined : longPolls.turn };
    const request = this.#connection.post<Record<string, string>>("/v1/ops/why", { execution_id: this.id }, options);
    const why = await request.catch(() => undefined);
    if (why?.reason !== "claimable") return;
    this.#connection.hooks.warn(`run ${this.id} has not started: ${why.sentence}. Start a worker with app.worker().`);
  }

  async #answer(name: string, fields: object): Promise<void> {
    const reply = await this.#act<{ early_answer?: boolean }>("/approve", { name, ...fields });
    if (!reply.early_answer) return;
    const run = await this.describe().catch(() => undefined); // the token may lack the read scope
    if (run?.status !== "awaiting_approval") return;
    const problem = `run ${this.id} has no open approval named "${name}"`;
    this.#connection.hooks.warn(`${problem}. The answer is stored until the run asks.`);
  }

  /** The request ID makes the request safe to send again. */
  async #act<T>(suffix: string, fields: object): Promise<T> {
    return this.#connection.post<T>(await this.#path(suffix), { ...fields, request_id: crypto.randomUUID() });
  }

  async #path(suffix: string, query: Record<string, string | undefined> = {}, signal?: AbortSignal): Promise<string> {
    if (!this.id && this.#origin.uncommitted) {
      const about = { code: "not_committed", advice: "commit its transaction first" };
      throw new FlowFabricError("the run has not been submitted", about);
    }
    const deadline = Date.now() + PATIENCE_MS;
    const advice = "commit its transaction first. If you did, run `ff doctor` to see why it was rejected";
    for (let tries = 0; this.#origin.uncommitted; tries++) {
      signal?.throwIfAborted();
      const { key, previous } = this.#origin.uncommitted;
      // Another client may have taken the key while the transaction was open.
      const found =
        (await findRun(this.#connection, this.id)) ??
        (key && (await findRun(this.#connection, key, this.#origin.spec)));
      const isPrevious = found && previous?.endsWith(found.id.slice(-36)); // it had released the key
      if (found && !isPrevious) [this.id, this.#origin.uncommitted] = [found.id, undefined];
      else if (Date.now() < deadline) await pause(backoffMs(tries));
      else throw new RunNotFound(`run ${this.id} does not exist`, { code: "execution_not_found", advice });
    }
    const token = this.#token && (await this.#token.get());
    return `/v1/runs/${encodeURIComponent(this.id)}${suffix}${queryString({ ...query, token })}`;
  }
}

const RETRY_OPTIONS = ["fromStep", "fromKey", "fresh", "keep", "force", "failedSteps", "rerun", "keepStart"];

function retryFields(options: RunRetryOptions): object {
  checkOptions(options, RETRY_OPTIONS);
  const { fromStep, fromKey, fresh, keep, force, failedSteps, rerun } = options;
  return {
    from_step: fromStep,
    from_key: fromKey,
    fresh,
    keep,
    force,
    failed_steps: failedSteps,
    rerun,
  };
}

const resultOf = (run: { result: unknown; result_types?: unknown }) =>
  unpackResult(run.result, run.result_types, "result");

export async function findRun<R, S, E>(
  connection: Connection,
  keyOrId: string,
  spec?: TaskSpec,
): Promise<Run<R, S, E> | undefined> {
  const path = `/v1/runs/${encodeURIComponent(keyOrId)}${queryString({ input: "false", task: spec?.name })}`;
  const ifMissing = (error: unknown) => (hasCode(error, "execution_not_found") ? null : Promise.reject(error));
  const lookUp = () => connection.call<{ id: string }>({ path }).then(({ id }) => ({ id }), ifMissing);
  // A replay must get the same run, even if a newer one has taken the key.
  const found = await recordCall({ target: `find ${spec?.name ?? ""}`, key: keyOrId, isLookup: true }, lookUp, null);
  return found ? new Run<R, S, E>(connection, found.id, { spec }) : undefined;
}

/** Ends when the connection does, for whatever reason. */
export async function* serverSentEvents(chunks: Chunks) {
  const decoder = new TextDecoder();
  let unread = "";
  try {
    for await (const chunk of chunks) {
      const blocks = (unread + decoder.decode(chunk, { stream: true })).split("\n\n");
      unread = blocks.pop() ?? "";
      for (const block of blocks) {
        const [, id, type, data] = /(?:^|\n)(?:id: (\S+)\n)?(?:event: (\w+)\n)?data: ([^\n]+)/.exec(block) ?? [];
        if (data) yield { id, type, data: parseJson(data) as object };
      }
    }
  } catch (error) {
    if (error instanceof SyntaxError) throw error;
  }
}
