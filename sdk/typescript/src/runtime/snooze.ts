// Ends an invocation whose handler or step has thrown `Snooze`.

import type { Snooze } from "../retries.js";
import type { Invocation } from "./invocation.js";
import { runningEntry, type RunningStep } from "./running-steps.js";

export function sendSnooze(run: Invocation, { delayMs }: Snooze, fields?: object): void {
  run.snoozeMs = Math.max(run.snoozeMs ?? 0, delayMs);
  void run.end("suspended", "snooze", { ...fields, delay_ms: run.snoozeMs });
}

/** The step gets no outcome, so its promise never settles. */
export function snoozeFromStep(run: Invocation, snooze: Snooze, call: RunningStep): void {
  run.snoozeMs = Math.max(run.snoozeMs ?? 0, snooze.delayMs);
  (run.snoozedSteps ??= []).push(runningEntry(call));
  run.endAtBoundary(() => sendSnooze(run, snooze));
}
