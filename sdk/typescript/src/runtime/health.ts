// How a worker notices that it is frozen, or that abandoned calls have taken its slots.

import type { Hooks } from "../client/hooks.js";
import { now } from "./timers.js";

const WARN_EVERY_MS = 60_000; // unless more slots are lost

/** Memory that the worker shares with its heartbeat thread, which reads it while the event loop is blocked. */
export class Pulse {
  /** A counter that the event loop advances, a flag that the thread has given up the runs, and the number of runs. */
  readonly words = new Int32Array(new SharedArrayBuffer(12));

  beat(): void {
    Atomics.add(this.words, 0, 1);
  }

  noteHeldRuns(count: number): void {
    Atomics.store(this.words, 2, count);
  }

  get hasGivenUp(): boolean {
    return Atomics.load(this.words, 1) !== 0;
  }

  /** Lets the thread renew leases again. */
  resume(): void {
    this.beat();
    Atomics.store(this.words, 1, 0);
  }
}

/**
 * Source code for the heartbeat thread. It counts its own checks instead of reading a clock, because a pause of the
 * whole process or container is not a freeze.
 */
export const FREEZE_DETECTOR = `
const CHECK_MS = 200;
const BUSY_STEP_LEASES = 20; // how many lease durations a step may block the worker while only other runs are overdue
const hasGivenUp = () => Atomics.load(state.pulse, 1) !== 0;
let [lastPulse, unresponsiveMs] = [0, 0];
const freezeCheck = setInterval(() => {
  const pulse = Atomics.load(state.pulse, 0);
  unresponsiveMs = pulse === lastPulse ? unresponsiveMs + CHECK_MS : 0;
  lastPulse = pulse;
  if (unresponsiveMs < state.leaseMs || hasGivenUp()) return;
  const steps = runningSteps(pages).sort((a, b) => a.startedAt - b.startedAt);
  const overdue = new Set(steps.filter((step) => clock() > step.startedAt + step.timeoutMs).map(({ lease }) => lease));
  if (overdue.size === 0) return;
  // The call that started last is probably the one that blocks. If its run is not overdue, it may just be slow.
  if (overdue.has(steps.at(-1).lease) || unresponsiveMs >= BUSY_STEP_LEASES * state.leaseMs) giveUp([...overdue]);
}, CHECK_MS);
async function giveUp(overdue) {
  Atomics.store(state.pulse, 1, 1);
  const attempt = (action) => Promise.resolve().then(action).catch(() => {});
  const advice = 'Use isolation: "process" for tasks that can block the event loop.';
  const line = "flowfabric: worker " + process.pid + " is frozen past a timeout, and gives up its runs. " + advice;
  await attempt(() => require("node:fs").writeSync(2, line + "\\n")); // console.error needs the main thread
  for (const pid of state.processes ?? []) {
    await attempt(() => process.kill(process.platform === "win32" ? pid : -pid, "SIGKILL"));
  }
  const steps = unreportedSteps();
  const fields = state.features?.includes("step_lifecycle") ? { frozen: true, overdue } : { crashed: true };
  await attempt(() => post("leave", { ...fields, running: running(steps) })); // otherwise, the leases expire
  if (state.isSupervised) process.kill(process.pid, "SIGKILL");
  notify("gave up");
}
`;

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
