import { BadValue } from "./errors.js";

type Part = `${number}${"ms" | "s" | "m" | "h" | "d" | "w"}`;

/** A number of milliseconds, or a string such as `"500ms"`, `"20s"`, `"1h30m"` or `"3d"`. */
export type Duration = number | Part | `${number}${"m" | "h" | "d" | "w"}${Part}`;

const UNITS: Record<string, number> = { ms: 1, s: 1000, m: 60_000, h: 3_600_000, d: 86_400_000, w: 604_800_000 };
const PARTS = /(\d+(?:\.\d+)?)(ms|[smhdw])/g;
const LONGEST_MS = 100 * 366 * 86_400_000;

/** With `mayBeNegative`, a negative duration counts as 0. */
export function milliseconds(duration: Duration, field: string, mayBeNegative = false): number {
  let total = typeof duration === "number" ? duration : NaN;
  if (typeof duration === "string" && duration.length > 0 && !duration.replace(PARTS, "")) {
    total = 0;
    for (const [, count, unit = ""] of duration.matchAll(PARTS)) total += Number(count) * (UNITS[unit] ?? NaN);
  }
  if (mayBeNegative && total < 0) return 0;
  if (total >= 0 && total <= LONGEST_MS) return Math.round(total);
  const advice = 'use milliseconds or a string such as "90s", "1h30m" or "3d", up to 100 years';
  throw new BadValue(field, `"${duration}" is not a valid duration`, advice);
}

export function optionalMs(duration: Duration | undefined, field: string, mayBeNegative = false): number | undefined {
  return duration === undefined ? undefined : milliseconds(duration, field, mayBeNegative);
}

/** The form that `/v1/runs` takes. */
export function durationText(duration: Duration | undefined, field: string): string | undefined {
  return duration === undefined ? undefined : `${milliseconds(duration, field)}ms`;
}

/** Resolves early if the signal is aborted. */
export function pause(ms: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const finish = () => {
      clearTimeout(timer);
      signal?.removeEventListener("abort", finish);
      resolve();
    };
    const timer = setTimeout(finish, signal?.aborted ? 0 : ms);
    signal?.addEventListener("abort", finish);
  });
}

/** Exponential, with jitter so that the clients of a restarted server do not all return at once. */
export function backoffMs(failures: number): number {
  return Math.min(20 * 2 ** failures, 1000) * (0.5 + Math.random() / 2);
}
