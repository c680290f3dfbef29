// When a stopping worker releases a run between two steps, instead of starting a step that it might have to cut off.

import { pause } from "../client/connection.js";
import { type Call, MAX_LEASES } from "./protocol.js";
import { now } from "./timers.js";

const ASK_EVERY_MS = 500;
const RECENT_ATTEMPTS = 5;
const SAFETY_FACTOR = 1.25;

/** What an invocation learns about its worker's shutdown. */
export type ShutdownNotice = { graceLeftMs: number; hasSuccessor: boolean };

type HeldRuns = ReadonlyMap<string, { noteShutdown(notice: ShutdownNotice): void }>;

/** Keeps the held runs informed until the signal is aborted. */
export async function announceShutdown(call: Call, held: HeldRuns, graceMs: number, signal: AbortSignal) {
  const endsAt = now() + graceMs;
  const inform = (handover: ReadonlySet<string>) => {
    const graceLeftMs = endsAt - now();
    for (const [lease, run] of held) run.noteShutdown({ graceLeftMs, hasSuccessor: handover.has(lease) });
  };
  inform(new Set());
  while (held.size > 0 && graceMs > 0 && !signal.aborted) {
    const fields = { stopping: true, leases: [...held.keys()].slice(0, MAX_LEASES) };
    const response = await call<{ handover?: string[] }>("heartbeat", fields, signal).catch(() => undefined);
    if (!response) return; // the runs keep their last notice
    inform(new Set(response.handover));
    await pause(ASK_EVERY_MS, signal);
  }
}

/** Decides for one invocation. */
export class Handover {
  readonly #recentMs: number[] = [];
  #graceEndsAt = Infinity;
  #hasSuccessor = false;
  #isCleaningUp = false;
  #hasWarned = false;

  /** `warn` gets the rest of a sentence about the run. */
  constructor(private readonly warn: (text: string) => void) {}
  isPaused = false;

  /** Undefined unless the worker is stopping. */
  get notice(): ShutdownNotice | undefined {
    if (this.#graceEndsAt === Infinity) return undefined;
    return { graceLeftMs: this.#graceEndsAt - now(), hasSuccessor: this.#hasSuccessor };
  }

  noteShutdown({ graceLeftMs, hasSuccessor }: ShutdownNotice): void {
    this.#graceEndsAt = now() + graceLeftMs;
    this.#hasSuccessor = hasSuccessor;
  }

  noteAttempt(tookMs: number): void {
    if (this.#recentMs.push(tookMs) > RECENT_ATTEMPTS) this.#recentMs.shift();
  }

  pausesBefore(operation: { isCleanup: boolean }): boolean {
    return this.isPaused && !operation.isCleanup;
  }

  /** Cleanup stays while it fits, because a replay may not meet the error that caused it. */
  isDueBefore(step: { isCleanup: boolean }): boolean {
    this.#isCleaningUp ||= step.isCleanup;
    if (this.pausesBefore(step)) return true;
    if (this.#graceEndsAt === Infinity) return false;
    if (this.#hasSuccessor && !this.#isCleaningUp) return true;
    const missingMs = SAFETY_FACTOR * Math.max(0, ...this.#recentMs) - (this.#graceEndsAt - now());
    if (missingMs > 0 && !this.#hasSuccessor && !this.#hasWarned) {
      this.#hasWarned = true;
      this.warn(
        "stays queued until another worker takes it, because its next step may outlast the grace period. " +
          `To start such a step, raise grace by at least ${Math.ceil(missingMs / 1000)} s or set useFullGrace.`,
      );
    }
    return missingMs > 0;
  }
}
