const DEDICATED = 256;
const SHARED = 32;
const SHORT_POLL_MS = 100;

export type Turn = <T>(send: () => Promise<T>) => Promise<T>;

/**
 * Bounds the connections that wait for results. Beyond the limit, requests take turns on a few shared connections, and
 * wait only briefly so that a slow run does not hide the results of the others.
 */
export class LongPolls {
  #dedicated = 0;
  #shared = 0;
  readonly #queue: (() => void)[] = [];

  /** Passes `request` the time that it may wait, and the turn that each of its attempts must take. */
  async poll<T>(waitMs: number, request: (waitMs: number, turn?: Turn) => Promise<T>): Promise<T> {
    if (this.#dedicated >= DEDICATED) return request(Math.min(waitMs, SHORT_POLL_MS), this.turn);
    this.#dedicated++;
    return request(waitMs).finally(() => this.#dedicated--);
  }

  readonly turn: Turn = async (send) => {
    if (this.#shared < SHARED) this.#shared++;
    else await new Promise<void>((resolve) => this.#queue.push(resolve));
    try {
      return await send();
    } finally {
      const next = this.#queue.shift();
      if (next) next();
      else this.#shared--;
    }
  };
}
