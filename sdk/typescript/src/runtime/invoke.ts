// Calls a handler for one run, or for the runs of a batch.

import { inInput } from "../client/encrypted-parts.js";
import { BadValue } from "../client/errors.js";
import type { Activity } from "../client/activity.js";
import type { TaskSpec } from "../client/contract.js";
import { pack, restore, unpack } from "../client/stored-values.js";
import { validate } from "../client/values.js";
import { captureConsole } from "../logs.js";
import { connectSentry } from "../sentry.js";
import { Task } from "../task.js";
import { complete, endWithError, rejectValue } from "./ending.js";
import type { Invocation, Runs } from "./invocation.js";
import { readValue } from "./protocol.js";

const LONG_WAIT_MS = 300_000;

/** The middleware sees the invocation end even if the handler never returns. */
export function invoke(runs: Runs): void {
  const { hooks } = runs[0].host;
  for (const run of runs) if (run.decrypt(inInput(run.claim))) warnOfHiddenLimitKey(run);
  if (runs.every(({ outcome }) => outcome)) return;
  if (runs[0].definition.options.captureLogs) captureConsole();
  connectSentry(hooks);
  if (!hooks.isObserving) return void callHandler(runs);
  const { run, task, attempt = 0, tags = {} } = runs[0].claim;
  const traces = [...new Set(runs.flatMap(({ claim }) => claim.trace ?? []))];
  const origin = { traces, isLinked: traces.length > 1 || followsLongWait(runs[0]) };
  const activity: Activity = { kind: "invocation", task, runId: runs[1] ? undefined : run, attempt, tags, origin };
  let hasStarted = false;
  const work = async () => {
    hasStarted = true;
    const ended = runs.map((run) => new Promise<void>((end) => (run.outcome ? end() : (run.onEnd = end))));
    void callHandler(runs);
    await Promise.all(ended);
    const worst = runs.find(({ outcome }) => outcome !== "completed");
    activity.outcome = worst?.outcome;
    if (worst?.outcome === "failed") throw worst.failure;
  };
  hooks.observe(activity, work).catch((error: unknown) => {
    if (hasStarted) return; // the handler's own failure has been reported
    for (const run of runs) void endWithError(run, error, runs.length > 1);
  });
}

function warnOfHiddenLimitKey({ claim, host }: Invocation): void {
  const limit = claim.limits?.find((name) => name.endsWith(":$encrypted"));
  if (!limit) return;
  const problem = `run ${claim.run} counts toward the shared limit ${limit}, because its key is hidden in the encrypted input`;
  host.hooks.warn(`${problem}. Submit runs with the task's current definition, or name the limit in extraLimits.`);
}

/** Most schemas strip unknown fields. During a deploy, those may be fields that the newer code needs. */
function checkDroppedFields({ claim, definition }: Invocation, given: unknown, parsed: unknown): void {
  if ((claim.current_definition ?? definition.hash) === definition.hash || claim.history) return;
  if (claim.definition === definition.hash || !isRecord(given) || !isRecord(parsed)) return;
  const dropped = Object.keys(given).filter((name) => !(name in parsed));
  if (dropped.length === 0) return;
  const problem = `this worker has an outdated definition of task ${claim.task}, whose schema drops ${dropped.join(", ")}`;
  throw new BadValue("input", problem, "keep a worker with the current definition running");
}

const isRecord = (value: unknown): value is object => typeof value === "object" && !!value && !Array.isArray(value);

/** A claim has no timestamps, so every sleep and signal wait counts as long, and the run's age comes from its ID. */
function followsLongWait({ claim, history }: Invocation): boolean {
  const hasWaited = [...history.steps.values()].some(({ kind }) => kind === "sleep" || kind === "signal");
  if (claim.retried || hasWaited) return true;
  if (claim.parent && !claim.history && !claim.attempt) return false; // a child's ID has its oldest ancestor's time
  const [, high, low] = /(\w{8})-(\w{4})-7\w{3}-/.exec(claim.run) ?? [];
  return Date.now() - Number(`0x${high}${low}`) > LONG_WAIT_MS;
}

export async function callHandler(all: Runs): Promise<void> {
  const { schema, spec, isBatch, handler } = all[0].definition;
  const inputs = all.map(({ claim }) => unpack(readValue(claim, "input"), claim.input_types, "input"));
  for (let at = 0; schema && at < all.length; at++) {
    const reject = (error: unknown) => rejectValue(all[at]!, error);
    const accept = (parsed: unknown) => (checkDroppedFields(all[at]!, inputs[at], parsed), parsed);
    inputs[at] = await validate(schema, inputs[at], "input").then(accept).catch(reject);
  }
  const runs = all.filter(({ outcome }) => !outcome);
  if (runs.length === 0) return;
  const items = inputs.filter((_, at) => !all[at]!.outcome);
  const [first] = runs as Runs;
  try {
    let result;
    try {
      first.inHandler = runs as Runs;
      result = await new Task(runs as Runs).call(handler, isBatch ? items : items[0]);
      if (first.awaitLateCallbacks) await first.awaitLateCallbacks();
      const finishing = first.finishForgottenWork();
      if (finishing) await finishing;
    } finally {
      first.inHandler = undefined;
      first.onHandlerStopped?.();
    }
    const results = isBatch ? (result ?? Array(runs.length)) : [result];
    if (!Array.isArray(results) || results.length !== runs.length) {
      throw new BadValue("result", `the batch has ${runs.length} items`, "return nothing, or one value for each item");
    }
    const checked = spec.result ? await Promise.all(results.map((one) => checkResult(spec, one))) : results;
    runs.forEach((run, index) => complete(run, checked[index]));
  } catch (error) {
    for (const run of runs) void endWithError(run, error, runs.length > 1);
  }
}

/** Callers parse the saved form of the result, so that form must fit. A result that doesn't fails only its own run. */
async function checkResult(spec: TaskSpec, result: unknown): Promise<unknown> {
  try {
    if (result instanceof Error) return result;
    const packed = pack(result, "result", { values: spec.values, onOmit: () => undefined });
    await validate(spec.result!, restore(packed, "result"), "result");
    return result;
  } catch (error) {
    return error;
  }
}
