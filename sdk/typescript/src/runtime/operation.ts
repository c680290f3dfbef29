import { markHandled } from "../client/hooks.js";
import type { SavedStep } from "./history.js";
import type { RunningStep } from "./running-steps.js";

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
  /** Any branch has received an outcome since this turn began. */
  isOver?: boolean;
  /** The branch has continued from here until the handler threw. */
  hasLedToThrow?: boolean;
}

/** A plan in progress, and its promise. It notices when it is awaited, and never causes an unhandled rejection. */
export class Operation<T = unknown> {
  readonly promise: TaskPromise<T>;
  /** Replaces the outcome. Its position is Infinity until it is saved. */
  failure?: { error: unknown; readonly position: number };
  /** Counts the earlier operations on the same step. */
  ordinal = 0;
  isAwaited = false;
  /** For a wait for a signal: the handler has received the value, or will receive it. */
  isRead = false;
  /** The attempt whose function is executing. */
  running?: RunningStep;
  /** Aborts the attempt that is executing. Its signal is aborted after `delayMs`. */
  abort?: (delayMs: number) => void;
  /** While the step waits for its retry, the run is not suspended before this time. */
  staysUntil = 0;
  /** Called once the operation has been delivered or abandoned, or its invocation has finished. */
  onClose?: () => void;
  settle!: () => void;
  #unfinished: SavedStep[];
  #lastSeq = 0;

  constructor(
    readonly plan: Plan<T>,
    public steps: [SavedStep, ...SavedStep[]],
    readonly isCleanup: boolean,
    readonly turn: Turn,
    readonly owner: { notify(): void; abandon(operation: Operation, reason: unknown): void },
  ) {
    this.#unfinished = steps;
    this.promise = new (plan.returnsUnread ? SignalPromise : TaskPromise)<T>((resolve, reject) => {
      this.settle = () => {
        try {
          if (!this.failure) return resolve(plan.read(steps[0], steps));
          void markHandled(this.promise);
          reject(this.failure.error);
        } catch (error) {
          resolve(this.#throwInHandler(error as Error));
        }
      };
    });
    this.promise.operation = this;
  }

  /**
   * Outcomes are delivered from the event loop, so an error has none of the handler's frames. V8 finds the functions
   * that await this one, which costs nothing until a step fails. It needs a chain of promises without branches.
   */
  async #throwInHandler(error: Error): Promise<never> {
    await Promise.resolve().then(); // by then `promise` follows this function's promise
    Error.captureStackTrace(error);
    void markHandled(this.promise);
    throw error;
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

export class TaskPromise<T> extends Promise<T> {
  static override readonly [Symbol.species] = Promise;
  operation?: Operation;

  override then<A = T, B = never>(
    onValue?: ((value: T) => A | PromiseLike<A>) | null,
    onError?: ((reason: unknown) => B | PromiseLike<B>) | null,
  ): Promise<A | B> {
    if (this.operation) this.operation.isAwaited = true;
    this.operation?.owner.notify();
    return super.then(onValue, onError);
  }
}

/**
 * Notices whether the handler receives the signal. The loser of a `Promise.race` stays open, so it can take a signal that
 * the race then discards. Every other use of the promise counts as reading it.
 */
class SignalPromise<T> extends TaskPromise<T> {
  #isEnteringRace = false;

  // A race wraps a promise unless its constructor is Promise, and `then` could not tell that wrapper from an `await`.
  static {
    void Object.defineProperty(this.prototype, "constructor", {
      get(this: object) {
        if (!(#isEnteringRace in this)) return SignalPromise;
        this.#isEnteringRace = CALLED_BY_RACE.test(new Error().stack ?? "");
        return this.#isEnteringRace ? Promise : SignalPromise;
      },
    });
  }

  override then<A = T, B = never>(
    onValue?: ((value: T) => A | PromiseLike<A>) | null,
    onError?: ((reason: unknown) => B | PromiseLike<B>) | null,
  ): Promise<A | B> {
    const markRead = () => this.operation && (this.operation.isRead = true);
    if (!this.#isEnteringRace) {
      markRead();
      return super.then(onValue, onError);
    }
    this.#isEnteringRace = false;
    // The same wrapper keeps the timing that decides the winner. A race that has settled ignores the thenable.
    const wrapper = Promise.resolve({ then: super.then.bind(this) } as PromiseLike<T>);
    const probe = (value: T) => ({ then: (resolve: (value: T) => void) => (markRead(), resolve(value)) });
    return wrapper.then((value) => onValue!(probe(value) as T), onError);
  }
}

/** The getter's frame, perhaps that of `Promise.resolve`, and then the built-in. On other stacks, a signal counts as read. */
const CALLED_BY_RACE = /^.*\n.*\n(?:.*resolve \(<anonymous>\)\n)?.*\.(?:race|any) \(<anonymous>\)/;
