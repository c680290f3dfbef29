// The steps whose functions are executing, in memory that the heartbeat thread can read while the event loop is blocked.
// Noting a step sends no message, so a step that returns before the thread looks costs only a few writes.

import { performance } from "node:perf_hooks";

export interface RunningStep {
  lease: string;
  name: string;
  key: string;
  attempt: number;
  /** The highest seq that the handler had received. */
  startedAfter: number;
  /** A reading of `clock`. */
  startedAt: number;
  timeoutMs?: number;
  isCleanup?: boolean;
}

/** Where an invocation notes its steps. `add` returns the function that removes the note, to be called once. */
export interface StepTracker {
  add(step: RunningStep): () => void;
}

/** Milliseconds that never go backwards, and that mean the same in every thread. */
export const clock = () => performance.timeOrigin + performance.now();

/** The step as a command lists it in `running`. */
export function runningEntry({ name, key, attempt, startedAfter, startedAt }: RunningStep): object {
  return { name, key, attempt, started_after: startedAfter, took_ms: Math.round(clock() - startedAt) };
}

// A slot has a version, which is odd while the slot is in use, the length of the text, four numbers and the text.
const SLOT_BYTES = 1024;
const TEXT_OFFSET = 40;
const SLOTS_PER_PAGE = 64;

type Slot = { header: Int32Array; numbers: Float64Array; text: Buffer };

export class RunningSteps implements StepTracker {
  readonly #free: Slot[] = [];

  /** `share` receives each new page of slots, and passes it to the thread that reads it. */
  constructor(private readonly share: (page: SharedArrayBuffer) => void) {}

  add({ lease, name, key, attempt, startedAfter, startedAt, timeoutMs = Infinity }: RunningStep): () => void {
    if (this.#free.length === 0) this.#addPage();
    const slot = this.#free.pop()!;
    slot.numbers[0] = attempt;
    slot.numbers[1] = startedAt;
    slot.numbers[2] = timeoutMs;
    slot.numbers[3] = startedAfter;
    slot.header[1] = slot.text.write(`${lease}\0${name}\0${key}`);
    Atomics.add(slot.header, 0, 1);
    return () => {
      Atomics.add(slot.header, 0, 1);
      this.#free.push(slot);
    };
  }

  /** Notes the timeout of a whole run, as a step without a name. */
  addRun(lease: string, timeoutMs: number): () => void {
    return this.add({ lease, name: "", key: "", attempt: 0, startedAfter: 0, startedAt: clock(), timeoutMs });
  }

  #addPage(): void {
    const page = new SharedArrayBuffer(SLOT_BYTES * SLOTS_PER_PAGE);
    for (let at = page.byteLength - SLOT_BYTES; at >= 0; at -= SLOT_BYTES) {
      const text = Buffer.from(page, at + TEXT_OFFSET, SLOT_BYTES - TEXT_OFFSET);
      this.#free.push({ header: new Int32Array(page, at, 2), numbers: new Float64Array(page, at + 8, 4), text });
    }
    this.share(page);
  }
}

/** For another thread. A slot whose version changes during the read held a step that has just returned. */
export function readRunningSteps(pages: SharedArrayBuffer[]): RunningStep[] {
  const steps: RunningStep[] = [];
  for (const page of pages) {
    const words = new Int32Array(page);
    for (let at = 0; at < page.byteLength; at += SLOT_BYTES) {
      const version = Atomics.load(words, at / 4);
      if (version % 2 === 0) continue;
      const [attempt = 0, startedAt = 0, timeoutMs, startedAfter = 0] = new Float64Array(page, at + 8, 4);
      const text = Buffer.from(page, at + TEXT_OFFSET, words[at / 4 + 1]).toString();
      const [lease = "", name = "", key = ""] = text.split("\0");
      if (Atomics.load(words, at / 4) !== version) continue;
      steps.push({ lease, name, key, attempt, startedAfter, startedAt, timeoutMs });
    }
  }
  return steps;
}

export function isOverdue({ startedAt, timeoutMs = Infinity }: RunningStep, graceMs = 0): boolean {
  return clock() > startedAt + timeoutMs + graceMs;
}
