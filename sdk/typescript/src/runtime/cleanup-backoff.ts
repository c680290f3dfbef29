// A run stays in its worker during a short backoff of a cleanup step, because a replay might not meet the error that
// led to the cleanup, and would then complete with half of its effects undone.

import { milliseconds, optionalMs } from "../client/values.js";
import type { Backoff } from "../options.js";
import type { Invocation } from "./invocation.js";
import type { Operation } from "./operation.js";
import { now } from "./timers.js";

const MAX_EXTENSION_MS = 30_000; // of the attempt's timeout, as on the server
const LATENESS_MS = 1000; // for the news that the retry is due

/** Call it after an attempt of a cleanup step has failed and will be retried after `backoffMs`. */
export function noteCleanupBackoff(run: Invocation, operation: Operation, backoffMs: number): void {
  run.extendTimeout(Math.min(backoffMs, MAX_EXTENSION_MS));
  const longestMs = Math.min(run.host.settings.graceMs, run.timeoutMs === undefined ? Infinity : MAX_EXTENSION_MS);
  // A cancellation request is saved, so every replay reaches the cleanup.
  const stays = backoffMs <= longestMs && !run.cancellation;
  operation.staysUntil = stays ? now() + longestMs + LATENESS_MS : 0;
}

/** The delay after this attempt, without jitter. The step's due time would not do, because it is on the server's clock. */
export function expectedBackoffMs(attempt: number, backoff: Backoff = {}): number {
  if ("length" in backoff) return milliseconds(backoff[Math.min(attempt, backoff.length - 1)]!, "backoff");
  const first = milliseconds(backoff.initial ?? "1s", "backoff");
  const longest = optionalMs(backoff.max, "backoff") ?? Math.max(first, 60_000);
  return Math.min(first * (backoff.multiplier ?? 2) ** attempt, longest);
}
