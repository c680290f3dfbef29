import { inspect } from "node:util";
import { checkContract, CONTRACT_OPTIONS, type ContractOptions, type TaskSpec } from "./client/contract.js";
import { BadValue } from "./client/errors.js";
import { subscriptions } from "./client/events.js";
import type { Keyring } from "./client/keyring.js";
import { checkChoice, checkCount, checkOptions, encode, milliseconds, optionalMs } from "./client/values.js";
import type { Duration, Schema } from "./client/values.js";
import type { Backoff, BatchOptions, RetryOptions, TaskDefaults, TaskOptions } from "./options.js";
import { sha256 } from "./runtime/history.js";

/** `fields` is the task as a worker registers it. The server checks the values. */
export type Definition = ReturnType<typeof define>;
type Handler = (task: unknown, input: unknown) => unknown;

export const RETRY_OPTIONS = ["retries", "backoff", "noRetry", "retryOn"];
const RUN_SETTINGS = ["expires", "failureRetention", "inheritTags"];
const OPTIONS = [
  ...RETRY_OPTIONS,
  ...RUN_SETTINGS,
  "queue",
  "timeout",
  "deadline",
  "retention",
  "limits",
  "share",
  "version",
];
const WORKER_OPTIONS = ["isolation", "captureLogs"];

type AnyOptions = TaskOptions & Partial<BatchOptions> & ContractOptions;
type WithJsonSchema = { jsonSchema?: { input(options: { target: string }): object } };

export function define(name: string, options: AnyOptions, handler: Handler, isBatch: boolean, keys: Keyring) {
  if (typeof name !== "string" || !name || typeof handler !== "function") {
    throw new BadValue("task", "expected a name and a handler", 'use a call such as app.task("order", handler)');
  }
  if (Object.hasOwn(options, "concurrency")) {
    const advice = 'call app.limit("name", { running: 5 }), and give the task limits: ["name"]';
    throw new BadValue("concurrency", "a task has no such option", advice);
  }
  const ownOptions = isBatch ? ["size", "wait"] : ["schedule", "budget", "cancellation"];
  const features = ["limitBy", "history", "on", "cancelOn"];
  checkOptions(options, [...OPTIONS, ...WORKER_OPTIONS, ...CONTRACT_OPTIONS, ...ownOptions, ...features]);
  checkContract(options);
  if (options.isolation !== undefined && options.isolation !== "process") {
    const problem = `"${String(options.isolation)}" is not a kind of isolation`;
    throw new BadValue("isolation", problem, 'use "process", or omit the option');
  }
  const { queue = name, limits, share, budget, schedule = [], input: schema } = options;
  const batch = { size: options.size, wait_ms: milliseconds(options.wait ?? "1s", "wait") };
  if (isBatch) checkCount(batch.size, "size", 1);
  encode(budget, "budget"); // rejects NaN, which would be sent as null
  if (options.history !== undefined && typeof options.history !== "boolean") {
    throw new BadValue("history", `"${String(options.history)}" is not a boolean`, "use true or false");
  }
  checkChoice(options.cancellation, "cancellation", ["all", "once"]);
  const fields = {
    ...{ name, queue, limits, share, budget },
    // A retry handles the items of a failed batch separately, so one bad item doesn't fail the others.
    ...retryFields({ ...options, retries: options.retries ?? (isBatch ? 1 : 0) }),
    timeout_ms: optionalMs(options.timeout, "timeout"),
    deadline_ms: optionalMs(options.deadline, "deadline"),
    retention_ms: optionalMs(options.retention, "retention"),
    failure_retention_ms: nonzeroMs(options.failureRetention, "failureRetention"),
    expires_ms: nonzeroMs(options.expires, "expires"),
    inherit_tags: inheritTagsField(options.inheritTags),
    no_history: options.history === false || undefined,
    schedules: [schedule].flat().map((one) => (typeof one === "string" ? { cron: one } : one)),
    batch: isBatch ? batch : undefined,
    input_schema: jsonSchemaOf(schema),
    cancellation: options.cancellation ?? "all",
    limit_by: limitByField(options.limitBy),
    on: subscriptions(options.on, "on"),
    cancel_on: subscriptions(options.cancelOn, "cancelOn"),
    after_failure: undefined as true | undefined,
    immediate_after_failure: undefined as true | undefined,
  };
  if (fields.on && fields.limit_by && keys.encrypts) {
    const advice = "move limitBy to another task, and start that task as a child";
    throw new BadValue("limitBy", "the server cannot read a limit's key in an encrypted event", advice);
  }
  const hash = sha256(JSON.stringify([fields, options.version, ...keys.ids])).slice(0, 24);
  const spec: TaskSpec = { ...options, name, hash };
  const kind = { isBatch, isFailureHandler: false };
  return { name, queue, hash, spec, options, schema, ...kind, fields: { ...fields, definition: hash }, handler };
}

