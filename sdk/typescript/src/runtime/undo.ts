// The step options `undoes` and `undoesAll`.

import { BadValue, FlowFabricError } from "../client/errors.js";
import { checkCount, checkText } from "../client/values.js";
import type { StepOptions } from "../options.js";
import type { SavedStep } from "./history.js";
import type { Invocation } from "./invocation.js";

const MAX_UNDONE = 32;
const MIN_UNDO_RETRIES = 30; // as on the server
const NOT_READY_DELAY_MS = 1000;

/** The fields of `start_step`. `undoes_all` makes the command an undo, even if it is empty. */
type UndoFields = { undoes: readonly string[]; undoes_all?: readonly string[] };

function checkNames(run: Invocation, option: string, names: readonly string[] | undefined): readonly string[] {
  if (names === undefined) return [];
  const given: unknown = names;
  if (!Array.isArray(given)) {
    throw new BadValue(option, `${JSON.stringify(names)} is not an array`, 'use a value such as ["charge"]');
  }
  checkCount(names.length, `${option}.length`, 0, MAX_UNDONE);
  for (const [index, name] of names.entries()) checkText(name, `${option}[${index}]`, 1, 128);
  if (run.definition.isFailureHandler) return names;
  const problem = `the task "${run.claim.task}" is not an afterFailure handler`;
  throw new BadValue(option, problem, "move the step to the task's afterFailure handler");
}

export function checkUndoes(
  run: Invocation,
  options: Pick<StepOptions, "undoes" | "undoesAll">,
): UndoFields | undefined {
  if (options.undoes === undefined && options.undoesAll === undefined) return undefined;
  const undoes = checkNames(run, "undoes", options.undoes);
  const undoes_all = checkNames(run, "undoesAll", options.undoesAll);
  return undoes.length > 0 && undoes_all.length === 0 ? { undoes } : { undoes, undoes_all };
}

export const namesSteps = (names: UndoFields | undefined): boolean =>
  Boolean(names?.undoes.length || names?.undoes_all?.length);

/** The retries of a step that doesn't set its own. */
export function defaultRetries({ claim: { retries = 0 } }: Invocation, names: UndoFields | undefined): number {
  return namesSteps(names) ? Math.max(retries, MIN_UNDO_RETRIES) : retries;
}

/** Records the undo before its function is called. Returns whether the attempt may begin. */
export async function declareUndo(run: Invocation, step: SavedStep, names: UndoFields): Promise<boolean> {
  const fields = { attempt: step.attempts, ...names, after: run.failedSteps?.last };
  const result = await run.request("start_step", step, fields).catch((error: unknown) => {
    throw error instanceof FlowFabricError ? new BadValue("undoes", error.message, "", error.code) : error;
  });
  // An undone child is still working, or the handler hasn't seen a late result.
  if (!result.started && !result.step) run.releaseAtBoundary(NOT_READY_DELAY_MS);
  return result.started ?? false;
}
