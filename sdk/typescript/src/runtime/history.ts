import { createHash } from "node:crypto";
import { StepFailed, TimeoutError } from "../client/errors.js";
import { stringifyJson } from "../client/json.js";
import { unpack, unpackResult } from "../client/stored-values.js";
import { decode } from "../client/values.js";
import { readValue, type WireStep } from "./protocol.js";

/** A step as the server last reported it. Its state is `absent` until the server knows it. */
export interface SavedStep extends WireStep {
  key: string;
  /** The value is stored as text, so that a handler cannot modify it. */
  json?: string;
  /** Replaces `json` for a value that is nested too deeply for `JSON.stringify`. */
  deepValue?: unknown;
  /** This invocation is executing the step, or is waiting for the response to a command about it. */
  isBusy?: boolean;
  /** Commands about the step carry the cleanup mark. */
  isCleanup?: boolean;
  /** The handler has opened it as an approval, which the server reports as a signal. */
  isApproval?: boolean;
}

/** The name of the steps that hold the calls outside steps. Every SDK must use it. */
export const RECORDED_CALLS = "recorded calls";

const STEP_OVERHEAD = 200;
const MIN_CACHED_SIZE = 16 << 10; // a claim includes a smaller history anyway
const MAX_CACHE_SIZE = 16 << 20;

export const stepId = ({ name, key = "" }: { name: string; key?: string }) => `${name}\0${key}`;
export const sha256 = (text: string) => createHash("sha256").update(text).digest("hex");

export class History {
  readonly steps = new Map<string, SavedStep>();
  /** Every finished step up to this seq is known. */
  seen = 0;
  /** Roughly the memory that the finished steps take. */
  size = 0;
  /** The IDs of the keys that have decrypted a value of the run. */
  provenKeys?: Set<string>;
  /** The highest seq at the claim. A failover that loses those steps loses the lease too. */
  claimed = 0;
  /** Later steps with digests, which the next command has the server verify. */
  received: SavedStep[] = [];
  readonly #ahead = new Set<number>();

  /** The server changes the `id` whenever it changes or deletes a finished step. */
  constructor(readonly id?: string) {}

  /** Always returns the same object for a step, so operations see its updates. */
  step(name: string, key = "", kind = "step"): SavedStep {
    let step = this.steps.get(stepId({ name, key }));
    if (!step) this.steps.set(stepId({ name, key }), (step = { name, key, kind, state: "absent" }));
    return step;
  }

  /** Ignores old news, because responses and events can overtake each other. A step finishes only once. */
  record(wire: WireStep, json?: string): void {
    const { name, key, kind, state, seq = 0, attempts = 0, child, error, value_types } = wire;
    const step = this.step(name, key, kind);
    if (step.seq || (!seq && attempts < (step.attempts ?? 0))) return;
    Object.assign(
      step,
      { state, seq, attempts, child, error, value_types },
      json === undefined ? storedValue(wire) : { json },
    );
    if (wire.inputs_digest) step.inputs_digest = wire.inputs_digest;
    if (wire.unconfirmed) step.unconfirmed = true;
    if (wire.digest) step.digest = wire.digest;
    if (wire.signal) step.signal = wire.signal;
    if (wire.request) step.request = wire.request;
    if (wire.digest && seq > this.claimed) this.received.push(step);
    if (seq) this.size += STEP_OVERHEAD + (step.json?.length ?? 0) + (error?.message?.length ?? 0);
    if (seq > this.seen) this.#ahead.add(seq);
    this.markSeen();
  }

  /** The field `received` of a command. In later commands, the newest step stands for the others. */
  takeReceived(): object[] {
    const steps = this.received;
    this.received = newestWithDigest(steps);
    return steps.map(({ name, key, digest }) => ({ name, key, digest }));
  }

  /** `seq` is given after a complete read, because retrying a run leaves gaps in the sequence. */
  markSeen(seq = 0): void {
    this.seen = Math.max(this.seen, seq);
    while (this.#ahead.delete(this.seen + 1)) this.seen++;
  }
}

/** The long histories of recently suspended runs, so that resuming a run transfers only its new steps. */
export class HistoryCache {
  readonly #histories = new Map<string, History>();
  #size = 0;

  /** Stores a copy, because the invocation may still receive responses. */
  put(runId: string, history: History): void {
    if (!history.id || history.size < MIN_CACHED_SIZE) return;
    const steps = [...history.steps.values()].filter(({ seq }) => seq && seq <= history.seen);
    if (steps.some(({ deepValue }) => deepValue)) return; // the handler may have modified it
    const { seen, size, provenKeys } = history;
    const copy = Object.assign(new History(history.id), { seen, size, provenKeys, received: newestWithDigest(steps) });
    for (const step of steps) copy.steps.set(stepId(step), { ...step, isBusy: false });
    this.take(runId);
    this.#histories.set(runId, copy);
    this.#size += copy.size;
    for (const oldest of this.#histories.keys()) {
      if (this.#size <= MAX_CACHE_SIZE) break;
      this.take(oldest);
    }
  }

  /** Removes the run's history, and returns it if it is still valid. */
  take(runId: string, historyId?: string): History | undefined {
    const history = this.#histories.get(runId);
    this.#histories.delete(runId);
    this.#size -= history?.size ?? 0;
    return history?.id === historyId ? history : undefined;
  }
}

function newestWithDigest(steps: SavedStep[]): SavedStep[] {
  const candidates = steps.filter(({ digest }) => digest);
  return candidates.sort((a, b) => b.seq! - a.seq!).slice(0, 1);
}

function storedValue(wire: WireStep): Pick<SavedStep, "json" | "deepValue"> {
  const value = readValue(wire, "value");
  try {
    return { json: stringifyJson(value) };
  } catch {
    return { deepValue: value };
  }
}

/** The step of each `StepFailed`, which `finish` reports as the cause of the run's failure. */
export const failedSteps = new WeakMap<StepFailed, { name: string; key: string }>();

/** The wait of each `TimeoutError`, which `finish` reports so that a manual retry waits again. */
export const timedOutWaits = new WeakMap<object, { name: string; key: string }>();

export function failureOf({ name, key, error }: SavedStep, options?: { cause: unknown }): StepFailed {
  const failure = new StepFailed(error, { code: "step_failed", field: name, ...options });
  failedSteps.set(failure, { name, key });
  return failure;
}

/** Returns the result of a finished step, or throws its failure. */
export function valueOf<T>(step: SavedStep, cause?: unknown): T {
  const { name, state, json, deepValue, value_types } = step;
  const isChild = step.kind === "child";
  const read = isChild ? unpackResult : unpack;
  if (state === "completed") return (deepValue ?? read(decode(json), value_types, name, isChild)) as T;
  if (state === "failed") throw failureOf(step, { cause });
  const problem = state === "withdrawn" ? "was cancelled by an earlier invocation" : "timed out";
  const timeout = new TimeoutError(`"${name}" ${problem}`, { code: "timeout", field: name });
  if (state === "timed_out") timedOutWaits.set(timeout, { name, key: step.key });
  throw timeout;
}
