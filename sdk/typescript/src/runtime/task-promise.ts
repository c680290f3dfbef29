// The promises of steps and waits. They notice whether the handler uses them.

/** An operation, as its promise sees it. */
export interface Promised {
  readonly owner: {
    readonly pending: { readonly size: number };
    notify(): void;
    noteRace(wait: Promised): void;
    abandon(operation: Promised, reason: unknown): void;
  };
  isRead: boolean;
  readers: number;
  repeat?: () => Promise<unknown>;
  follow(other: Promise<unknown>): void;
}

const MAX_CONTENDERS = 16;

export class TaskPromise<T> extends Promise<T> {
  static override readonly [Symbol.species] = Promise;
  /** Absent if the call was rejected before it had an effect. */
  operation?: Promised;
  isAwaited = false;
  /** It is known to be a contender of `Promise.race` or `Promise.any`. */
  isRaced = false;

  // A race reads the constructor of each contender. Reading the stack is slow, so sequential steps and fan-outs skip it.
  static {
    void Object.defineProperty(this.prototype, "constructor", {
      get(this: TaskPromise<unknown>) {
        const open = this.isAwaited ? 0 : (this.operation?.owner.pending.size ?? 0);
        if (open > 1 && open <= MAX_CONTENDERS) this.isRaced ||= CALLED_BY_RACE.test(new Error().stack ?? "");
        return TaskPromise;
      },
    });
  }

  override then<A = T, B = never>(
    onValue?: ((value: T) => A | PromiseLike<A>) | null,
    onError?: ((reason: unknown) => B | PromiseLike<B>) | null,
  ): Promise<A | B> {
    this.isAwaited = true;
    this.operation?.owner.notify();
    return super.then(onValue, onError);
  }

  /** Prevents an unhandled rejection, without counting as a use. */
  markHandled(): void {
    void super.then(undefined, () => undefined);
  }
}

/**
 * Notices whether the handler receives the signal. The loser of a `Promise.race` stays open, so it can take a signal that
 * the race then discards. Every other use of the promise counts as reading it. `then` returns a promise of this class
 * too, so that a race with `signal.then(…)` is noticed.
 */
export class SignalPromise<T> extends TaskPromise<T> {
  #isEnteringRace = false;
  /** The wait from whose promise this one is derived. */
  #source?: Promised;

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
    const wait = (this.operation ?? this.#source)!;
    const isEnteringRace = this.#isEnteringRace;
    this.#isEnteringRace = false;
    const repeated = wait.repeat?.();
    if (repeated && this.operation) {
      if (#isEnteringRace in repeated) repeated.#isEnteringRace = isEnteringRace;
      return (repeated as Promise<T>).then(onValue, onError);
    }
    if (repeated) wait.follow(repeated);
    if (this.#source && !this.isAwaited) wait.readers--;
    if (isEnteringRace) return this.#enterRace(wait, onValue!, onError);
    wait.isRead = true;
    wait.readers++;
    const derived = new SignalPromise<A | B>(
      (resolve, reject) => void super.then(onValue, onError).then(resolve, reject),
    );
    derived.#source = wait;
    return derived;
  }

  #enterRace<A, B>(
    wait: Promised,
    onValue: (value: T) => A | PromiseLike<A>,
    onError?: ((reason: unknown) => B | PromiseLike<B>) | null,
  ): Promise<A | B> {
    this.isAwaited = true;
    wait.owner.noteRace(wait);
    // The same wrapper keeps the timing that decides the winner. A race that has settled ignores the thenable.
    const wrapper = Promise.resolve({ then: super.then.bind(this) } as PromiseLike<T>);
    const probe = (value: T) => ({ then: (resolve: (value: T) => void) => ((wait.isRead = true), resolve(value)) });
    return wrapper.then((value) => onValue(probe(value) as T), onError);
  }
}

/** The getter's frame, perhaps that of `Promise.resolve`, and then the built-in. Other stacks show no race. */
const CALLED_BY_RACE = /^.*\n.*\n(?:.*resolve \(<anonymous>\)\n)?.*\.(?:race|any) \(<anonymous>\)/;
