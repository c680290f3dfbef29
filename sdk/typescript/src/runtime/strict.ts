// The rules of strict mode that apply while a handler runs. A violation fails the run even if the handler catches it.

import { BadValue } from "../client/errors.js";
import { endWithError } from "./ending.js";
import type { Invocation } from "./invocation.js";
import { scopes } from "./scope.js";

/** Call it for each submission that has no key. */
export function checkUnkeyedSubmission(task: string): void {
  const scope = scopes.getStore();
  if (!scope?.run.definition.strict || scope.step || scope.isHook || scope.run.outcome) return;
  scope.run.unkeyedTask ??= task;
  if (scope.run.history.steps.size > 0) checkEarlierSubmissions(scope.run);
}

/** Call it before each step, wait or child. A job without those may submit without a key. */
export function checkEarlierSubmissions(run: Invocation): void {
  if (run.unkeyedTask === undefined) return;
  const problem =
    `strict mode forbids submitting ${run.unkeyedTask} outside a step without a key ` +
    "in a run with steps, waits or children, because each replay would repeat it";
  const advice = "pass a key, or move the submission and all other side effects into steps";
  failRuns(run, new BadValue("key", problem, advice));
}

/** Digests are comparable if they have the same prefix, which names the encryption key. */
export function checkChildInputs(run: Invocation, name: string, saved: string, current: string): void {
  if (!run.definition.strict || saved === current || prefixOf(saved) !== prefixOf(current)) return;
  const problem = "strict mode forbids changing the inputs of children that have started (child_inputs_changed)";
  failRuns(run, new BadValue(name, problem, "sort the inputs, or compute them in a step"));
}

const prefixOf = (digest: string) => digest.slice(0, digest.lastIndexOf(":"));

export function failRuns(first: Invocation, error: BadValue): never {
  for (const run of first.inHandler ?? [first]) {
    run.violation ??= error;
    void endWithError(run, error);
  }
  throw error;
}
