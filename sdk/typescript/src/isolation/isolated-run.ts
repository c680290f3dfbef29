import { Invocation } from "../runtime/invocation.js";
import type { Outcome } from "../client/activity.js";
import { clock, type RunningStep, runningEntry } from "../runtime/running-steps.js";

/** The runs of one call of an isolated handler. Only a batch has several. */
export type Job = [IsolatedRun, ...IsolatedRun[]];

/** Stands in for an invocation in an isolated process. It holds the lease, and notices when the lease is lost. */
export class IsolatedRun extends Invocation {
  /** The process asks for the events of its steps itself. */
  override reported = 2 ** 31 - 1;
  /** The steps that are executing in the process, by `stepId`. */
  readonly steps = new Map<string, RunningStep>();
  /** Called when the worker, and not the process, ends the invocation. */
  onInterrupted?: () => void;
  readonly #claimedAt = clock();

  /** The time left until the run's timeout or deadline. */
  get timeLeftMs(): number {
    return this.#claimedAt + (this.claim.timeout_ms ?? Infinity) - clock();
  }

  /** The process reads the history. */
  override async load(): Promise<void> {
    if (this.claim.limits) await this.waitForStragglers(this.claim.run, this.claim.limits);
  }

  override notify(): void {}

  override stop(outcome: Outcome): void {
    super.stop(outcome);
    this.onInterrupted?.();
  }

  override running(): object[] | undefined {
    return this.hasStepLifecycle && this.steps.size > 0 ? [...this.steps.values()].map(runningEntry) : undefined;
  }
}
