// `result.text` of `streamText` resolves before `onFinish` has returned. The AI SDK reports neither the end of that
// callback nor its errors, so a run can wait only for a callback that was passed to `durable`.

import { BadValue } from "../client/errors.js";
import type { HiddenProblems } from "../runtime/hidden-problems.js";
import type { Invocation } from "../runtime/invocation.js";
import type { Operation } from "../runtime/operation.js";
import { nextTick } from "../runtime/timers.js";

const AGENT_STEP = /\.(model$|tool\.|check\.)/;

/** Excludes a conversation that the handler has abandoned, and work that has lost a race with a sleep. */
function mayBelongToCallback({ isAwaited, plan, steps, turn }: Operation): boolean {
  const isWork = !!plan.isFunction || plan.kind === "child";
  return isAwaited && isWork && !turn.hasSlept && !AGENT_STEP.test(steps[0].name);
}

type StreamedResponse = { hasToolCalls: boolean; isAbandoned: () => boolean };

/** The `onFinish` callbacks of one invocation. */
export class LateCallbacks {
  readonly #running = new Set<Promise<unknown>>();
  /** The conversations that have streamed a response, and whose `onFinish` the AI SDK has not called since. */
  readonly #unfinished = new Map<object, StreamedResponse>();
  #hasStreamed = false;

  constructor(
    private readonly run: Invocation | undefined,
    private readonly problems: HiddenProblems,
  ) {
    if (run) run.awaitLateCallbacks = () => this.#wait(run);
  }

  /** With `prepareStep`, this call can continue another conversation after its tool calls. */
  noteStreamedCall(conversation: object): void {
    for (const [other, { hasToolCalls }] of this.#unfinished) {
      if (other === conversation || hasToolCalls) this.#unfinished.delete(other);
    }
  }

  noteStreamedResponse(conversation: object, response: StreamedResponse): void {
    this.#hasStreamed = true;
    this.#unfinished.set(conversation, response);
  }

  /** A borrowed model may belong to any other conversation, whose own `onFinish` is then never called. */
  noteFinish(conversation: object, hasBorrowedModel: boolean): void {
    if (hasBorrowedModel) this.#unfinished.clear();
    else this.#unfinished.delete(conversation);
  }

  async call(callback: () => unknown): Promise<void> {
    const call = Promise.resolve().then(callback);
    const problem = "it was still running when the task continued as new";
    this.problems.set(call, { error: new BadValue("onFinish", problem, "await result.consumeStream() first") });
    this.#running.add(call);
    try {
      await call;
      this.problems.delete(call);
    } catch (error) {
      this.problems.set(call, { error });
    }
    this.#running.delete(call);
  }

  async #wait(run: Invocation): Promise<void> {
    while ((this.#hasStreamed || this.#running.size > 0) && !run.outcome) {
      await new Promise((resolve) => nextTick(resolve)); // after the handler's microtasks, but before another outcome
      const open = [...this.#running];
      if (open.length === 0) open.push(...this.#checkOtherCallbacks(run));
      if (open.length === 0) return;
      await Promise.allSettled(open);
    }
  }

  /** Returns the steps to wait for. `ToolLoopAgent.stream` can add a callback without replacing the adapter's. */
  #checkOtherCallbacks(run: Invocation): Promise<unknown>[] {
    if ([...this.#unfinished.values()].some(({ isAbandoned }) => !isAbandoned())) {
      const problem = "a stream may be unfinished, because the AI SDK never called the onFinish of durable()";
      const advice =
        "pass your onFinish or onEnd callback to durable() as onFinish, spread the whole result of durable() " +
        "into the options, and read the stream to its end or abort it";
      throw new BadValue("onFinish", problem, advice);
    }
    const open = [...run.pending].filter(mayBelongToCallback);
    // Work of an earlier turn may have lost a race, so its branch must not continue.
    const overtaken = open.find(({ turn }) => turn.isOver);
    if (overtaken) {
      const problem = "the task returned after streamText while this step is running";
      const advice = "pass onFinish to durable(), or abort the step with its signal option";
      throw new BadValue(overtaken.steps[0].name, problem, advice);
    }
    return open.map(({ promise }) => promise);
  }
}
