import { AsyncResource } from "node:async_hooks";
import { BadValue } from "../client/errors.js";
import type { Activity } from "../client/activity.js";
import type { Packed } from "../client/stored-values.js";
import { decode, encode, optionalMs, type Schema, validate } from "../client/values.js";
import { retryFields } from "../definition.js";
import type { Step, StepOptions } from "../options.js";
import { Snooze } from "../retries.js";
import { restoreCause, savedFieldsLine } from "./cause.js";
import { expectedBackoffMs, noteCleanupBackoff } from "./cleanup-backoff.js";
import { failureFields, reportFailure, stepTimeoutError, isUnlisted } from "./failure.js";
import { failureOf, type SavedStep, stepId, valueOf } from "./history.js";
import type { Operation, Plan } from "./operation.js";
import { finishStepResult } from "./results.js";
import { clock, type RunningStep } from "./running-steps.js";
import { callAsHook, type Scope, scopes } from "./scope.js";
import { sendSnooze, snoozeFromStep } from "./snooze.js";
import { StepArgument } from "./step-argument.js";
import { clearTimeout, MAX_TIMER_MS, now, setTimeout } from "./timers.js";
import { checkUndoes, declareUndo, defaultRetries, namesSteps } from "./undo.js";
import { abortAndWatch } from "./watched-abort.js";

