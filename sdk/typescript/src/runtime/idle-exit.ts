// Measures how long a worker has been idle, for `exitWhenIdle`.

import { now } from "./timers.js";

const MAX_WAIT_MS = 1000;

export class IdleExit {
  /** How long each claim waits. */
  readonly waitMs: number;
  #idleMs = 0;
  #claimedAt?: number;

  constructor(
    private readonly afterMs: number,
    private readonly onIdle: () => void,
  ) {
    this.waitMs = Math.min(afterMs, MAX_WAIT_MS);
  }

  reset(): void {
    this.#idleMs = 0;
    this.#claimedAt = undefined;
  }

  noteIdleClaim(): void {
    this.#claimedAt = now();
  }

  /** A claim counts for at most its wait, because any further time may have been an outage. */
  noteEmptyResponse(): void {
    if (this.#claimedAt === undefined) return;
    this.#idleMs += Math.min(now() - this.#claimedAt, this.waitMs);
    if (this.#idleMs >= this.afterMs) this.onIdle();
  }
}
