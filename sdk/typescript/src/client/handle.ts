import type { Connection } from "./connection.js";
import { type Duration, durationText } from "./duration.js";
import { BadValue, checkOptions } from "./errors.js";
import type { Activity } from "./hooks.js";
import { decode, encode, type Schema, validate, withField } from "./json.js";
import { findRun, Run } from "./run.js";
import { currentTraceparent } from "./tracing.js";
import { submitInTransaction, type Transaction } from "./transaction.js";

/** Options of a run that override those of its task. Child runs take them too. */
export interface RunOptions {
  queue?: string;
  /** From 0 to 9000. Runs with a higher priority start first. */
  priority?: number;
  tags?: Record<string, string>;
  /** Replaces the task's concurrency and rate limits. */
  limits?: readonly string[];
  /** Applies in addition to the task's limits. */
  extraLimits?: readonly string[];
  /** The group that fair scheduling rotates over, such as a tenant. */
  share?: string;
}

/** Options of a submission. */
export interface SubmitOptions extends RunOptions {
  /** Submitting the same task and key again returns the existing run. */
  key?: string;
  /** How long to wait before the run can start. */
  delay?: Duration;
  /** What to do if another run holds the key. `"reject"` throws `DuplicateRun`. */
  onConflict?: "use_existing" | "replace" | "reject";
  /** When the run releases its key. */
  uniqueUntil?: "started" | "finished" | Duration;
  /** Delays the run. Until it starts, each submission with its key replaces the input and restarts the delay. */
  debounce?: Duration;
  /** The longest that `debounce` delays the run. */
  maxWait?: Duration;
  /** Creates the run only if this transaction commits. It must be on the store's PostgreSQL database. */
  transaction?: Transaction;
}

export const RUN_OPTIONS = ["queue", "priority", "tags", "limits", "extraLimits", "share"];
const UNIQUE_OPTIONS = ["onConflict", "uniqueUntil", "debounce", "maxWait"] as const;
const MAX_SQL_INPUT_BYTES = 1 << 20;
const SUBMIT_OPTIONS = [...RUN_OPTIONS, ...UNIQUE_OPTIONS, "key", "delay", "transaction"];

/** One run of `submitMany`. */
export type Submission<Input> = { input: Input; options?: Omit<SubmitOptions, "transaction"> };

/** A task that you can submit. `app.task` and `app.remote` return it. */
export class TaskHandle<in Input = unknown, out Result = unknown> {
  readonly #connection: Connection;
  readonly #definition: { hash?: string; schema?: Schema };
  readonly name: string;

  /** @internal */
  constructor(name: string, connection: Connection, definition = {}) {
    this.name = name;
    this.#connection = connection;
    this.#definition = definition;
  }

  /** Creates a run, and resolves once it is stored. Submissions that are made together share a commit. */
  async submit(input: Input, options: SubmitOptions = {}): Promise<Run<Result>> {
    return (await this.#submit([{ input, options }], options.transaction))[0] as Run<Result>;
  }

  /** Submits a run and waits for its result. */
  async run(input: Input, options: Omit<SubmitOptions, "transaction"> = {}): Promise<Result> {
    return (await this.submit(input, options)).result();
  }

  /** Submits any number of runs in batches, and returns them in order. If one is rejected, others may still exist. */
  async submitMany(runs: Iterable<Submission<Input>>, options: Pick<SubmitOptions, "transaction"> = {}) {
    checkOptions(options, ["transaction"]);
    return this.#submit([...runs], options.transaction);
  }

  /** Signals the unfinished run that has `key`. If there is none, the same commit starts one with `input`. */
  async signalWithStart(
    name: string,
    value: unknown,
    { input, ...options }: RunOptions & { key: string; input: Input },
  ): Promise<Run<Result>> {
    const signal = withField(JSON.stringify({ name }), "value", encode(value, "value"));
    return (await this.#submit([{ input, options }], undefined, signal))[0] as Run<Result>;
  }

  /** Returns the newest run of this task with that key or ID, or undefined if there is none. */
  find(keyOrId: string): Promise<Run<Result> | undefined> {
    return findRun(this.#connection, keyOrId, this.name);
  }

  /** @internal The fields that a submission and a child run have in common. */
  fields({ queue, priority, tags, limits, extraLimits, share }: RunOptions) {
    const origin = { definition: this.#definition.hash, trace: currentTraceparent() };
    return { task: this.name, queue, priority, tags, limits, extra_limits: extraLimits, share, ...origin };
  }

  #submit(entries: Submission<Input>[], transaction?: Transaction, signal?: string): Promise<Run<Result>[]> {
    const activity: Activity = { kind: "submit", task: this.name, attempt: 0, tags: {} };
    return this.#connection.hooks.observe(activity, async () => {
      const runs = entries.map(({ input, options = {} }) => ({
        input: encode(input, "input", transaction && MAX_SQL_INPUT_BYTES),
        fields: this.#submitFields(options, activity.tags, transaction),
      }));
      const { schema } = this.#definition;
      if (schema) await Promise.all(runs.map(({ input }) => validate(schema, decode(input), "input")));
      if (transaction) return submitInTransaction<Result>(this.#connection, transaction, runs);
      const ids = runs.map(({ fields, input }) => {
        const body = JSON.stringify({ ...fields, request_id: newRequestId() });
        return this.#connection.submit(withField(withField(body, "signal", signal), "input", input));
      });
      return (await Promise.all(ids)).map((id) => new Run<Result>(this.#connection, id));
    });
  }

  #submitFields(options: SubmitOptions, tags: Record<string, string>, transaction?: Transaction) {
    checkOptions(options, SUBMIT_OPTIONS);
    const unsupported = transaction && UNIQUE_OPTIONS.find((name) => options[name] !== undefined);
    if (unsupported) throw new BadValue(unsupported, "it cannot be used in a transaction", "submit after the commit");
    const until = options.uniqueUntil;
    return Object.assign(this.fields(options), {
      tags: Object.keys(tags).length > 0 ? { ...tags, ...options.tags } : options.tags,
      key: options.key,
      delay: durationText(options.delay, "delay"),
      on_conflict: options.onConflict,
      unique_until: until === "started" || until === "finished" ? until : durationText(until, "uniqueUntil"),
      debounce: durationText(options.debounce, "debounce"),
      max_wait: durationText(options.maxWait, "maxWait"),
    });
  }
}

let lastMs = 0;
let counter = 0;

/** Increasing version 7 UUIDs. The server makes such a request ID the run's ID, so it stores nothing extra. */
function newRequestId(): string {
  if (Date.now() > lastMs) [lastMs, counter] = [Date.now(), 0];
  else if (++counter > 0xfff) [lastMs, counter] = [lastMs + 1, 0];
  const time = lastMs.toString(16).padStart(12, "0");
  return `${time.slice(0, 8)}-${time.slice(8)}-${(0x7000 + counter).toString(16)}${crypto.randomUUID().slice(18)}`;
}
