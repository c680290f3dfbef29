import type { SavedStep } from "./history.js";
import type { RunningStep } from "./running-steps.js";
import { SignalPromise, TaskPromise } from "./task-promise.js";

/** Describes something that a handler can wait for: a step, a wait, a charge or a group of children. */
export interface Plan<T = unknown> {
  kind: "step" | "sleep" | "signal" | "child";
  isApproval?: boolean;
  /** The key of each step. By default there is one step, whose key is the `key` option. */
  keys?: string[];
  onOpen?(operation: Operation): void;
  /** Creates a step on the server, or makes an attempt. If it throws, the handler receives that error. */
  perform(step: SavedStep, operation: Operation): Promise<unknown>;
  /** Returns the outcome, once all the steps have finished. */
  read(first: SavedStep, steps: SavedStep[]): T | PromiseLike<T>;
  /** The most steps that are open at once. */
  concurrency?: number;
  /** `perform` calls a function of the user as an attempt of the step. */
  isFunction?: boolean;
  /** The outcome is known as soon as the step exists. It has no seq, and is delivered before all other outcomes. */
  isUnordered?: boolean;
  /** Other operations may use the same step, so this one never withdraws it. */
  isShared?: boolean;
  /** The outcome is a signal, which goes back to the mailbox if the handler never reads it. */
  returnsUnread?: boolean;
  /** It is a wait without a timeout. */
  mayWaitForever?: boolean;
  /** What a step of the kind `signal` takes in place of a signal. The step's name starts with this word. */
  takes?: "event" | "request";
  /** The subject of that event. */
  subject?: string;
  /** The names that `task.receive` waits for. */
  inbox?: { signals: string[]; requests: string[] };
}

/**
 * What the handler does between two outcomes. Promises don't show a handler's branches, but an operation belongs to the
 * branch that received the outcome before it.
 */
export interface Turn {
  /** The turn that opened the operation whose outcome began this one. */
  readonly previous?: Turn;
  /** The branch has received a cancellation request. */
  readonly followsCancel: boolean;
  /** One of the operations that were opened in this turn has been delivered. */
  hasContinued?: boolean;
  /** One of those was a sleep. */
  hasSlept?: boolean;
  /** It began with a wait's outcome, a failure or the end of a race, which is how a handler gives up on other branches. */
  mayAbandon?: boolean;
  /** The name of the sleep whose end began it. */
  readonly sleepName?: string;
  /** Any branch has received an outcome since this turn began. */
  isOver?: boolean;
  /** The branch has continued from here until the handler threw. */
  hasLedToThrow?: boolean;
}

/** Whether the branch of `turn` has continued from `earlier`. */
export function follows(turn: Turn, earlier: Turn): boolean {
  let previous = turn.previous;
  while (previous && previous !== earlier) previous = previous.previous;
  return previous !== undefined;
}

/** The invocation, as its operations see it. */
interface Owner {
  readonly pending: ReadonlySet<Operation>;
  notify(): void;
  abandon(operation: Operation, reason: unknown): void;
  noteRace(wait: Operation): void;
  noteUnobserved(promise: TaskPromise<unknown>, error: unknown): void;
}

/** A plan in progress, and its promise. It notices when it is awaited, and never causes an unhandled rejection. */
export class Operation<T = unknown> {
  readonly promise: TaskPromise<T>;
  /** Replaces the outcome. Its position is Infinity until it is saved. */
  failure?: { error: unknown; readonly position: number };
  /** Counts the earlier operations on the same step. */
  ordinal = 0;
  /** For a wait for a signal: the handler has received the value, or will receive it. */
  isRead = false;
  /** For a wait for a signal: how many uses of its promise don't end in a race. */
  readers = 0;
  /** Opens the same wait under another key. */
  reopen?: () => Promise<T>;
  /** Set once the wait was withdrawn because it had lost a race. Returns the wait that replaces it. */
  repeat?: () => Promise<T>;
  /** The attempt whose function is executing. */
  running?: RunningStep;
  /** Aborts the attempt that is executing. Its signal is aborted after `delayMs`. */
  abort?: (delayMs: number) => void;
  /** While the step waits for its retry, the run is not suspended before this time. */
  staysUntil = 0;
  /** Called once the operation has been delivered or abandoned, or its invocation has finished. */
  onClose?: () => void;
  /** Gives the promise the outcome of another one. */
  follow!: (other: unknown) => void;
  #unfinished: SavedStep[];
  #lastSeq = 0;
  #reject!: (error: unknown) => void;

