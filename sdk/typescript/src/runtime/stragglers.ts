import { clearTimeout, MAX_TIMER_MS, now, setTimeout } from "./timers.js";

const MAX_LATE_RESULTS = 10_000;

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
  /** Only the functions within their grace period hold anything back. */
  readonly #running = new Set<Straggler>();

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
    const uncount = () => this.size--;
    call.then(uncount, uncount);
    const over = new Promise<void>((resolve) => {
      const forget = () => {
        clearTimeout(timer);
        this.#running.delete(straggler);
        resolve();
      };
      const giveUp = () => {
        if ([...straggler.holds.values()].some(Boolean)) onOverdue();
        forget();
      };
      const timer = setTimeout(giveUp, Math.min(graceMs, MAX_TIMER_MS)).unref();
      call.then(forget, forget);
    });
    const straggler: Straggler = { holds: new Map(holds.map((name) => [name, undefined])), since: now(), over };
    this.#running.add(straggler);
  }

  /**
   * Returns what `waiter` must wait for, if anything. A function had one slot in each limit, so it holds back only the
   * first waiter that wants the limit. `ageMs` is how long the latest of the functions has been overdue.
   */
  blocking(waiter: string, wanted: readonly string[]): { over: Promise<unknown>; ageMs: number } | undefined {
    const blocking = [...this.#running].filter(({ holds }) => {
      const names = wanted.filter((name) => holds.has(name) && (holds.get(name) ?? waiter) === waiter);
      for (const name of names) holds.set(name, waiter);
      return names.length > 0;
    });
    const latest = blocking.at(-1);
    return latest && { over: Promise.all(blocking.map(({ over }) => over)), ageMs: now() - latest.since };
  }
}
