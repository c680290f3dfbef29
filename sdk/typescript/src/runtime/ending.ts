// Reports to the server how a handler has ended.

import { BadValue, BudgetExceeded, CancelRequested, FlowFabricError, hasCode, StepFailed } from "../client/errors.js";
import type { DecryptionFailed } from "../client/errors.js";
import { pack } from "../client/stored-values.js";
import { describeError, failureFields, reportFailure } from "./failure.js";
import { failedSteps } from "./history.js";
import { type Invocation, RELEASE_DELAY_MS } from "./invocation.js";

export function complete(run: Invocation, result: unknown): void {
  try {
    if ((run.definition.isBatch || run.definition.spec.result) && result instanceof Error) throw result;
    const unused = run.claim.history && !run.definition.isBatch ? run.unusedSteps() : undefined;
    if (run.outcome) return;
    const { json, types } = pack(result, "result", {
      values: run.definition.options.values,
      warn: (text) => run.host.hooks.warn(text),
    });
    void endSuccessfully(run, "finish", { unused, value_types: types }, json);
  } catch (error) {
    void endWithError(run, error);
  }
}

/** If the server rejects the value, for example for its size, the run fails permanently. */
export async function endSuccessfully(run: Invocation, type: string, fields: object, json?: string): Promise<void> {
  const forgotten = [...run.pending].find(({ isAwaited }) => !isAwaited)?.steps[0].name;
  if (forgotten) {
    const problem = `task ${run.claim.task} returned without awaiting "${forgotten}" in run ${run.claim.run}`;
    run.host.hooks.warn(`${problem}, so that step or wait was abandoned. Add await.`);
  }
  run.withdrawSignalWaits();
  run.stop(type === "finish" ? "completed" : "continued");
  const { error } = await run.post(type, { ...fields, running: run.running() }, json);
  const failure = error && new FlowFabricError(error.message, error);
  if (failure) await fail(run, failure, "finish", failureFields(failure, [], true));
}

/** `isShared` means that any item of the batch may have caused the error, so it is final for none of them. */
export async function endWithError(run: Invocation, error: unknown, isShared = false): Promise<void> {
  if (run.cancellation?.hasThrown) await run.unwind();
  const drained = run.drain();
  if (drained) await drained;
  if (run.outcome) return;
  if (error instanceof CancelRequested) return void run.end("cancelled", "finish", { cancelled: error.message });
  // Another attempt of the handler would throw these errors again.
  const isFinal = [StepFailed, BadValue, BudgetExceeded].some((kind) => error instanceof kind);
  const fields = failureFields(error, run.definition.options.noRetry, isFinal || hasCode(error, "payload_too_large"));
  const step = error instanceof StepFailed && run.hasStepLifecycle ? failedSteps.get(error) : undefined;
  await fail(run, error, "finish", isShared ? { ...fields, final: false } : { ...fields, ...step });
}

/** The input or a signal does not fit its schema. The server knows whether another definition might accept it. */
export async function rejectValue(run: Invocation, error: unknown, wait?: object): Promise<void> {
  if (!run.outcome) await fail(run, error, "reject", { message: describeError(error), ...wait });
}

/** Leaves the run for a worker that has the key, or fails it if the value is damaged. Running steps are saved first. */
export async function endUndecryptable(run: Invocation, error: DecryptionFailed): Promise<void> {
  const drained = run.drain(Infinity);
  if (drained) await drained;
  if (run.outcome) return;
  if (!error.missingKey) return fail(run, error, "finish", failureFields(error, [], true));
  run.host.hooks.warn(`run ${run.claim.run} is left for another worker: ${error.message}`);
  if (run.host.features.has("encryption")) await run.end("interrupted", "reject", { missing_key: error.missingKey });
  else run.release(RELEASE_DELAY_MS);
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
