// `result.text` of `streamText` resolves before `onFinish` has returned, so a handler can return during that
// callback's steps. Only strict apps wait for them, because a step that is abandoned on purpose looks the same.

import { BadValue } from "../client/errors.js";
import type { Invocation } from "../runtime/invocation.js";
import type { Operation } from "../runtime/operation.js";
import { nextTick } from "../runtime/timers.js";

const AGENT_STEP = /\.(model$|tool\.|check\.)/;

/** Excludes a conversation that the handler has abandoned, and work that has lost a race with a sleep. */
function mayBelongToCallback({ isAwaited, plan, steps, turn }: Operation): boolean {
  const isWork = !!plan.isFunction || plan.kind === "child";
  return isAwaited && isWork && !turn.hasSlept && !AGENT_STEP.test(steps[0].name);
}

export async function awaitLateCallbacks(run: Invocation): Promise<void> {
  while (!run.outcome) {
    await new Promise((resolve) => nextTick(resolve)); // after the handler's microtasks, but before another outcome
    const open = [...run.pending].filter(mayBelongToCallback);
    if (open.length === 0) return;
    // Work of an earlier turn may have lost a race, so its branch must not continue.
    const overtaken = open.find(({ turn }) => turn.isOver);
    if (overtaken) {
      const problem = "strict mode forbids returning after streamText while this step is running";
      const advice = "await result.consumeStream() to let onFinish finish, or abort the step with its signal option";
      throw new BadValue(overtaken.steps[0].name, problem, advice);
    }
    await Promise.allSettled(open.map(({ promise }) => promise));
  }
}
