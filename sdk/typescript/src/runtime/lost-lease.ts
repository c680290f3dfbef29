// What a worker still owes a run after it has lost the lease: reporting a timeout, and saying when its steps are over.

import { warningText } from "../client/descriptions.js";
import { TimeoutError } from "../client/errors.js";
import { reportFailure } from "./failure.js";
import type { Invocation } from "./invocation.js";
import { AFTER_ALL_STEPS, type LostEvent } from "./protocol.js";
import { clearTimeout, MAX_TIMER_MS, now, setTimeout } from "./timers.js";

const REASON_WAIT_MS = 5000;
const FIRST_REPORT_MS = 20; // most steps are over by then, which saves a command
const TIME_LIMITS: Record<string, string> = { timeout_retrying: "timeout", timeout: "timeout", deadline: "deadline" };

/** `event` is absent if the worker has learned of the loss in another way. Resolves once the run is settled. */
export async function handleLostLease(run: Invocation, leaseMs: number, event?: LostEvent): Promise<void> {
  const { reason = "" } = event ?? (await askForReason(run)) ?? {};
  const settled = settle(run, leaseMs);
  const field = TIME_LIMITS[reason];
  if (!field) return settled;
  const { run: runId, task, attempt = 0 } = run.claim;
  const error = new TimeoutError(`the run exceeded its ${field}`, { code: "timeout", field });
  const willRetry = reason === "timeout_retrying";
  await reportFailure(run.host.hooks, { runId, task, attempt, error, final: !willRetry, willRetry });
  return settled;
}

/** Call this before the lease ends, so that no undo overtakes a call that is still running. */
export function delayUndos(run: Invocation, leaseMs: number): void {
  void run.send("settle", {});
  void settle(run, leaseMs);
}

export function warnAboutUnsavedSteps(run: Invocation): void {
  if (!run.unsavedSteps()?.length) return;
  run.host.hooks.warn(
    `the worker is stopping without the result of a step of run ${run.claim.run}, so a retry can repeat the step; ` +
      "use the step's idempotency key",
  );
}

async function askForReason({ claim, host }: Invocation): Promise<LostEvent | undefined> {
  if (claim.timeout_ms === undefined) return undefined;
  const runs = [{ lease: claim.lease, after: AFTER_ALL_STEPS, cancel_seen: true }];
  const request = host.call<{ events?: LostEvent[] }>("events", { wait_ms: REASON_WAIT_MS, runs });
  return (await request.catch(() => undefined))?.events?.[0];
}

/** The server holds back the run's `afterFailure` handler until the final command, so that no undo precedes its effect. */
async function settle(run: Invocation, leaseMs: number): Promise<void> {
  const over = run.whenCallsAreOver();
  const graceEndsAt = now() + run.host.settings.graceMs;
  for (let waitMs = FIRST_REPORT_MS; ; waitMs = Math.min(leaseMs / 3, graceEndsAt - now())) {
    const final = (await settlesWithin(over, waitMs)) || now() >= graceEndsAt;
    if (final) run.sparedCalls?.abort();
    const { warnings = [], awaited } = await run.send("settle", { running: run.unsavedSteps(), final });
    if (awaited) run.sparedCalls?.keep();
    else run.sparedCalls?.abort();
    for (const one of warnings) run.host.hooks.warn(warningText(one, run.claim.run, run.claim.task));
    if (final) return;
  }
}

function settlesWithin(work: Promise<unknown>, ms: number): Promise<boolean> {
  return new Promise((resolve) => {
    const timer = setTimeout(() => resolve(false), Math.min(Math.max(ms, 0), MAX_TIMER_MS)).unref();
    void work.then(() => {
      clearTimeout(timer);
      resolve(true);
    });
  });
}
