// Gives up the runs of a worker whose event loop is blocked past a timeout.

import { writeSync } from "node:fs";
import type { Pulse } from "../health.js";
import { isOverdue, readRunningSteps } from "../running-steps.js";
import type { Renewer } from "./renewer.js";
import type { Notify, WorkerTerms } from "./state.js";

export const CHECK_MS = 200;
const BUSY_STEP_LEASES = 20; // how many lease durations a step may block the worker while only other runs are overdue

async function ignoringErrors(action: () => unknown): Promise<void> {
  try {
    await action();
  } catch {
    // The remaining actions must still happen.
  }
}

/** Counts its own checks instead of reading a clock, because a pause of the whole process is not a freeze. */
export class FreezeDetector {
  readonly #timer = setInterval(() => this.#check(), CHECK_MS);
  #lastBeats = 0;
  #unresponsiveMs = 0;

  constructor(
    private readonly terms: WorkerTerms,
    private readonly pulse: Pulse,
    private readonly renewer: Renewer,
    private readonly notify: Notify,
  ) {}

  /** A worker with runs may just be executing a slow step, so it is frozen only after it has given them up. */
  get isFrozen(): boolean {
    const isIdle = () => this.pulse.heldRuns === 0 && readRunningSteps(this.renewer.pages).length === 0;
    return this.pulse.hasGivenUp || (this.#unresponsiveMs >= this.terms.leaseMs && isIdle());
  }

  stop(): void {
    clearInterval(this.#timer);
  }

  #check(): void {
    const { beats, hasGivenUp } = this.pulse;
    this.#unresponsiveMs = beats === this.#lastBeats ? this.#unresponsiveMs + CHECK_MS : 0;
    this.#lastBeats = beats;
    if (this.#unresponsiveMs < this.terms.leaseMs || hasGivenUp) return;
    const steps = readRunningSteps(this.renewer.pages).sort((a, b) => a.startedAt - b.startedAt);
    const overdue = new Set(steps.filter((step) => isOverdue(step)).map(({ lease }) => lease));
    if (overdue.size === 0) return;
    // The call that started last is probably the one that blocks. If its run is not overdue, it may just be slow.
    if (overdue.has(steps.at(-1)!.lease) || this.#unresponsiveMs >= BUSY_STEP_LEASES * this.terms.leaseMs) {
      void this.#giveUp([...overdue]);
    }
  }

  async #giveUp(overdue: string[]): Promise<void> {
    this.pulse.giveUp();
    const advice = 'Use isolation: "process" for tasks that can block the event loop.';
    const line = `flowfabric: worker ${process.pid} is frozen past a timeout, and gives up its runs. ${advice}\n`;
    await ignoringErrors(() => writeSync(2, line)); // console.error needs the main thread
    for (const pid of this.renewer.state.processes ?? []) {
      await ignoringErrors(() => process.kill(process.platform === "win32" ? pid : -pid, "SIGKILL"));
    }
    await ignoringErrors(() => this.renewer.leave(overdue)); // otherwise, the leases expire
    if (this.terms.isSupervised) process.kill(process.pid, "SIGKILL");
    this.notify("gave up");
  }
}
