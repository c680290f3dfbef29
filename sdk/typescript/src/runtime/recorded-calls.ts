// Keeps a replay from repeating the submissions, events and signals that a handler has sent outside steps.
// The calls are saved with the next step or wait, so a job without steps stores nothing.

import type { OutgoingCall } from "../client/call-recorder.js";
import { BadValue } from "../client/errors.js";
import { failRuns } from "./ending.js";
import { RECORDED_CALLS, sha256, valueOf } from "./history.js";
import type { Invocation } from "./invocation.js";
import { callAsHook } from "./scope.js";

const MAX_CALLS_PER_STEP = 500;
const HOUR_MS = 3_600_000;
const TIMES = /\d{4}-\d\d-\d\d[T ]\d\d:\d\d(?::\d\d(?:\.\d+)?)?(?:Z|[+-]\d\d:?\d\d)?|(?<![\d.])\d{10,19}(?:\.\d+)?/g;

interface CallRecord {
  target: string;
  key?: string;
  digest: string;
  timeless_digest: string;
  /** The highest seq that the handler had received. */
  after: number;
  result?: unknown;
}

export class RecordedCalls {
  /** The saved records under each of their labels, with the oldest last. */
  readonly #saved = new Map<string, CallRecord[]>();
  readonly #used = new Set<CallRecord>();
  /** The saved records without a key, by their `placeOf`. */
  readonly #byPlace = new Map<string, CallRecord[]>();
  /** By their `after`. */
  readonly #unsaved = new Map<number, CallRecord[]>();
  #lastKey = 0;
  /** How many calls are waiting for their response. */
  inFlight = 0;

  constructor(private readonly run: Invocation) {
    const steps = [...run.history.steps.values()].filter(({ name }) => name === RECORDED_CALLS);
    for (const step of steps.sort((a, b) => Number(b.key) - Number(a.key))) {
      this.#lastKey = Math.max(this.#lastKey, Number(step.key) || 0);
      const records = step.state === "completed" ? valueOf(step) : undefined;
      if (Array.isArray(records)) for (const record of records.reverse()) this.#index(record as CallRecord);
    }
  }

  async send<T>(call: OutgoingCall, send: () => Promise<T>, placeholder: T): Promise<T> {
    const { run } = this;
    if (call.isInTransaction) return run.isDryRun ? this.#skip(placeholder) : send();
    const record = describeCall(call, run.delivered);
    let saved = this.#saved.size > 0 ? this.#take(exactLabel(record)) : undefined;
    if (!saved && record.key === undefined && this.#byPlace.has(placeOf(record))) {
      await Promise.resolve(); // the other calls of a bulk submission take their exact matches first
      saved = this.#take(timelessLabel(record));
      if (!saved) this.#rejectIfAmbiguous(record);
    }
    if (saved) return saved.result as T;
    if (run.isDryRun) return this.#skip(placeholder);
    const sent = callAsHook(send).then((result) => {
      append(this.#unsaved, record.after, Object.assign(record, { result }));
      return result;
    });
    this.inFlight++;
    run.delaySuspensionUntil(sent.finally(() => this.inFlight--));
    return sent;
  }

  /** Queues the new records, ahead of the caller's next command. Returns whether there were any. */
  save(): boolean {
    if (this.#unsaved.size === 0) return false;
    const { run } = this;
    const fail = (error: Error) =>
      failRuns(run, new BadValue(RECORDED_CALLS, `cannot save them: ${error.message}`, "move the calls into a step"));
    for (const [after, records] of this.#unsaved) {
      while (records.length > 0) {
        const step = { name: RECORDED_CALLS, key: String(++this.#lastKey) };
        const json = JSON.stringify(records.splice(0, MAX_CALLS_PER_STEP));
        run.delaySuspensionUntil(run.request("save_step", step, { started_after: after }, json).catch(fail));
      }
    }
    this.#unsaved.clear();
    return true;
  }

  #index(record: CallRecord): void {
    append(this.#saved, exactLabel(record), record);
    if (record.key) return;
    append(this.#saved, timelessLabel(record), record);
    append(this.#byPlace, placeOf(record), record);
  }

  #take(label: string): CallRecord | undefined {
    const records = this.#saved.get(label) ?? [];
    let record = records.pop();
    while (record && this.#used.has(record)) record = records.pop();
    if (record) this.#used.add(record);
    return record;
  }

  /** Several records at one place come from a loop, so a call that matches none of them is for a new row. */
  #rejectIfAmbiguous(call: CallRecord): void {
    const [record, other] = this.#byPlace.get(placeOf(call))!;
    if (other || this.#used.has(record!)) return;
    const problem = `the call "${call.target}" has another input than before the replay, so it may or may not be a new call`;
    throw failRuns(this.run, new BadValue("key", problem, "pass a key, or move the call into a step"));
  }

  /** A call after the last saved step is new work, where a dry run ends. */
  #skip<T>(placeholder: T): T | Promise<T> {
    if (this.run.unusedSteps().length > 0) return placeholder;
    this.run.stop("suspended");
    return new Promise(() => undefined);
  }
}

const placeOf = ({ target, after }: CallRecord) => `${target}\0${after}`;
const exactLabel = ({ target, key, digest }: CallRecord) =>
  key ? `key\0${target}\0${key}` : `input\0${target}\0${digest}`;
const timelessLabel = (record: CallRecord) => `timeless\0${placeOf(record)}\0${record.timeless_digest}`;
const digestOf = (json: string) => sha256(json).slice(0, 32);

function append<Key>(lists: Map<Key, CallRecord[]>, key: Key, record: CallRecord): void {
  if (!lists.get(key)?.push(record)) lists.set(key, [record]);
}

function describeCall({ target, key, json = "null" }: OutgoingCall, after: number): CallRecord {
  const timeless = json.replace(TIMES, (text) => (isCurrentTime(text) ? "" : text));
  const digest = digestOf(json);
  return {
    target,
    key: key || undefined,
    digest,
    timeless_digest: timeless === json ? digest : digestOf(timeless),
    after,
  };
}

/** `text` is an ISO date and time, which may lack its zone, or a number of seconds, ms, µs or ns since 1970. */
function isCurrentTime(text: string): boolean {
  if (text[4] === "-") return Math.abs(Date.parse(text.replace(" ", "T")) - Date.now()) <= 24 * HOUR_MS;
  return [1e3, 1, 1e-3, 1e-6].some((unitMs) => Math.abs(Number(text) * unitMs - Date.now()) <= HOUR_MS);
}
