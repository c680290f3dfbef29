// The real timers, including those that only a worker needs. See client/timers.ts.

import { realTimer } from "../client/timers.js";

export { clearTimeout, now, setTimeout } from "../client/timers.js";
export const setImmediate = realTimer("setImmediate");
export const setInterval = realTimer("setInterval");
export const clearInterval = realTimer("clearInterval");

/** A longer timer fires at once. */
export const MAX_TIMER_MS = 2 ** 31 - 1;
