// When a run may start. The server takes `startAt` and `expires` as fields of the run's policy.

import { BadValue } from "./errors.js";
import type { RunOptions } from "./run-options.js";
import { milliseconds } from "./values.js";

export type StartPolicy = { delay_until?: number; start_by?: number; start_within_ms?: number };

export function startPolicy({ startAt, expires }: RunOptions): StartPolicy | undefined {
  const policy = startAt === undefined ? undefined : { delay_until: epochMs(startAt, "startAt") };
  if (expires === undefined) return policy;
  if (!isDate(expires)) {
    const durationMs = milliseconds(expires, "expires");
    if (durationMs > 0) return { ...policy, start_within_ms: durationMs };
    throw new BadValue("expires", `"${expires}" is shorter than 1 ms`, 'use a duration such as "10m"');
  }
  const startBy = epochMs(expires, "expires");
  if (!policy || startBy > policy.delay_until) return { ...policy, start_by: startBy };
  throw new BadValue("expires", `${expires.toISOString()} is not after startAt`, "use a later time or a duration");
}

/** `instanceof` would miss a Date from another `vm` context. */
const isDate = (value: unknown): value is Date => Object.prototype.toString.call(value) === "[object Date]";

/** The server reads 0 as absent. */
export function epochMs(time: unknown, field: string): number {
  if (isDate(time) && !Number.isNaN(time.getTime())) return Math.max(1, time.getTime());
  throw new BadValue(field, `"${String(time)}" is not a valid Date`, 'use a value such as new Date("2031-05-06")');
}
