import { clearTimeout, MAX_TIMER_MS, now, setTimeout } from "./timers.js";

const MAX_LATE_RESULTS = 10_000;
const MAX_OVERDUE_CALLS = 1000;
/** While no slot is usable, a run with a timeout goes back to its queue for a quarter of this time. */
const EXHAUSTED_AGE_MS = 4000;

interface Straggler {
  /** The step and its limits, each with the one waiter that it holds back. */
  holds: Map<string, string | undefined>;
  since: number;
  over: Promise<void>;
}

/** Step functions and handlers that are still running although their attempt is over. JavaScript cannot interrupt them. */
export class Stragglers {
  /** How many there are, including those whose grace period has passed. */
  size = 0;
  /** How many of them stop counting toward the slots after their grace period. It is 0 if the process can be replaced. */
  maxOverdue = MAX_OVERDUE_CALLS;
  /** Only the functions within their grace period hold anything back. */
  readonly #running = new Set<Straggler>();

  /** Resolves when a slot is usable again. */
  #exhaustion?: { over: Promise<void>; end(): void };

  /** A worker tolerates as many as it has slots. */
  constructor(private readonly slots = Infinity) {}

  /** Each straggler beyond the tolerated ones occupies a slot. */
  get occupiedSlots(): number {
    const overdue = Math.min(this.size - this.#running.size, this.maxOverdue);
    return Math.min(this.slots, Math.max(0, this.size - overdue - this.slots));
  }

  readonly #savedLate = new Set<string>();

  /** A function has returned after its invocation ended, so a history that was read before may lack its result. */
  noteLateResult(step: string): void {
    this.#savedLate.add(step);
    if (this.#savedLate.size > MAX_LATE_RESULTS) this.#savedLate.delete(this.#savedLate.values().next().value!);
  }

  takeLateResult(step: string): boolean {
    return this.#savedLate.size > 0 && this.#savedLate.delete(step);
  }

  /** `holds` names the step, and the limits in which the function had a slot. */
  add(holds: readonly string[], call: Promise<unknown>, graceMs: number, onOverdue: () => void): void {
    this.size++;
    const over = new Promise<void>((resolve) => {
      const forget = () => {
        clearTimeout(timer);
        this.#running.delete(straggler);
        this.#updateExhaustion();
        resolve();
      };
      const remove = () => {
        this.size--;
        forget();
      };
      const giveUp = () => {
        if ([...straggler.holds.values()].some(Boolean)) onOverdue();
        forget();
      };
      const timer = setTimeout(giveUp, Math.min(graceMs, MAX_TIMER_MS)).unref();
      call.then(remove, remove);
    });
    const straggler: Straggler = { holds: new Map(holds.map((name) => [name, undefined])), since: now(), over };
    this.#running.add(straggler);
    this.#updateExhaustion();
  }

  #updateExhaustion(): void {
    if (this.occupiedSlots < this.slots) {
      this.#exhaustion?.end();
      this.#exhaustion = undefined;
    } else if (!this.#exhaustion) {
      const { promise: over, resolve: end } = Promise.withResolvers<void>();
      this.#exhaustion = { over, end };
    }
  }

  /**
   * Returns what `waiter` must wait for, if anything. A function had one slot in each limit, so it holds back only the
   * first waiter that wants the limit. `ageMs` is how long the latest of the functions has been overdue.
   * While stragglers occupy every slot, everything waits, so that a run that has started cannot add more of them.
   */
  blocking(waiter: string, wanted: readonly string[]): { over: Promise<unknown>; ageMs: number } | undefined {
    if (this.#exhaustion) return { over: this.#exhaustion.over, ageMs: EXHAUSTED_AGE_MS };
    const blocking = [...this.#running].filter(({ holds }) => {
      const names = wanted.filter((name) => holds.has(name) && (holds.get(name) ?? waiter) === waiter);
      for (const name of names) holds.set(name, waiter);
      return names.length > 0;
    });
    const latest = blocking.at(-1);
    return latest && { over: Promise.all(blocking.map(({ over }) => over)), ageMs: now() - latest.since };
  }
}
