// The real timers, including those that only a worker needs. See client/timers.ts.

import { realTimer } from "../client/timers.js";

export { clearTimeout, MAX_TIMER_MS, now, setTimeout } from "../client/timers.js";
export const setImmediate = realTimer("setImmediate");
export const setInterval = realTimer("setInterval");
export const clearInterval = realTimer("clearInterval");
export const nextTick = process.nextTick.bind(process);
