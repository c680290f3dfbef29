// Decides what a finished replay says about the code.

import { CancelRequested, StepFailed, TimeoutError } from "../client/errors.js";
import { isError, typeOf } from "../runtime/cause.js";
import { describeError } from "../runtime/failure.js";
import type { Replay } from "./replay.js";
import type { CheckResult } from "./types.js";

type Finding = Pick<CheckResult, "verdict" | "step" | "message">;

export function resultOf(replay: Replay): CheckResult {
  const finding =
    findUndecodable(replay) ??
    findError(replay) ??
    findChange(replay) ??
    findChangedSubject(replay) ??
    findAddedName(replay);
  return { runId: replay.stored.run, task: replay.definition.name, ...(finding ?? { verdict: "ok", message: "" }) };
}

export const labelOf = ({ name, key }: { name: string; key: string }) => (key ? `"${name}" (key ${key})` : `"${name}"`);

function findUndecodable({ undecodable }: Replay): Finding | undefined {
  if (!undecodable) return undefined;
  const { step, error } = undecodable;
  return { verdict: "undecodable", step, message: isError(error) ? error.message : String(error) };
}

function findError(replay: Replay): Finding | undefined {
  const { thrown, outcome, conflict, stored } = replay;
  const error = thrown ? thrown.error : replay.failure;
  if ((!thrown && outcome !== "failed") || conflict || error instanceof CancelRequested) return undefined;
  const wasClosed = stored.status === "cancelled" || stored.status === "timed_out"; // with its waits and children
  const isKnown =
    typeOf(error) === stored.error_type ||
    (wasClosed && (error instanceof TimeoutError || error instanceof StepFailed));
  return isKnown && replay.skippedSteps.length === 0 ? undefined : { verdict: "raises", message: describeError(error) };
}

function findChangedSubject({ stored, history, reached }: Replay): Finding | undefined {
  for (const { name, key = "", state, subject = "" } of stored.history?.steps ?? []) {
    const wanted = reached.get(history.step(name, key))?.subject ?? subject;
    if (state !== "waiting" || wanted === subject) continue;
    const problem = `the open step ${labelOf({ name, key })} still waits for "${subject}"`;
    return { verdict: "changed", step: name, message: `the code listens for the subject "${wanted}", but ${problem}` };
  }
  return undefined;
}

function findAddedName({ stored, history, reached }: Replay): Finding | undefined {
  for (const { name, key = "", inbox } of stored.history?.steps ?? []) {
    const wanted = reached.get(history.step(name, key))?.inbox;
    if (!inbox || !wanted) continue;
    const added =
      wanted.signals.find((signal) => !inbox.signals.includes(signal)) ??
      wanted.requests.find((request) => !inbox.requests.includes(request));
    if (!added) continue;
    const problem = `the open step ${labelOf({ name, key })} does not wait for that name`;
    return { verdict: "changed", step: name, message: `the code receives "${added}", but ${problem}` };
  }
  return undefined;
}

function findChange({ conflict, skippedSteps: [skipped], reached }: Replay): Finding | undefined {
  if (conflict) {
    const { step, kind } = conflict;
    return {
      verdict: "changed",
      step: step.name,
      message: `the code uses the ${step.kind} ${labelOf(step)} as a ${kind}`,
    };
  }
  if (!skipped) return undefined;
  const added = [...reached.keys()].find(({ state }) => state === "absent");
  const problem = `the code does not reach the ${skipped.seq ? "saved" : "open"} step ${labelOf(skipped)}`;
  const message = added ? `${problem}, and stops at the new step ${labelOf(added)}` : problem;
  return { verdict: "changed", step: skipped.name, message };
}