/** Checks the options of `task.step`, and returns a plan whose `perform` makes one attempt. */
export function planStep<T>(
  { task, run }: Scope,
  work: (step: Step) => unknown,
  options: StepOptions & { schema?: Schema },
): Plan<T> {
  if (typeof work !== "function") throw new BadValue("work", "a step needs a function", "pass () => work()");
  const { hooks, stragglers, runningSteps, settings } = run.host;
  const { noRetry = run.definition.options.noRetry, limits = [], atMostOnce = false, schema } = options;
  const timeoutMs = optionalMs(options.timeout, "timeout");
  const input = decode(encode(options.input, "input", 65_536));
  const retry = retryFields(options);
  if (atMostOnce && options.retries) {
    throw new BadValue("retries", "a step with atMostOnce is never retried", "remove one of the two options");
  }
  if (schema && typeof schema["~standard"]?.validate !== "function") {
    throw new BadValue("schema", "this is not a schema", "pass a Standard Schema, such as one from Zod");
  }
  const undoes = checkUndoes(run, options);
  const { retryOn = namesSteps(undoes) ? undefined : run.definition.options.retryOn } = options;
  const retries = atMostOnce ? 0 : (options.retries ?? defaultRetries(run, undoes));
  const caller = new AsyncResource("flowfabric.step");
  let cause: unknown;
  let latest: Scope | undefined;

  /** Takes the step's slots, calls its function once, and reports the outcome unless the step was abandoned. */
  async function makeAttempt(step: SavedStep, operation: Operation): Promise<void> {
    const { name, key, attempts: attempt = 0 } = step;
    const started_after = run.delivered;
    if (run.handover.isDueBefore(operation)) return run.releaseAtBoundary();
    if (undoes && !(await declareUndo(run, step, undoes))) return;
    if (limits.length > 0 && !(await run.request("acquire", step, { limits, attempt })).acquired) return;
    const id = task.id + stepId(step);
    const stragglersOver = run.waitForStragglers(id, [id, ...limits]);
    if (stragglersOver) await stragglersOver;
    if (stragglers.takeLateResult(id)) await run.refresh();
    if (step.seq || !run.mayStart(operation)) return;
    if (stragglersOver && run.handover.isDueBefore(operation)) return run.releaseAtBoundary();
    if (atMostOnce && !(await run.request("start_step", step, { attempt, started_after })).started) return;
    if (!run.pending.has(operation)) return;

    const began = now();
    const { lease } = run.claim;
    const { isCleanup } = operation;
    const call = { lease, name, key, attempt, startedAfter: started_after, startedAt: 0, timeoutMs, isCleanup };
    const record = () => ({ input, started_after, took_ms: Math.round(now() - began) });
    const saveLate = async ({ json, types }: Packed) => {
      const values = latest?.events?.values.map((event) => decode(event));
      const emitted = values && values.length < latest!.emitted ? latest!.emitted : undefined;
      const fields = { name, key, ...record(), value_types: types, values, emitted, cleanup: step.isCleanup };
      if ((await run.send("save_step", { ...fields, late: true }, json)).step) run.unsaved.delete(call);
      stragglers.noteLateResult(id);
    };
    const about = { task: run.claim.task, runId: task.id, step: name, attempt };
    const activity: Activity = { kind: "step", stepKey: key, tags: task.tags, ...about };
    let hasReturned = false; // the function's effect has happened, so a failure after that must not repeat it
    try {
      const { json, types } = await hooks.observe(activity, async () => {
        let getResult;
        try {
          getResult = await callFunction(operation, activity, call, saveLate);
        } catch (error) {
          if (!(error instanceof Snooze) || atMostOnce || !run.pending.has(operation)) throw error;
          activity.outcome = "suspended";
          snoozeFromStep(run, error, call);
        }
        hasReturned = true;
        return getResult?.() ?? {};
      });
      if (activity.outcome === "interrupted" || activity.outcome === "suspended") return;
      let fields: object = types ? { ...record(), value_types: types } : record();
      if (latest?.sent) fields = { ...fields, emitted: latest.sent };
      const isSaved = run.pending.has(operation) && (await run.request("save_step", step, fields, json)).step;
      if (isSaved) run.unsaved.delete(call);
      else if (wantsLateResult(operation)) await saveLate({ json, types });
    } catch (error) {
      if (!run.pending.has(operation)) return;
      // Only the Snooze of a middleware gets here, so the function hasn't started.
      if (error instanceof Snooze && !atMostOnce) return run.endAtBoundary(() => sendSnooze(run, error));
      cause = error;
      const isFinal = hasReturned || atMostOnce || isUnlisted(error, retryOn);
      const fields = { ...retry, ...failureFields(error, noRetry, isFinal), ...record(), attempt };
      fields.error.message += savedFieldsLine(error);
      const state = (await run.request("fail_step", step, fields)).step?.state;
      if (!state) return;
      run.unsaved.delete(call);
      if (isCleanup && state === "retrying") {
        const backoff = options.backoff ?? run.definition.options.backoff;
        noteCleanupBackoff(run, operation, fields.retry_after_ms ?? expectedBackoffMs(attempt, backoff));
      }
      void reportFailure(hooks, { ...about, error, final: false, willRetry: state !== "failed" });
    } finally {
      run.handover.noteAttempt(now() - began);
    }
  }

  /** Settles as soon as the attempt is over, even if the function keeps running. */
  function callFunction(
    operation: Operation,
    activity: Activity,
    call: RunningStep,
    saveLate: (result: Packed) => Promise<void>,
  ): Promise<(() => Packed) | undefined> {
    const { name, key } = call;
    const controller = new AbortController();
    const retriesLeft = Math.max(0, retries - activity.attempt);
    const step = new StepArgument(name, key, activity.attempt, retriesLeft, run.keyPrefixOf(call), controller);
    const scope: Scope = (latest = { task, run, step, emitted: 0 });
    let timer: NodeJS.Timeout | undefined;
    call.startedAt = clock();
    run.unsaved.add((operation.running = call));
    const clearNote = runningSteps.add(call);
    return new Promise<(() => Packed) | undefined>((resolve, reject) => {
      const abandon = (abortDelayMs: number, timeout?: Error) => {
        scope.isOver = true;
        if (timeout) reject(timeout);
        else activity.outcome = "interrupted";
        resolve(undefined);
        const mayHaveStoppedEarly = abortCall(operation, step, controller, abortDelayMs, timeout);
        const isComplete = () => !timeout && !mayHaveStoppedEarly() && wantsLateResult(operation);
        const finishLate = async (getResult: () => Packed) => (isComplete() ? saveLate(getResult()) : undefined);
        void Promise.resolve().then(() => holdBackRetry(step, running.then(finishLate)));
      };
      operation.abort = abandon;
      if (timeoutMs !== undefined && run.host.enforceTimeout) {
        const failure = failureFields(stepTimeoutError(name, timeoutMs), noRetry, atMostOnce);
        const fields = { ...retry, ...failure, input, cleanup: operation.steps[0].isCleanup };
        run.host.enforceTimeout(call, fields, () => abandon(0, stepTimeoutError(name, timeoutMs)));
      } else if (timeoutMs !== undefined) {
        const timeOut = () => abandon(0, stepTimeoutError(name, timeoutMs));
        timer = setTimeout(timeOut, Math.min(timeoutMs, MAX_TIMER_MS));
      }
      const running = scopes.run(scope, async () => finishStepResult(run, await work(step), name, controller));
      running.then(resolve, reject);
    }).finally(() => {
      clearTimeout(timer);
      clearNote();
      scope.isOver = true;
      operation.abort = operation.running = undefined;
    });
  }

  /** Aborts the step's signal. The returned function reports whether the step's result may be partial because of that. */
  function abortCall(
    { isCleanup }: Operation,
    step: StepArgument,
    controller: AbortController,
    delayMs: number,
    reason?: Error,
  ) {
    let mayHaveNoticed: (() => boolean) | undefined;
    const abort = () => (mayHaveNoticed ??= abortAndWatch(controller, reason));
    if (!isCleanup) run.sparedCalls?.add(abort);
    if (delayMs > 0) setTimeout(abort, Math.min(delayMs, MAX_TIMER_MS)).unref();
    else abort();
    return () =>
      (StepArgument.hasReadSignal(step) && mayHaveNoticed?.()) || (run.hasAbortSignal && run.mayHaveNoticedAbort?.());
  }

  /** The invocation was cut short without the result, and the handler has neither cancelled the step nor returned. */
  function wantsLateResult(operation: Operation): boolean {
    const isCutShort = run.outcome === "interrupted" || run.outcome === "failed" || run.outcome === "cancelled";
    const isSnoozed = run.outcome === "suspended" && run.snoozeMs !== undefined;
    return (isCutShort || isSnoozed) && !operation.failure && !operation.steps[0].seq;
  }

  /** JavaScript cannot interrupt a function, so its retry and the next holder of each limit wait for it. */
  function holdBackRetry(step: Step, running: Promise<unknown>): void {
    const holds = [task.id + stepId(step), ...limits, ...(run.claim.limits ?? [])];
    run.noteAbandonedCall(running);
    stragglers.add(holds, running, settings.graceMs, () => {
      const problem = `step "${step.name}" of run ${task.id} is still running after its attempt ended`;
      hooks.warn(`${problem}, and now overlaps with other work. Pass the step's signal to what it awaits.`);
    });
  }

  function read(step: SavedStep): T | Promise<T> {
    const isSkippedUndo = undoes && step.json === undefined; // the failed run never started
    if (schema && step.state === "completed" && !isSkippedUndo)
      return validate(schema, valueOf(step), step.name) as Promise<T>;
    if (step.state !== "failed" || cause !== undefined) return valueOf<T>(step, cause);
    const failure = failureOf(step);
    restoreCause(failure, step.error ?? {}, (message) => hooks.warn(message));
    throw failure;
  }

  return {
    kind: "step",
    isFunction: true,
    perform: (step, operation) =>
      hooks.middleware.length > 0
        ? caller.runInAsyncScope(() => callAsHook(() => makeAttempt(step, operation)))
        : caller.runInAsyncScope(makeAttempt, null, step, operation),
    read,
  };
}