/** The same task, registered so that the server starts its `afterFailure` handler. */
export function withAfterFailure(definition: Definition, immediate: boolean): Definition {
  const hash = sha256(`${definition.hash} after_failure${immediate ? " immediate" : ""}`).slice(0, 24);
  const handler = { after_failure: true, immediate_after_failure: immediate || undefined } as const;
  return { ...definition, hash, fields: { ...definition.fields, ...handler, definition: hash } };
}

export function checkStrict(level: unknown = 1): void {
  if (level === 1) return;
  throw new BadValue(
    "strict",
    `${inspect(level)} is not valid, because every app has the same behavior`,
    "remove the option",
  );
}

export function checkTaskDefaults(defaults: TaskDefaults, keys: Keyring): TaskDefaults {
  checkOptions(defaults, [...OPTIONS, ...WORKER_OPTIONS, "budget", "cancellation", "limitBy", "history"]);
  define("taskDefaults", defaults, () => undefined, false, keys); // checks the values
  return { ...defaults };
}

/** A batch task has no budget or cancellation rule. */
export function defaultsOfBatch(defaults: TaskDefaults): TaskDefaults {
  return Object.fromEntries(Object.entries(defaults).filter(([name]) => name !== "budget" && name !== "cancellation"));
}

function nonzeroMs(duration: Duration | undefined, field: string): number | undefined {
  const durationMs = optionalMs(duration, field);
  if (durationMs !== 0) return durationMs;
  throw new BadValue(field, `"${duration}" is shorter than 1 ms`, 'use a duration such as "10m"');
}

function inheritTagsField(names: unknown = []): unknown[] | undefined {
  if (!Array.isArray(names) || names.length > 16 || !names.every((name) => typeof name === "string" && name)) {
    const problem = `expected an array of up to 16 tag names, got ${inspect(names)}`;
    throw new BadValue("inheritTags", problem, 'use a value such as ["tenant"]');
  }
  return names.length > 0 ? names : undefined;
}

function checkErrorClasses(classes: unknown, field: string): void {
  if (!Array.isArray(classes) || !classes.every((kind?: { prototype?: object }) => kind?.prototype)) {
    throw new BadValue(field, "expected an array of error classes", "use a value such as [TypeError]");
  }
}

function limitByField(limitBy: TaskOptions["limitBy"] = {}): object | undefined {
  for (const [name, pointer] of Object.entries(limitBy)) {
    if (typeof pointer === "string" && /^(\/([^~/]|~[01])*)*$/.test(pointer)) continue;
    throw new BadValue(`limitBy.${name}`, `"${pointer}" is not a JSON pointer`, 'use a value such as "/customer/id"');
  }
  return Object.keys(limitBy).length > 0 ? limitBy : undefined;
}

export function retryFields({ retries, backoff, noRetry = [], retryOn }: RetryOptions): object {
  checkErrorClasses(noRetry, "noRetry");
  if (retryOn !== undefined) checkErrorClasses(retryOn, "retryOn");
  if (retryOn?.length === 0) throw new BadValue("retryOn", "the array is empty", "list a class, or use retries: 0");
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
