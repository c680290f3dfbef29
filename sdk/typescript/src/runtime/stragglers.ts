import { setTimeout as sleep } from "node:timers/promises";

/** Functions that are still running although their attempt is over. JavaScript cannot interrupt them. */
export class Stragglers {
  readonly #running = new Set<{ holds: Set<string>; over: Promise<unknown> }>();

  constructor(private readonly graceMs: number) {}

  /** `holds` names the step, and the limits in which the function had a slot. */
  add(holds: string[], call: Promise<unknown>): void {
    const forget = () => this.#running.delete(straggler);
    const over = Promise.race([call, sleep(this.graceMs, undefined, { ref: false })]).then(forget, forget);
    const straggler: { holds: Set<string>; over: Promise<unknown> } = { holds: new Set(holds), over };
    this.#running.add(straggler);
  }

  /** Holds back a step's retry, and one next holder of each limit, until the function returns or the grace ends. */
  waitFor(wanted: readonly string[]): Promise<unknown> | undefined {
    const blocking = [...this.#running].filter(({ holds }) => wanted.filter((name) => holds.delete(name)).length > 0);
    return blocking.length > 0 ? Promise.all(blocking.map(({ over }) => over)) : undefined;
  }
}
