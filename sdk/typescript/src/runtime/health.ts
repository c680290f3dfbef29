// How a worker notices that it is frozen, or that abandoned calls have taken its slots.

import type { Hooks } from "../client/hooks.js";
import { now } from "./timers.js";

const WARN_EVERY_MS = 60_000; // unless more slots are lost

/** Memory that the worker shares with its heartbeat thread, which reads it while the event loop is blocked. */
export class Pulse {
  /** The words are a counter that the event loop advances, a flag that the runs were given up, and their number. */
  constructor(readonly words: Int32Array = new Int32Array(new SharedArrayBuffer(12))) {}

  get beats(): number {
    return Atomics.load(this.words, 0);
  }

  get heldRuns(): number {
    return Atomics.load(this.words, 2);
  }

  beat(): void {
    Atomics.add(this.words, 0, 1);
  }

  noteHeldRuns(count: number): void {
    Atomics.store(this.words, 2, count);
  }

  get hasGivenUp(): boolean {
    return Atomics.load(this.words, 1) !== 0;
  }

  giveUp(): void {
    Atomics.store(this.words, 1, 1);
  }

  /** Lets the thread renew leases again. */
  resume(): void {
    this.beat();
    Atomics.store(this.words, 1, 0);
  }
}

/** Warns while abandoned calls outnumber the slots, and measures for how long they have occupied all of them. */
export class SlotHealth {
  #usableAt = now();
  #warned = { occupied: 0, at: -Infinity };

  constructor(
    private readonly hooks: Hooks,
    private readonly slots: number,
  ) {}

  /** Returns for how long no slot has been usable, or undefined if one is. */
  check(calls: number, occupied: number): number | undefined {
    if (occupied > this.#warned.occupied || (calls > this.slots && now() - this.#warned.at > WARN_EVERY_MS)) {
      this.#warned = { occupied, at: now() };
      const problem = `${calls} timed-out or cancelled calls are still running`;
      const advice = `Pass the step's signal to what it awaits, or use isolation: "process".`;
      this.hooks.warn(`${problem}, and occupy ${occupied} of this worker's ${this.slots} slots. ${advice}`);
    }
    if (occupied >= this.slots) return now() - this.#usableAt;
    this.#usableAt = now();
    return undefined;
  }
}
