// Reports to the server how a handler ended.

import { inInput, inStep } from "../client/encrypted-parts.js";
import { BadValue, BudgetExceeded, CancelRequested, FlowFabricError, hasCode, StepFailed } from "../client/errors.js";
import { RetryAfter, Snooze } from "../retries.js";
import type { DecryptionFailed } from "../client/errors.js";
import { describeError, failureFields, reportFailure, isUnlisted } from "./failure.js";
import { packResult } from "./results.js";
import { sendSnooze } from "./snooze.js";
import { failedSteps, timedOutWaits } from "./history.js";
import type { Invocation } from "./invocation.js";
import type { StepName, WireStep } from "./protocol.js";

const unusedSteps = (run: Invocation) => (run.claim.history && !run.definition.isBatch ? run.unusedSteps() : undefined);

export function complete(run: Invocation, result: unknown): void {
  try {
    if ((run.definition.isBatch || run.definition.spec.result) && result instanceof Error) throw result;
    const unused = unusedSteps(run);
    if (run.outcome) return;
    reportHiddenProblems(run);
    const { json, types } = packResult(run, result);
    void endSuccessfully(run, "finish", { unused, value_types: types }, json);
  } catch (error) {
    void endWithError(run, error);
  }
}

export function reportHiddenProblems({ hiddenProblems, host, claim }: Invocation): void {
  hiddenProblems?.report((text) => host.hooks.warn(`task ${claim.task} returned in run ${claim.run}, but ${text}`));
}

/** If the server rejects the value, for example for its size, the run fails permanently. */
export async function endSuccessfully(run: Invocation, type: string, fields: object, json?: string): Promise<void> {
  if (run.violation) return endWithError(run, run.violation);
  run.withdrawSignalWaits();
  run.prepareEnding(type === "finish" ? "completed" : "continued");
  const { error } = await run.post(type, { ...fields, running: run.running() }, json);
  const failure = error && new FlowFabricError(error.message, error);
  if (failure) await fail(run, failure, "finish", failureFields(failure, [], true));
}

/** `isShared` means that any item of the batch may have caused the error, so it is final for none of them. */
export async function endWithError(run: Invocation, error: unknown, isShared = false): Promise<void> {
  if (run.cancellation?.hasThrown) await run.unwind();
  run.endAtBoundary(
    () => reportError(run, run.violation ?? error, isShared && !run.violation),
    run.graceBeforeTimeoutMs,
  );
}

async function reportError(run: Invocation, error: unknown, isShared: boolean): Promise<void> {
  const unused = unusedSteps(run);
  if (error instanceof CancelRequested)
    return void run.end("cancelled", "finish", { cancelled: error.message, unused });
  run.calls?.discardCausesOf(error);
  const unusable = run.findUnusableStep?.(error);
  const open = run.cancellation ? undefined : run.abortedSteps?.toReopen(error);
  if (error instanceof Snooze) return sendSnooze(run, error, { unused, open });
  // Another attempt of the handler would throw these errors again.
  const wait = findTimedOutWait(error);
  const isFinal = !!wait || [StepFailed, BadValue, BudgetExceeded].some((kind) => error instanceof kind);
  const { noRetry, retryOn } = run.definition.options;
  const isExcluded = hasCode(error, "payload_too_large") || isUnlisted(error, retryOn);
  const fields = failureFields(error, noRetry, isFinal || isExcluded);
  if (error instanceof RetryAfter && !run.claim.retries) {
    fields.error.message = fields.error.message.replace(/$/m, " (the run has no retries; set retries on its task)");
  }
  const step = error instanceof StepFailed ? failedSteps.get(error) : wait;
  await fail(
    run,
    error,
    "finish",
    isShared ? { ...fields, final: false } : { ...fields, ...step, unused, unusable, open },
  );
}

/** `Promise.any` wraps the timeouts of its waits. */
function findTimedOutWait(error: unknown): StepName | undefined {
  const reasons: unknown[] = error instanceof AggregateError ? error.errors : [error];
  const waits = reasons.map((reason) => timedOutWaits.get(reason as object));
  return waits.every(Boolean) ? waits[0] : undefined;
}

/** Fails the runs of a handler permanently, even if the handler catches the error. */
export function failRuns(first: Invocation, error: BadValue): BadValue {
  for (const run of first.inHandler ?? [first]) {
    run.violation ??= error;
    void endWithError(run, error);
  }
  return error;
}

/** The input or a signal does not fit its schema. The server knows whether another definition might accept it. */
export function rejectValue(run: Invocation, error: unknown, wait?: object): void {
  run.endAtBoundary(() => fail(run, error, "reject", { message: describeError(error), ...wait }));
}

/** Rejects the value that a wait has taken. The wait's promise never settles. */
export function rejectWait(run: Invocation, error: unknown, { name, key }: WireStep, fields?: object): Promise<never> {
  rejectValue(run, error, { name, key, ...fields });
  return new Promise(() => undefined);
}

/** Leaves the run for a worker that has the key. A damaged value fails the run, unless its sender is to blame. */
export function endUndecryptable(run: Invocation, error: DecryptionFailed, step?: WireStep): void {
  if (error.missingKey) return run.endAtBoundary(() => leaveForOtherKey(run, error));
  const wait = step?.kind === "signal" ? step : undefined;
  if (wait && hasProvenKey(run, wait)) return void rejectWait(run, error, wait);
  const cause = { name: wait?.name, key: wait?.key };
  run.endAtBoundary(() => fail(run, error, "finish", { ...failureFields(error, [], true), ...cause }));
}

function leaveForOtherKey(run: Invocation, error: DecryptionFailed): void {
  run.host.hooks.warn(`run ${run.claim.run} is left for another worker: ${error.message}`);
  void run.end("interrupted", "reject", { missing_key: error.missingKey });
}

/** Whether the key that the wait's value names decrypts another value of the run, so that the worker's key is right. */
function hasProvenKey({ claim, history, host: { keys } }: Invocation, wait: WireStep): boolean {
  const [damaged] = inStep(wait, "value");
  const id = damaged && keys.readKeyId(damaged.compact);
  if (!id) return false;
  const unread = [...inInput(claim), ...(claim.history?.steps ?? []).flatMap((step) => inStep(step, "value"))];
  return !!history.provenKeys?.has(id) || unread.some((part) => keys.readKeyId(part.compact) === id && keys.fits(part));
}

async function fail(run: Invocation, error: unknown, type: "finish" | "reject", fields: object): Promise<void> {
  const { run: runId, task, attempt = 0 } = run.claim;
  run.failure = error;
  const { action, state = action } = await run.end("failed", type, fields);
  const final = state === "failed" || state === "expired";
  const step = error instanceof StepFailed ? error.field : undefined;
  if (action && !final) run.host.hooks.warn(`run ${runId} cannot decode a value (${action}): ${String(error)}`);
  else if (state) await reportFailure(run.host.hooks, { runId, task, step, error, final, willRetry: !final, attempt });
}
