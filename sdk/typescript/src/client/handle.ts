import type { Connection } from "./connection.js";
import type { Activity } from "./activity.js";
import { type CallRecorder, currentRecorder, type OutgoingCall, UNSENT_ID } from "./call-recorder.js";
import { type AnySignals, type Contract, type SignalInput, type SignalName } from "./contract.js";
import { packFor, signalSchema, specOf, type TaskSpec } from "./contract.js";
import { withSubject } from "./events.js";
import { limitPointers } from "./limit-keys.js";
import type { OrmTransaction, Transaction } from "./orms.js";
import { findRun, Run } from "./run.js";
import { MAX_MESSAGE_BYTES } from "./run-messages.js";
import { DEFAULT_OPTIONS, RUN_OPTIONS, type RunDefaults, type RunOptions, withDefaults } from "./run-options.js";
import { BadValue, TimeoutError } from "./errors.js";
import { type StartPolicy, startPolicy } from "./start-window.js";
import { type Packed, restore } from "./stored-values.js";
import { currentTraceparent } from "./tracing.js";
import { followTransaction, type ScopedDriver, submitInTransaction } from "./transaction.js";
import {
  checkCount,
  checkOptions,
  checkText,
  durationText,
  encode,
  optionalMs,
  validate,
  withField,
} from "./values.js";
import { checkKeyLength, type Duration, type Schema } from "./values.js";

/** Options of a submission. */
export interface SubmitOptions extends RunDefaults {
  /** Creates the run only if this PostgreSQL transaction commits. */
  transaction?: Transaction | OrmTransaction;
  /** Aborting it rejects the call with the signal's reason. A run that was already sent may still be created. */
  signal?: AbortSignal;
}

type StartMessage = { kind: "signal" | "request"; name: string; key?: string; value: Packed };
type Prepared = { packed: Packed; options: SubmitOptions };
type InOrder = (check: Promise<unknown>) => Promise<unknown>;

const SQL_OPTIONS = [...RUN_OPTIONS, "key", "uniqueUntil", "delay", "transaction", "signal"];
const SUBMIT_OPTIONS = [...DEFAULT_OPTIONS, "transaction", "signal"];
const MAX_SQL_INPUT_BYTES = 1 << 20;

/** One run of `submitMany`. */
export type Submission<Input> = { input: Input; options?: Omit<SubmitOptions, "transaction"> };

/** A task that you can submit. `app.task` and `app.remote` return it. */
export class TaskHandle<in Input = unknown, out Result = unknown, Signals = AnySignals, out Event = unknown> {
  readonly #connection: Connection;
  #hasWarnedOfDeletedRun = false;
  /** @internal */
  readonly spec: TaskSpec;
  readonly name: string;

  /** @internal */
  constructor(spec: TaskSpec, connection: Connection) {
    this.name = spec.name;
    this.#connection = connection;
    this.spec = spec;
  }

  /** Creates a run, and resolves once it is stored. Submissions that are made together share a commit. */
  submit(input: Input, options: SubmitOptions = {}): Promise<Run<Result, Signals, Event>> {
    return this.#submit(input, options);
  }

  /** Submits a run and waits for its result. */
  async run(input: Input, options: Omit<SubmitOptions, "transaction"> = {}): Promise<Result> {
    return (await this.submit(input, options)).result({ signal: options.signal });
  }

