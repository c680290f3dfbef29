// A call that is aborted can still take effect, even after a failure handler has undone its step. After a lost lease,
// such calls therefore continue until the server has reported that no handler waits for them.

import { clearTimeout, setTimeout } from "./timers.js";

const FIRST_RESULT_WAIT_MS = 2000; // the server may be unreachable

export class SparedCalls {
  isAborted = false;
  readonly #aborts: (() => unknown)[] = [];
  readonly #timer = setTimeout(() => this.abort(), FIRST_RESULT_WAIT_MS).unref();

  add(abort: () => unknown): void {
    this.#aborts.push(abort);
  }

  /** The calls continue until `abort`. */
  keep(): void {
    clearTimeout(this.#timer);
  }

  abort(): void {
    this.isAborted = true;
    clearTimeout(this.#timer);
    for (const abort of this.#aborts.splice(0)) abort();
  }
}
