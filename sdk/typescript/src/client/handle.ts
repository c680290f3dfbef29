import type { Connection } from "./connection.js";
import type { Activity } from "./activity.js";
import { findRun, Run } from "./run.js";
import { currentTraceparent } from "./tracing.js";
import { submitInSql, type Transaction } from "./transaction.js";
import { checkOptions, decode, durationText, encode, validate, withField } from "./values.js";
import type { Duration, Schema } from "./values.js";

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
const SQL_OPTIONS = [...RUN_OPTIONS, "key", "delay", "transaction"];
const SUBMIT_OPTIONS = [...SQL_OPTIONS, "onConflict", "uniqueUntil", "debounce", "maxWait"];
const MAX_SQL_INPUT_BYTES = 1 << 20;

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
  submit(input: Input, options: SubmitOptions = {}): Promise<Run<Result>> {
    return this.#submit(input, options);
  }

  /** Submits a run and waits for its result. */
  async run(input: Input, options: Omit<SubmitOptions, "transaction"> = {}): Promise<Result> {
    return (await this.submit(input, options)).result();
  }

  /** Submits any number of runs in batches, and returns them in order. If one is rejected, others may still exist. */
  async submitMany(runs: Iterable<Submission<Input>>, options: Pick<SubmitOptions, "transaction"> = {}) {
    checkOptions(options, ["transaction"]);
    const submit = (run: Submission<Input>) => this.#submit(run.input, { ...run.options, ...options });
    if (!options.transaction) return Promise.all(Array.from(runs, submit));
    const submitted: Run<Result>[] = [];
    for (const run of runs) submitted.push(await submit(run)); // a pg client takes one query at a time
    return submitted;
  }

  /** Signals the unfinished run that has `key`. If there is none, the same commit starts one with `input`. */
  async signalWithStart(name: string, value: unknown, options: RunOptions & { key: string; input: Input }) {
    const { input, ...rest } = options;
    return this.#submit(input, rest, withField(JSON.stringify({ name }), "value", encode(value, "value")));
  }

  /** Returns the newest run of this task with that key or ID, or undefined if there is none. */
  find(keyOrId: string): Promise<Run<Result> | undefined> {
    return findRun(this.#connection, keyOrId, this.name);
  }

  /** @internal The fields that a submission and a child run have in common. */
  fields({ queue, priority, tags, limits, extraLimits, share }: RunOptions) {
    encode(priority, "priority"); // rejects NaN, which would be sent as null
    const origin = { definition: this.#definition.hash, trace: currentTraceparent() };
    return { task: this.name, queue, priority, tags, limits, extra_limits: extraLimits, share, ...origin };
  }

  #submit(value: Input, options: SubmitOptions, signal?: string): Promise<Run<Result>> {
    const { transaction, uniqueUntil: until } = options;
    const activity: Activity = { kind: "submit", task: this.name, attempt: 0, tags: {} };
    return this.#connection.hooks.observe(activity, async () => {
      checkOptions(options, transaction ? SQL_OPTIONS : SUBMIT_OPTIONS);
      const input = encode(value, "input", transaction && MAX_SQL_INPUT_BYTES);
      const fields = Object.assign(this.fields(options), {
        tags: Object.keys(activity.tags).length > 0 ? { ...activity.tags, ...options.tags } : options.tags,
        key: options.key,
        delay: durationText(options.delay, "delay"),
        on_conflict: options.onConflict,
        unique_until: until === "started" || until === "finished" ? until : durationText(until, "uniqueUntil"),
        debounce: durationText(options.debounce, "debounce"),
        max_wait: durationText(options.maxWait, "maxWait"),
        request_id: newRequestId(),
      });
      if (this.#definition.schema) await validate(this.#definition.schema, decode(input), "input");
      if (transaction) return submitInSql<Result>(this.#connection, transaction, fields, input);
      const body = withField(withField(JSON.stringify(fields), "signal", signal), "input", input);
      return new Run<Result>(this.#connection, await this.#connection.submit(body, options.key !== undefined));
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
