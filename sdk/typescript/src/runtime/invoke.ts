// Calls a handler for one run, or for the runs of a batch, and reports how it ended.

import { BadValue, BudgetExceeded, CancelRequested, FlowFabricError, hasCode, StepFailed } from "../client/errors.js";
import type { Activity } from "../client/hooks.js";
import { encode, validate } from "../client/values.js";
import { Task } from "../task.js";
import { describeError, failureFields, reportFailure } from "./failure.js";
import type { Invocation } from "./invocation.js";
import { readValue } from "./protocol.js";

const LONG_WAIT_MS = 300_000;

export type Runs = [Invocation, ...Invocation[]];

/** The middleware sees the invocation end even if the handler never returns. */
export function invoke(runs: Runs): void {
  const { hooks } = runs[0].host;
  if (!hooks.isObserving) return void callHandler(runs);
  const { run, task, attempt = 0, tags = {} } = runs[0].claim;
  const traces = [...new Set(runs.flatMap(({ claim }) => claim.trace ?? []))];
  const origin = { traces, isLinked: traces.length > 1 || followsLongWait(runs[0]) };
  const activity: Activity = { kind: "invocation", task, runId: runs[1] ? undefined : run, attempt, tags, origin };
  const work = async () => {
    const ended = runs.map((run) => new Promise<void>((end) => (run.outcome ? end() : (run.onEnd = end))));
    void callHandler(runs);
    await Promise.all(ended);
    const worst = runs.find(({ outcome }) => outcome !== "completed");
    activity.outcome = worst?.outcome;
    if (worst?.outcome === "failed") throw worst.failure;
  };
  hooks.observe(activity, work).catch(() => undefined);
}

/** A claim has no timestamps, so every sleep and signal wait counts as long, and the run's age comes from its ID. */
function followsLongWait({ claim, history }: Invocation): boolean {
  const hasWaited = [...history.steps.values()].some(({ kind }) => kind === "sleep" || kind === "signal");
  if (claim.retried || hasWaited) return true;
  if (claim.parent && !claim.history && !claim.attempt) return false; // a child's ID has its oldest ancestor's time
  const [, high, low] = /(\w{8})-(\w{4})-7\w{3}-/.exec(claim.run) ?? [];
  return Date.now() - Number(`0x${high}${low}`) > LONG_WAIT_MS;
}

async function callHandler(all: Runs): Promise<void> {
  const { schema, isBatch, handler } = all[0].definition;
  const inputs = new Map(all.map((run) => [run, readValue(run.claim, "input")]));
  for (const [run, input] of schema ? inputs : []) {
    inputs.set(run, await validate(schema!, input, "input").catch((error: unknown) => void rejectValue(run, error)));
  }
  const runs = all.filter(({ outcome }) => !outcome);
  if (runs.length === 0) return;
  const items = runs.map((run) => inputs.get(run));
  try {
    const result = await new Task(runs as Runs).call(handler, isBatch ? items : items[0]);
    const results = isBatch ? (result ?? Array(runs.length)) : [result];
    if (!Array.isArray(results) || results.length !== runs.length) {
      throw new BadValue("result", `the batch has ${runs.length} items`, "return nothing, or one value for each item");
    }
    runs.forEach((run, index) => complete(run, results[index]));
  } catch (error) {
    for (const run of runs) endWithError(run, error);
  }
}

function complete(run: Invocation, result: unknown): void {
  try {
    if (run.definition.isBatch && result instanceof Error) throw result;
    const unused = run.claim.history && !run.definition.isBatch ? run.unusedSteps() : undefined;
    if (!run.outcome) void endSuccessfully(run, "finish", { unused }, encode(result, "result"));
  } catch (error) {
    endWithError(run, error);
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
  const { error } = await run.post(type, fields, json);
  if (error) await fail(run, new FlowFabricError(error.message, error), true);
}

function endWithError(run: Invocation, error: unknown): void {
  if (run.outcome) return;
  // Another attempt of the handler would throw these errors again.
  const isFinal = [StepFailed, BadValue, BudgetExceeded].some((kind) => error instanceof kind);
  if (error instanceof CancelRequested) void run.end("cancelled", "finish", { cancelled: error.message });
  else void fail(run, error, isFinal || hasCode(error, "payload_too_large"));
}

/** The input or a signal does not fit its schema. The server knows whether another definition might accept it. */
export async function rejectValue(run: Invocation, error: unknown, wait?: object): Promise<void> {
  if (!run.outcome) await fail(run, error, true, { message: describeError(error), ...wait });
}

async function fail(run: Invocation, error: unknown, isFinal: boolean, rejection?: object): Promise<void> {
  const { run: runId, task, attempt = 0 } = run.claim;
  const fields = rejection ?? failureFields(error, run.definition.options.noRetry, isFinal);
  run.failure = error;
  const { action, state = action } = await run.end("failed", rejection ? "reject" : "finish", fields);
  const final = state === "failed" || state === "expired";
  const step = error instanceof StepFailed ? error.field : undefined;
  if (action && !final) run.host.hooks.warn(`run ${runId} cannot decode a value (${action}): ${String(error)}`);
  else if (state) await reportFailure(run.host.hooks, { runId, task, step, error, final, willRetry: !final, attempt });
}
