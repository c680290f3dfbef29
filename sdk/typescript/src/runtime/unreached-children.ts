// A replay can return before its `task.all`, for example because the children have claimed all pending rows. The run
// still waits for those children, and fails if one of them does.

import { failureOf, type History, type SavedStep } from "./history.js";
import type { Plan } from "./operation.js";
import type { ClaimedRun } from "./protocol.js";

/** The invocation, as this file sees it. */
export interface Parent {
  readonly claim: ClaimedRun;
  readonly history: History;
  readonly isDryRun: boolean;
  readonly cancellation?: object;
  hasUsed(step: SavedStep): boolean;
  open(name: string, keys: string[], plan: Plan, isCleanup: boolean): unknown;
}

/** Returns the unfinished and failed children of the lists that the handler hasn't reached. */
export function findUnreachedChildren(run: Parent): SavedStep[] {
  if (!run.claim.history || run.claim.lenient || run.isDryRun || run.cancellation) return [];
  const isUnreached = (step: SavedStep) =>
    !!step.inputs_digest && (!step.seq || step.state === "failed") && !run.hasUsed(step);
  return [...run.history.steps.values()].filter(isUnreached);
}

/** Opens them as forgotten work, and returns whether there were any. */
export function awaitUnreachedChildren(run: Parent): boolean {
  const children = findUnreachedChildren(run);
  const perform = () => Promise.resolve(); // they have all started
  const read = (_: SavedStep, steps: SavedStep[]) => {
    for (const step of steps) if (step.state !== "completed") throw failureOf(step);
  };
  for (const name of new Set(children.map((step) => step.name))) {
    const keys = children.filter((step) => step.name === name).map(({ key }) => key);
    run.open(name, keys, { kind: "child", perform, read }, false);
  }
  return children.length > 0;
}
