import { TimeoutError } from "../client/errors.js";
import type { Activity } from "../client/hooks.js";
import { encode } from "../client/json.js";
import type { RetryOptions } from "../definition.js";
import type { Step } from "../step-options.js";
import { failureFields } from "../client/failure.js";
import { sha256, stepId } from "./history.js";
import type { Operation } from "./operation.js";
import { type Scope, scopes } from "./scope.js";

const MAX_TIMER_MS = 2 ** 31 - 1;

export interface StepCall extends Pick<RetryOptions, "noRetry"> {
  work(step: Step): unknown;
  retry: object;
  limits: readonly string[];
  timeoutMs?: number;
  input?: unknown;
  /** What the last attempt in this invocation threw. */
  cause?: unknown;
}

/** Takes the step's slots, calls its function once, and reports the outcome unless the step was abandoned. */
export async function attemptStep(scope: Scope, operation: Operation, call: StepCall): Promise<void> {
  const { run } = scope;
  const { hooks, stragglers } = run.host;
  const { run: runId, task, tags = {} } = run.claim;
  const [step] = operation.steps;
  const { name, key, attempts: attempt = 0 } = step;
  const { limits, input } = call;
  const started_after = run.delivered;
  if (limits.length > 0 && !(await run.request("acquire", step, { limits, attempt })).acquired) return;
  const holds = [runId + stepId(step), ...limits];
  const straggler = stragglers.waitFor(holds);
  if (straggler) await straggler;
  if (!run.pending.has(operation)) return;

  const began = performance.now();
  const record = () => ({ input, started_after, took_ms: Math.round(performance.now() - began) });
  const activity: Activity = { kind: "step", task, runId, step: name, stepKey: key, attempt, tags };
  let hasReturned = false; // the function's effect has happened, so a failure after that must not repeat it
  try {
    const json = await hooks.observe(activity, async () => {
      const value = await callFunction(scope, operation, call, activity, holds);
      hasReturned = true;
      return encode(value, name);
    });
    if (run.pending.has(operation)) await run.request("save_step", step, record(), json);
  } catch (error) {
    if (!run.pending.has(operation)) return;
    call.cause = error;
    const fields = { ...call.retry, ...failureFields(error, call.noRetry, hasReturned), ...record(), attempt };
    const state = (await run.request("fail_step", step, fields)).step?.state;
    const willRetry = state !== "failed";
    if (state) void hooks.reportFailure({ runId, task, step: name, error, final: false, willRetry, attempt });
  }
}

/** Settles as soon as the attempt is over, even if the function keeps running. */
function callFunction({ task, run }: Scope, operation: Operation, call: StepCall, activity: Activity, holds: string[]) {
  const { name, key } = operation.steps[0];
  const controller = new AbortController();
  const step: Step = {
    name,
    key,
    attempt: activity.attempt,
    get signal() {
      return controller.signal;
    },
    get idempotencyKey() {
      return sha256(`${run.claim.idempotency_prefix}${name}\n${key}`).slice(0, 32);
    },
  };
  const scope: Scope = { task, run, step, emitted: 0 };
  let timer: NodeJS.Timeout | undefined;
  return new Promise((resolve, reject) => {
    const abandon = (timeout?: Error) => {
      scope.isOver = true;
      if (timeout) reject(timeout);
      else activity.outcome = "interrupted";
      resolve(undefined);
      controller.abort(timeout);
      queueMicrotask(() => run.host.stragglers.add([...holds, ...(run.claim.limits ?? [])], running));
    };
    const timeOut = () => {
      const problem = `step "${name}" exceeded its timeout of ${call.timeoutMs} ms`;
      abandon(new TimeoutError(problem, { code: "timeout", field: name }));
    };
    operation.abort = abandon;
    if (call.timeoutMs !== undefined) timer = setTimeout(timeOut, Math.min(call.timeoutMs, MAX_TIMER_MS));
    const running = scopes.run(scope, async () => await call.work(step));
    running.then(resolve, reject);
  }).finally(() => {
    clearTimeout(timer);
    scope.isOver = true;
    operation.abort = undefined;
  });
}
