import { type Duration, milliseconds, optionalMs } from "./client/duration.js";
import { BadValue, checkCount, checkOptions } from "./client/errors.js";
import type { ErrorClasses } from "./client/failure.js";
import type { Schema } from "./client/json.js";
import { sha256 } from "./runtime/history.js";

/** Exponential backoff, by default from 1 second up to 1 minute, or a list of delays whose last entry repeats. */
export type Backoff =
  { initial?: Duration; max?: Duration; multiplier?: number; jitter?: boolean } | readonly Duration[];

/** When a failed attempt is retried. A step's options default to those of its task. */
export interface RetryOptions {
  /** How often a failed attempt is retried. Defaults to 0. */
  retries?: number;
  backoff?: Backoff;
  /** Errors of these classes are not retried. */
  noRetry?: ErrorClasses;
}

/** A cron expression such as `"0 9 * * mon-fri"`, `"@daily"` or `"every 90s"`, in UTC or in an IANA time zone. */
export type Schedule = string | { cron: string; zone?: string };

/** Options of a task. They apply to all its runs, however those were submitted. */
export interface TaskOptions extends RetryOptions {
  /** Defaults to the task's name. */
  queue?: string;
  /** The longest that one attempt may take. */
  timeout?: Duration;
  /** The longest that the whole run may take. */
  deadline?: Duration;
  /** How long finished runs are stored. */
  retention?: Duration;
  /** Names of concurrency and rate limits. */
  limits?: readonly string[];
  /** The group that fair scheduling rotates over. */
  share?: string;
  /** The most that one run may charge of each unit. */
  budget?: Record<string, number>;
  /** Starts a run at these times. Its input is an empty object. */
  schedule?: Schedule | readonly Schedule[];
  /** Change it to mark a new definition of the task when no other option changes. */
  version?: string | number;
}

/** Options of a task that handles several runs in one call. */
export interface BatchOptions extends Omit<TaskOptions, "schedule" | "budget"> {
  /** The most runs in one batch, up to 1,000. */
  size: number;
  /** How long the oldest run waits for the batch to fill. Defaults to 1 second. */
  wait?: Duration;
}

/** `fields` is the task as a worker registers it. The server checks the values. */
export type Definition = ReturnType<typeof define>;
type Handler = (task: unknown, input: unknown) => unknown;

export const RETRY_OPTIONS = ["retries", "backoff", "noRetry"];
const OPTIONS = [...RETRY_OPTIONS, "queue", "timeout", "deadline", "retention", "limits", "share", "version", "input"];

type AnyOptions = TaskOptions & Partial<BatchOptions> & { input?: Schema };
type WithJsonSchema = { jsonSchema?: { input(options: { target: string }): object } };

export function define(name: string, options: AnyOptions, handler: Handler, isBatch: boolean) {
  if (typeof name !== "string" || !name || typeof handler !== "function") {
    throw new BadValue("task", "expected a name and a handler", 'use a call such as app.task("order", handler)');
  }
  checkOptions(options, [...OPTIONS, ...(isBatch ? ["size", "wait"] : ["schedule", "budget"])]);
  const { queue = name, limits, share, budget, schedule = [], input: schema } = options;
  const fields = {
    ...{ name, queue, limits, share, budget },
    ...retryFields({ ...options, retries: options.retries ?? 0 }),
    timeout_ms: optionalMs(options.timeout, "timeout"),
    deadline_ms: optionalMs(options.deadline, "deadline"),
    retention_ms: optionalMs(options.retention, "retention"),
    schedules: [schedule].flat().map((one) => (typeof one === "string" ? { cron: one } : one)),
    batch: isBatch
      ? { size: checkCount(options.size, "size", 1), wait_ms: milliseconds(options.wait ?? "1s", "wait") }
      : undefined,
    input_schema: jsonSchemaOf(schema),
  };
  if (schema && fields.schedules.length > 0) checkScheduledInput(name, schema);
  const hash = sha256(JSON.stringify([fields, options.version])).slice(0, 24);
  return { name, queue, hash, options, schema, isBatch, fields: { ...fields, definition: hash }, handler };
}

/** An asynchronous schema cannot be checked here, so it rejects each scheduled run instead. */
function checkScheduledInput(name: string, schema: Schema): void {
  const result = schema["~standard"].validate({});
  if ("then" in result) return void result.catch(() => undefined);
  const problem = `a schedule passes the input {}, which the schema of task "${name}" rejects`;
  if (result.issues) throw new BadValue("schedule", problem, "use an object schema whose fields are all optional");
}

export function retryFields({ retries, backoff }: RetryOptions): object {
  if (retries !== undefined) checkCount(retries, "retries", 0);
  if (!backoff) return { retries };
  if (isList(backoff)) {
    checkCount(backoff.length, "backoff.length", 1, 100);
    return { retries, backoff: { type: "list", delays_ms: backoff.map((delay) => milliseconds(delay, "backoff")) } };
  }
  checkOptions(backoff, ["initial", "max", "multiplier", "jitter"]);
  const { initial = "1s", multiplier = 2, jitter = false } = backoff;
  const first = milliseconds(initial, "backoff.initial");
  const longest = optionalMs(backoff.max, "backoff.max") ?? Math.max(first, 60_000);
  if (longest < first || !(multiplier >= 1)) {
    throw new BadValue("backoff", "the delays would shrink", "use a multiplier of 1 or more, and a max above initial");
  }
  const policy = { type: "exponential", initial_delay_ms: first, max_delay_ms: longest, multiplier, jitter };
  return { retries, backoff: policy };
}

const isList = (backoff: Backoff): backoff is readonly Duration[] => Array.isArray(backoff);

/** Only some libraries can convert their schemas, and not all schemas have an equivalent. */
function jsonSchemaOf(schema: Schema | undefined): object | undefined {
  try {
    const converted = (schema?.["~standard"] as WithJsonSchema).jsonSchema?.input({ target: "draft-2020-12" });
    return JSON.stringify(converted).length < 64_000 ? converted : undefined;
  } catch {
    return undefined;
  }
}
