// Finishes the steps, children and branches that a handler has not awaited, before its run completes.
//
// Promises don't show whether a branch was forgotten or has lost a race. A branch that started in the handler's last turn
// can't have lost one, so it runs to its end, or until it repeats a sleep. An earlier branch runs until its next wait, so
// that a polling loop ends. It is abandoned if the handler has since received the outcome of a wait, a failure or the
// winner of a race.

import { BadValue, CancelRequested, FlowFabricError } from "../client/errors.js";
import type { Hooks } from "../client/hooks.js";
import { follows, type Operation, type Turn } from "./operation.js";
import { awaitUnreachedChildren, findUnreachedChildren, type Parent } from "./unreached-children.js";

/** The invocation, as its forgotten work sees it. */
interface Owner extends Parent {
  readonly host: { readonly hooks: Hooks };
  readonly pending: ReadonlySet<Operation>;
  readonly outcome?: string;
  drop(operation: Operation): void;
  pauseUntil(request: Promise<unknown>): void;
  notify(): void;
}

/** The promises that got a handler after Node had reported their rejection. */
export const handledLate = new WeakSet<object>();

export class ForgottenWork {
  /** Set while the handler has returned and its work continues. */
  onFinished?: () => void;
  readonly approvals: Operation[] = [];
  /** The errors of promises that had no handler when they were rejected. */
  readonly #errors = new Map<Promise<unknown> & { isAwaited?: boolean }, unknown>();
  /** The turn in which the handler returned. */
  #lastTurn?: Turn;

  constructor(private readonly run: Owner) {}

  /**
   * Returns whether the error fails the run unless the handler observes it. Before the handler returns, other errors may
   * come from calls that are unrelated to its steps, and the handler gets a cancellation request itself.
   */
  noteRejection(promise: Promise<unknown>, error: unknown): boolean {
    const isOfSteps = error instanceof FlowFabricError && !(error instanceof CancelRequested);
    const isSpared = this.run.claim.lenient && !(error instanceof CancelRequested);
    if (this.run.outcome || isSpared || !(isOfSteps || this.#lastTurn)) return false;
    this.#errors.set(promise, error);
    return true;
  }

  /** Call it when the handler returns or continues as new. Returns a promise, or throws, if the run can't end yet. */
  finish(lastTurn: Turn): Promise<void> | undefined {
    if (this.#lastTurn) return new Promise(() => undefined); // the first ending wins
    this.#checkWaits();
    this.#lastTurn = lastTurn;
    const pending = [...this.run.pending];
    const isForgotten = (one: Operation) => this.isUnfinished(one) && !this.#isAbandoned(one, lastTurn);
    const hasWork = pending.some(isForgotten) || findUnreachedChildren(this.run).length > 0;
    if (this.#errors.size === 0 && !hasWork) return undefined;
    for (const operation of pending) {
      if (!isForgotten(operation)) this.run.drop(operation);
      else if (operation.isAwaited && operation.turn !== lastTurn) this.run.pauseUntil(this.#dropIfLoser(operation));
    }
    return this.#waitForWork();
  }

  async #waitForWork(): Promise<void> {
    do {
      this.run.notify();
      await new Promise<void>((resolve) => (this.onFinished = resolve));
      this.onFinished = undefined;
    } while (awaitUnreachedChildren(this.run)); // a forgotten branch may have reached them by now
    this.#checkWaits();
    for (const [promise, error] of this.#errors) if (!promise.isAwaited && !handledLate.has(promise)) throw error;
  }

  async #dropIfLoser(operation: Operation): Promise<void> {
    if (await operation.hasLostPromiseAny()) this.run.drop(operation);
  }

  /** A wait for a message doesn't count, because a listener in the background would keep the run open forever. */
  isUnfinished({ isWork, isAwaited, plan, steps, turn }: Operation): boolean {
    if (isWork) return true;
    if (!isAwaited || this.run.claim.lenient || (turn !== this.#lastTurn && !follows(turn, this.#lastTurn!)))
      return false;
    return plan.kind === "sleep" ? !this.#hasSlept(turn, steps[0].name) : !!plan.isApproval && !turn.hasSlept;
  }

  /** A branch that repeats a sleep is a loop, such as a heartbeat, and may never end. */
  #hasSlept(turn: Turn, name: string): boolean {
    for (let one = turn; one !== this.#lastTurn; one = one.previous!) if (one.sleepName === name) return true;
    return false;
  }

  #isAbandoned({ isAwaited, promise, turn }: Operation, lastTurn: Turn): boolean {
    if (!isAwaited) return false;
    if (this.run.claim.lenient) return true;
    if (turn === lastTurn) return false;
    if (promise.isRaced) return true;
    const branch = new Set<Turn>();
    for (let one: Turn | undefined = turn; one; one = one.previous) branch.add(one);
    for (let one = lastTurn; !branch.has(one); one = one.previous!) if (one.mayAbandon) return true;
    return false;
  }

  #checkWaits(): void {
    const { claim, host, pending } = this.run;
    const approval = this.approvals.find(({ isAwaited }) => !isAwaited);
    if (approval && !claim.lenient) {
      const problem = "the task returned without awaiting this approval, whose promise is truthy without an answer";
      throw new BadValue(approval.steps[0].name, problem, "add await, or withdraw the approval with its signal option");
    }
    const wait = [...pending].find(({ isAwaited, isWork }) => !isAwaited && !isWork);
    if (!wait) return;
    const problem = `task ${claim.task} returned without awaiting "${wait.steps[0].name}" in run ${claim.run}`;
    host.hooks.warn(`${problem}, so that wait was withdrawn. Add await.`);
  }
}
