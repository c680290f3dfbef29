import { Invocation } from "../runtime/invocation.js";
import type { Outcome } from "../client/activity.js";
import { AFTER_ALL_STEPS } from "../runtime/protocol.js";
import { type RunningStep, runningEntry } from "../runtime/running-steps.js";
import type { ShutdownNotice } from "../runtime/shutdown.js";

/** The runs of one call of an isolated handler. Only a batch has several. */
export type Job = [IsolatedRun, ...IsolatedRun[]];

/** Stands in for an invocation in an isolated process. It holds the lease, and notices when the lease is lost. */
export class IsolatedRun extends Invocation {
  /** The process asks for the events of its steps itself. */
  override reported = AFTER_ALL_STEPS;
  /** The steps that are executing in the process, by `stepId`. */
  readonly steps = new Map<string, RunningStep>();
  /** The process has opened a step or a wait. */
  hasSteps = false;
  /** Called when the worker, and not the process, ends the invocation. */
  onInterrupted?: () => void;
  onShutdown?: (notice: ShutdownNotice) => void;

  /** The worker kills a process only at a time limit that the server has sent. */
  override get timeLeftMs(): number {
    return this.claim.timeout_ms === undefined ? Infinity : super.timeLeftMs;
  }

  override noteShutdown(notice: ShutdownNotice): void {
    super.noteShutdown(notice);
    this.onShutdown?.(notice);
  }

  override unsavedSteps(): object[] | undefined {
    return this.running();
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

  override isRunningWithoutSteps(): boolean {
    return !!this.onInterrupted && !this.definition.isBatch && !this.hasSteps && !this.claim.history;
  }

  override running(): object[] | undefined {
    return this.steps.size > 0 ? [...this.steps.values()].map(runningEntry) : undefined;
  }
}
