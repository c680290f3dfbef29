import { createHash } from "node:crypto";
import { readValue, type WireStep } from "./protocol.js";

/** A step as the server last reported it. Its state is `absent` until the server knows it. */
export interface SavedStep extends WireStep {
  key: string;
  /** The value is stored as text, so that a handler cannot modify it. */
  json?: string;
  /** This invocation is executing the step, or is waiting for the response to a command about it. */
  isBusy?: boolean;
}

const STEP_OVERHEAD = 200;
const MIN_CACHED_SIZE = 32 << 10; // a claim includes a smaller history anyway
const MAX_CACHE_SIZE = 16 << 20;

export const stepId = ({ name, key = "" }: { name: string; key?: string }) => `${name}\0${key}`;
export const sha256 = (text: string) => createHash("sha256").update(text).digest("hex");

export class History {
  readonly steps = new Map<string, SavedStep>();
  /** Every finished step up to this seq is known. */
  seen = 0;
  size = 0;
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
  record(wire: WireStep, json = JSON.stringify(readValue(wire, "value")) as string | undefined): void {
    const { name, key, kind, state, seq = 0, attempts = 0, child, error } = wire;
    const step = this.step(name, key, kind);
    if (step.seq || (!seq && attempts < (step.attempts ?? 0))) return;
    Object.assign(step, { state, seq, attempts, child, error, json });
    if (seq) this.size += STEP_OVERHEAD + (json?.length ?? 0);
    if (seq > this.seen) this.#ahead.add(seq);
    this.markSeen();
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

  put(runId: string, history: History): void {
    if (!history.id || history.size < MIN_CACHED_SIZE) return;
    this.take(runId);
    for (const [id, step] of history.steps) if (!step.seq) history.steps.delete(id);
    this.#histories.set(runId, history);
    this.#size += history.size;
    for (const oldest of this.#histories.keys()) if (this.#size > MAX_CACHE_SIZE) this.take(oldest);
  }

  take(runId: string, historyId?: string): History | undefined {
    const history = this.#histories.get(runId);
    this.#histories.delete(runId);
    this.#size -= history?.size ?? 0;
    return history?.id === historyId ? history : undefined;
  }
}
