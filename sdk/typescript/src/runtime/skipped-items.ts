// Warns if a replay takes a new stream item for one that an earlier invocation has stored.

import type { Invocation } from "./invocation.js";

const checked = new WeakSet<Invocation>();

/** A run that resumes from its only open wait has not emitted anything after that wait yet. */
export function warnIfItemIsNew(run: Invocation): void {
  const { claim, delivered, history, host } = run;
  if (!history.claimed || delivered < history.claimed || checked.has(run)) return;
  checked.add(run);
  const steps = [...history.steps.values()].filter(({ state }) => state !== "absent");
  const last = steps.find(({ seq }) => seq === history.claimed);
  if ((last?.kind !== "signal" && last?.kind !== "sleep") || steps.some(({ seq }) => !seq)) return;
  host.hooks.warn(
    `run ${claim.run} emitted fewer stream items before the wait "${last.name}" than it has stored, so readers may ` +
      "miss the next ones. Emit inside a step, or emit only what the steps return.",
  );
}
