// Calls a handler for one run, or for the runs of a batch, and reports how it ended.

import { BadValue, CancelRequested, StepFailed } from "../client/errors.js";
import type { Activity } from "../client/hooks.js";
import { encode, validate } from "../client/json.js";
import { Task } from "../task.js";
import { describeError, failureFields, isDeterministic } from "../client/failure.js";
import type { Invocation } from "./invocation.js";
import { commandError, readValue } from "./protocol.js";

const LONG_WAIT_MS = 300_000;

export type Runs = [Invocation, ...Invocation[]];

/** The middleware sees the invocation end even if the handler never returns. */
export function invoke(runs: Runs): void {
  const { hooks } = runs[0].host;
  if (!hooks.isObserving) return void callHandler(runs);
  const { run, task, attempt = 0, tags = {} } = runs[0].claim;
  const traces = [...new Set(runs.flatMap(({ claim }) => claim.trace ?? []))];
  const origin = { traces, isLinked: traces.length > 1 || followsLongWait(runs[0]) };
  const runId = runs.length === 1 ? run : undefined;
  const activity: Activity = { kind: "invocation", task, runId, attempt, tags, origin };
  const work = async () => {
    void callHandler(runs);
    await allEnded(runs);
    const worst = runs.find(({ outcome }) => outcome !== "completed");
    activity.outcome = worst?.outcome;
    if (worst?.outcome === "failed") throw worst.failure;
  };
  hooks.observe(activity, work).catch(() => undefined);
}

export function allEnded(runs: Invocation[]): Promise<unknown> {
  return Promise.all(runs.map((run) => new Promise<void>((end) => (run.outcome ? end() : run.onEnd.push(end)))));
}

/** A claim has no timestamps, so every sleep and signal wait counts as long, and the run's age comes from its ID. */
function followsLongWait({ claim, history }: Invocation): boolean {
  if (claim.retried || [...history.steps.values()].some(({ kind }) => kind === "sleep" || kind === "signal"))
    return true;
  if (claim.parent && !claim.history && !claim.attempt) return false; // a child's ID has its oldest ancestor's time
  const [, high, low] = /(\w{8})-(\w{4})-7\w{3}-/.exec(claim.run) ?? [];
  return Date.now() - Number(`0x${high}${low}`) > LONG_WAIT_MS;
}

async function callHandler(all: Runs): Promise<void> {
  const { schema, isBatch, handler } = all[0].definition;
  const inputs = new Map<Invocation, unknown>();
  for (const run of all) {
    try {
      const input = readValue(run.claim, "input");
      inputs.set(run, schema ? await validate(schema, input, "input") : input);
    } catch (error) {
      void rejectValue(run, error);
    }
  }
  const runs = all.filter(({ outcome }) => !outcome);
  if (runs.length === 0) return;
  const items = runs.map((run) => inputs.get(run));
  try {
    const result = await Task.call(runs as Runs, handler, isBatch ? items : items[0]);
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
  const { isBatch } = run.definition;
  try {
    if (isBatch && result instanceof Error) throw result;
    const unused = run.claim.history && !isBatch ? run.unusedSteps() : undefined;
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
  if (error) await sendFailure(run, commandError(error), true);
}

function endWithError(run: Invocation, error: unknown): void {
  if (run.outcome) return;
  if (error instanceof CancelRequested) void run.end("cancelled", "finish", { cancelled: error.message });
  else void sendFailure(run, error, isDeterministic(error));
}

/** The input or a signal does not fit its schema. The server knows whether another definition might accept it. */
export async function rejectValue(run: Invocation, error: unknown, wait?: object): Promise<void> {
  if (run.outcome) return;
  run.failure = error;
  const { action } = await run.end("failed", "reject", { message: describeError(error), ...wait });
  if (action === "failed") await reportFailure(run, error, true);
  else if (action) run.host.hooks.warn(`run ${run.claim.run} cannot decode a value (${action}): ${String(error)}`);
}

async function sendFailure(run: Invocation, error: unknown, isFinal: boolean): Promise<void> {
  run.failure = error;
  const { state } = await run.end("failed", "finish", failureFields(error, run.definition.options.noRetry, isFinal));
  if (state) await reportFailure(run, error, state === "failed" || state === "expired");
}

function reportFailure({ claim, host }: Invocation, error: unknown, final: boolean): Promise<void> {
  const { run: runId, task, attempt = 0 } = claim;
  const step = error instanceof StepFailed ? error.field : undefined;
  return host.hooks.reportFailure({ runId, task, step, error, final, willRetry: !final, attempt });
}