  /** Submits any number of runs in batches, and returns them in order. If one is rejected, others may still exist. */
  async submitMany(runs: Iterable<Submission<Input>>, options: Pick<SubmitOptions, "transaction" | "signal"> = {}) {
    checkOptions(options, ["transaction", "signal"]);
    // Some inputs take longer to validate, and the order decides which submission of a key wins.
    let latest: Promise<unknown> | undefined;
    const inOrder = (check: Promise<unknown>) => (latest = Promise.allSettled([latest, check]).then(() => check));
    const submit = (run: Submission<Input>, driver?: ScopedDriver) =>
      this.#submit(run.input, { ...run.options, ...options }, undefined, inOrder, driver);
    if (!options.transaction) return Promise.all(Array.from(runs, (run) => submit(run)));
    return followTransaction(this.#connection, options.transaction, async (driver) => {
      const submitted: Run<Result, Signals, Event>[] = [];
      for (const run of runs) submitted.push(await submit(run, driver)); // a pg client takes one query at a time
      return submitted;
    });
  }

  /**
   * Signals the run that holds `key`. If there is none, the same commit starts one with `input`. By default, a failed run
   * holds its key until it is retried or dismissed. For 7 days, a repeat with the same `signalKey` sends nothing and
   * returns the first receiver, even if that run has finished.
   */
  async signalWithStart<Name extends SignalName<Signals>>(
    name: Name,
    value: SignalInput<Signals, Name>,
    options: RunOptions & Pick<RunDefaults, "uniqueUntil"> & { key: string; input: Input; signalKey?: string },
  ) {
    const { input, signalKey, ...rest } = options;
    if (signalKey !== undefined) checkText(signalKey, "signalKey", 1, 256);
    const [packed, schema] = [packFor(this.spec, value, "value"), signalSchema(this.spec, name)];
    if (schema) await validate(schema, restore(packed, "value"), "value");
    return this.#submit(input, rest, { kind: "signal", name, key: signalKey, value: packed });
  }

  /**
   * Like `signalWithStart`, but sends a request and returns its reply, with the errors of `run.request`. For 7 days, a
   * repeat with the same `requestKey` starts nothing. It returns the same reply while the run is stored. `timeout` is
   * how long to wait for the reply, and defaults to 30 seconds.
   */
  async requestWithStart<Reply = unknown>(
    name: string,
    value: unknown,
    options: RunOptions &
      Pick<RunDefaults, "uniqueUntil"> & {
        key: string;
        input: Input;
        requestKey?: string;
        timeout?: Duration;
        signal?: AbortSignal;
      },
  ): Promise<Reply> {
    const { input, requestKey: key = crypto.randomUUID(), timeout, ...rest } = options;
    checkText(name, "name", 1, 128);
    checkText(key, "requestKey", 1, 256);
    optionalMs(timeout, "timeout");
    const packed = packFor(this.spec, value, "value", MAX_MESSAGE_BYTES);
    const run = await this.#submit(input, rest, { kind: "request", name, key, value: packed });
    return run.request<Reply>(name, value, { key, timeout, signal: rest.signal }).catch((error: unknown) => {
      if (!(error instanceof TimeoutError)) throw error;
      const advice = `to keep waiting, repeat the call with the requestKey "${key}"`;
      throw new TimeoutError(`the run has not replied to "${name}" yet`, { code: "timeout", field: "timeout", advice });
    });
  }

  /** Returns the newest run of this task with that key or ID, or undefined if there is none. */
  find(keyOrId: string): Promise<Run<Result, Signals, Event> | undefined> {
    return findRun(this.#connection, keyOrId, this.spec);
  }

  async #encodeMessage({ name, key, value }: StartMessage): Promise<string> {
    const { json, types } = await this.#connection.keys.encryptMessage(value, "value");
    return withField(JSON.stringify({ name, key, value_types: types }), "value", json);
  }

  #withDefaults(input: Input, options: SubmitOptions): SubmitOptions {
    return this.spec.defaults ? withDefaults(this.spec.defaults(input), options) : options;
  }

  #submit(
    value: Input,
    options: SubmitOptions,
    message?: StartMessage,
    inOrder?: InOrder,
    driver?: ScopedDriver,
  ): Promise<Run<Result, Signals, Event>> {
    if (options?.transaction && !driver) {
      const submit = (driver: ScopedDriver) => this.#submit(value, options, message, inOrder, driver);
      return followTransaction(this.#connection, options.transaction, submit);
    }
    const recorder = message?.kind === "request" ? undefined : currentRecorder();
    if (!recorder) return this.#send(value, options, message, inOrder, driver);
    const send = (prepared?: Prepared) => this.#send(value, options, message, inOrder, driver, prepared);
    if (!driver) return this.#submitOnce(recorder, value, options, message, send);
    const unsent = new Run<Result, Signals, Event>(this.#connection, UNSENT_ID, { spec: this.spec });
    return recorder({ target: this.name, isInTransaction: true }, send, unsent);
  }

  /** In a handler, a replay gets the run that the first invocation submitted. */
  async #submitOnce(
    recorder: CallRecorder,
    value: Input,
    options: SubmitOptions,
    message: StartMessage | undefined,
    send: (prepared: Prepared) => Promise<Pick<Run, "id" | "existed">>,
  ): Promise<Run<Result, Signals, Event>> {
    const prepared = { packed: packFor(this.spec, value, "input"), options: this.#withDefaults(value, options) };
    const { key } = prepared.options;
    const call: OutgoingCall = message
      ? { target: `signal ${this.name} ${key} ${message.name}`, key: message.key, json: message.value.json }
      : { target: `submit ${this.name}`, key, json: prepared.packed.json };
    const submit = () => send(prepared).then(({ id, existed }) => ({ id, existed }));
    const { id, existed } = await recorder(call, submit, { id: UNSENT_ID, existed: false });
    return new Run<Result, Signals, Event>(this.#connection, id, { spec: this.spec, existed });
  }

  #send(
    value: Input,
    ownOptions: SubmitOptions,
    message?: StartMessage,
    inOrder?: InOrder,
    driver?: ScopedDriver,
    prepared?: Prepared,
  ): Promise<Run<Result, Signals, Event>> {
    const { spec } = this;
    const activity: Activity = { kind: "submit", task: this.name, attempt: 0, tags: {} };
    return this.#connection.hooks.observe(activity, async () => {
      const { transaction, signal } = ownOptions;
      const packed = prepared?.packed ?? packFor(spec, value, "input", transaction && MAX_SQL_INPUT_BYTES);
      const requestId = newRequestId();
      const check = spec.input && validate(spec.input, restore(packed, "input"), "input");
      if (check) await (inOrder?.(check) ?? check);
      const { keys } = this.#connection;
      const messageJson = message && (await this.#encodeMessage(message));
      const stored = keys.encrypts ? keys.encrypt(packed, limitPointers(spec)) : packed;
      const { json: input, types } = "then" in stored ? await stored : stored; // an await slows a bulk submission
      const options = prepared?.options ?? this.#withDefaults(value, ownOptions);
      checkOptions(options, transaction ? SQL_OPTIONS : SUBMIT_OPTIONS);
      checkKeyLength(options.key);
      if (options.startAt && (options.delay || options.debounce)) {
        throw new BadValue("startAt", "cannot be combined with delay or debounce", "remove one of the options");
      }
      const { uniqueUntil: until } = options;
      const tags = Object.keys(activity.tags).length > 0 ? { ...activity.tags, ...options.tags } : options.tags;
      const fields = Object.assign(runFields(spec, options), {
        tags: withSubject(tags, options.subject),
        key: options.key,
        delay: delayText(options.delay),
        on_conflict: options.onConflict,
        unique_until:
          until === "started" || until === "finished" || until === "resolved"
            ? until
            : durationText(until, "uniqueUntil"),
        debounce: durationText(options.debounce, "debounce"),
        max_wait: durationText(options.maxWait, "maxWait"),
        request_id: requestId,
        input_types: types,
      });
      signal?.throwIfAborted();
      const body = withField(withField(JSON.stringify(fields), message?.kind ?? "", messageJson), "input", input);
      if (driver) return submitInTransaction(this.#connection, driver, { spec, fields, input, body });
      const request = options.subject ? withField(body, "subject", JSON.stringify(options.subject)) : body;
      const run = await this.#connection.submit(request, options.key, signal);
      // A resend finds the run of its own first attempt, whose ID is the request ID.
      const existed = Boolean(options.key) && !run.created && !run.id.endsWith(requestId);
      if (existed && !run.status && !message) this.#warnOfDeletedRun(run.id);
      return new Run<Result, Signals, Event>(this.#connection, run.id, { spec, existed });
    });
  }

  #warnOfDeletedRun(id: string): void {
    if (this.#hasWarnedOfDeletedRun) return;
    this.#hasWarnedOfDeletedRun = true;
    const problem = `no run of ${this.name} was created, because the deleted run ${id} still holds the key`;
    this.#connection.hooks.warn(`${problem}. To reuse keys, pass uniqueUntil: "finished".`);
  }
}

/** A task that can be started as a child run. */
export type ChildTask<Input, Result> =
  | TaskHandle<Input, Result>
  | (Contract & { readonly input?: Schema<Input, unknown>; readonly result?: Schema<unknown, Result> });

export function childSpec<Input, Result>(child: ChildTask<Input, Result>): TaskSpec {
  // A class with a static `name` is a contract. The name of an ordinary function isn't enumerable.
  if (typeof child === "function" && !Object.keys(child).includes("name")) {
    const advice = 'to save the result of a function, use task.step("name", function)';
    throw new BadValue("child", "a child run needs a task from app.task, but got a function", advice);
  }
  return typeof child === "object" && "spec" in child ? child.spec : specOf(child);
}

/** The fields of a child run, with the options that its task derives from the input. */
export function childFields(spec: TaskSpec, input: unknown, options: RunOptions) {
  const merged = spec.defaults ? withDefaults(spec.defaults(input), options) : options;
  return { ...runFields(spec, merged), tags: withSubject(merged.tags, merged.subject) };
}

/** The fields that a submission and a child run have in common. */
function runFields(spec: TaskSpec, options: RunOptions) {
  const { queue, priority, tags, limits, extraLimits, share } = options;
  const policy = runPolicy(options);
  if (priority !== undefined) encode(priority, "priority"); // rejects NaN, which would be sent as null
  const { name: task, hash: definition } = spec;
  const trace = currentTraceparent();
  return { task, queue, priority, tags, limits, extra_limits: extraLimits, share, policy, definition, trace };
}

export function runPolicy(options: RunOptions): (StartPolicy & { retry_policy?: object }) | undefined {
  if (options.retries === undefined) return startPolicy(options);
  return { retry_policy: { max_retries: checkCount(options.retries, "retries", 0) }, ...startPolicy(options) };
}

/** A negative duration or a time in the past means no delay. */
function delayText(delay: Duration | Date | undefined): string | undefined {
  if (!(delay instanceof Date)) return durationText(delay, "delay", true);
  encode(delay, "delay"); // rejects an invalid Date
  return durationText(delay.getTime() - Date.now(), "delay", true);
}

let lastMs = 0;
let counter = 0;
let timePart = "";

/** Increasing version 7 UUIDs. The server makes such a request ID the run's ID, so it stores nothing extra. */
function newRequestId(): string {
  if (Date.now() > lastMs || ++counter > 0xfff) {
    [lastMs, counter] = [Math.max(Date.now(), lastMs + 1), 0];
    const time = lastMs.toString(16).padStart(12, "0");
    timePart = `${time.slice(0, 8)}-${time.slice(8)}-`;
  }
  return `${timePart}${(0x7000 + counter).toString(16)}${crypto.randomUUID().slice(18)}`;
}