  constructor(
    readonly plan: Plan<T>,
    public steps: [SavedStep, ...SavedStep[]],
    readonly isCleanup: boolean,
    readonly turn: Turn,
    readonly owner: Owner,
  ) {
    this.#unfinished = steps;
    this.promise = new (plan.returnsUnread ? SignalPromise : TaskPromise)<T>((resolve, reject) => {
      this.follow = resolve as never;
      this.#reject = reject;
    });
    this.promise.operation = this;
  }

  settle(): void {
    try {
      if (!this.failure) return this.follow(this.plan.read(this.steps[0], this.steps));
      this.#noteRejection(this.failure.error);
      this.#reject(this.failure.error);
    } catch (error) {
      this.follow(this.#throwInHandler(error as Error));
    }
  }

  /**
   * Resolves to whether the functions that await the operation have lost a `Promise.any`. V8 ends an async stack at a
   * `Promise.any` that has settled. It doesn't show a `Promise.race`.
   */
  hasLostPromiseAny(): Promise<boolean> {
    return new Promise((report) => {
      const { follow } = this;
      const outcome = new Promise((resolve, reject) => ([this.follow, this.#reject] = [resolve, reject]));
      const readStack = async () => {
        await Promise.resolve().then(); // by then `promise` follows this function's promise
        report(/async Promise\.any \(index \d+\)$/.test(new Error().stack ?? ""));
        return outcome;
      };
      follow(readStack());
    });
  }

  /**
   * Outcomes are delivered from the event loop, so an error has none of the handler's frames. V8 finds the functions
   * that await this one, which costs nothing until a step fails. It needs a chain of promises without branches.
   */
  async #throwInHandler(error: Error): Promise<never> {
    await Promise.resolve().then(); // by then `promise` follows this function's promise
    Error.captureStackTrace(error);
    this.#noteRejection(error);
    throw error;
  }

  #noteRejection(error: unknown): void {
    this.promise.markHandled();
    if (!this.isAwaited && this.isWork) this.owner.noteUnobserved(this.promise, error);
  }

  get isAwaited(): boolean {
    return this.promise.isAwaited;
  }

  /** It is a step or a child, and not a wait. */
  get isWork(): boolean {
    return this.plan.kind === "step" || this.plan.kind === "child";
  }

  replaceSteps(steps: SavedStep[]): void {
    this.#unfinished = steps;
    if (steps.length > 0) this.steps = steps as [SavedStep];
  }

  get unfinished(): SavedStep[] {
    if (!this.#unfinished.some(({ seq }) => seq)) return this.#unfinished;
    for (const { seq = 0 } of this.#unfinished) this.#lastSeq = Math.max(this.#lastSeq, seq);
    return (this.#unfinished = this.#unfinished.filter(({ seq }) => !seq));
  }

  /** The place of the outcome among the run's outcomes, or Infinity if that is not known yet. */
  get position(): number {
    if (this.failure) return this.failure.position;
    if (this.plan.isUnordered) return this.steps[0].state === "absent" ? Infinity : 0;
    return this.unfinished.length > 0 ? Infinity : this.#lastSeq;
  }

  get isStarted(): boolean {
    return !isUnstarted(this.steps[0]);
  }

  get isAttempting(): boolean {
    return !!this.plan.isFunction && !!this.steps[0].isBusy;
  }

  /** A wait that its branch seems to have left behind, such as the loser of a `Promise.race`. */
  get isLeftOver(): boolean {
    const { plan, turn } = this;
    if (plan.kind !== "sleep" && plan.kind !== "signal") return false;
    return !this.isAwaited || !!turn.hasLedToThrow || (!!turn.hasContinued && !!plan.mayWaitForever);
  }

  /** An open wait that seems to have lost a `Promise.race`, directly or through a promise that was derived from it. */
  get hasLostRace(): boolean {
    return this.isAwaited && !!this.turn.hasContinued && (!this.isRead || !!this.turn.hasSlept);
  }

  /** The steps for which `perform` should be called now. */
  get due(): SavedStep[] {
    const { unfinished } = this;
    const due = this.failure ? [] : unfinished.filter((step) => isUnstarted(step) || isReady(step));
    return due.slice(0, Math.max(0, (this.plan.concurrency ?? Infinity) - (unfinished.length - due.length)));
  }

  get hasUnstarted(): boolean {
    return this.unfinished.some(isUnstarted);
  }

  /** How many more steps must finish before the operation can make progress. */
  get needed(): number {
    return this.hasUnstarted ? 1 : this.unfinished.length;
  }
}

const isUnstarted = (step: SavedStep) => step.state === "absent" && !step.isBusy;
const isReady = (step: SavedStep) => step.state === "ready" && !step.isBusy;
