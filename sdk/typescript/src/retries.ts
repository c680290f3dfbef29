// The errors with which a step or a handler controls its retries.

import { BadValue, FlowFabricError, nameErrors } from "./client/errors.js";
import { checkOptions, type Duration, encode, milliseconds, optionalMs } from "./client/values.js";

/** Throw it in a step or a handler to fail without further retries. `details` is JSON of up to 64 KiB. */
export class NonRetryable extends FlowFabricError {
  readonly details: unknown;

  constructor(message: string, options: { details?: unknown; cause?: unknown } = {}) {
    super(message, { code: "non_retryable", cause: options.cause });
    encode(options.details, "details", 65_536);
    this.details = options.details;
  }
}

/** Throw it in a step or a handler to retry after `delay` instead of the backoff. It counts as an attempt. */
export class RetryAfter extends FlowFabricError {
  readonly delayMs: number;

  constructor(delay: Duration, message = `retry after ${delay}${typeof delay === "number" ? "ms" : ""}`) {
    super(message, { code: "retry_after" });
    this.delayMs = milliseconds(delay, "delay", true);
  }
}

/**
 * Throw it in a handler or a step to postpone the run without using a retry. The handler is called again after `delay`,
 * with a new `timeout`. The run keeps its saved steps, idempotency keys, used retries and deadline. A step with
 * `atMostOnce` cannot be repeated, so it fails instead.
 */
export class Snooze extends FlowFabricError {
  readonly delayMs: number;

  constructor(delay: Duration) {
    super(`snooze for ${delay}${typeof delay === "number" ? "ms" : ""}`, { code: "snooze" });
    this.delayMs = Math.max(0, milliseconds(delay, "delay", true));
  }
}

/** How an error is saved and retried when it leaves a step or a handler. */
export interface FailureAnnotations {
  /** JSON of up to 64 KiB. It becomes the `details` of `StepFailed` or `RunFailed` if this attempt is the last. */
  details?: unknown;
  /** The delay before the next attempt, instead of the backoff. */
  retryAfter?: Duration;
  /** Set it to false to fail the step or run at once, even if retries are left. */
  retryable?: boolean;
}

type Annotations = { details?: unknown; retryAfterMs?: number; isFinal?: boolean };

// It is on `globalThis`, so that every copy of the SDK in a process has the same annotations.
const annotations = ((globalThis as Record<symbol, unknown>)[Symbol.for("flowfabric.annotations")] ??=
  new WeakMap()) as WeakMap<object, Annotations>;

/**
 * Does what `NonRetryable` and `RetryAfter` do, but keeps the error's class. Returns the error, so that you can write
 * `throw annotateFailure(error, { retryable: false })`. A second call adds to the first.
 */
export function annotateFailure<E>(error: E, options: FailureAnnotations): E {
  checkOptions(options, ["details", "retryAfter", "retryable"]);
  if (typeof error !== "object" || error === null) {
    throw new BadValue("error", `${String(error)} is not an object`, "pass an Error");
  }
  const earlier = annotations.get(error);
  encode(options.details, "details", 65_536);
  annotations.set(error, {
    details: options.details ?? earlier?.details,
    retryAfterMs: optionalMs(options.retryAfter, "retryAfter", true) ?? earlier?.retryAfterMs,
    isFinal: options.retryable === false || earlier?.isFinal,
  });
  return error;
}

export const annotationsOf = (error: unknown): Annotations => annotations.get(error as object) ?? {};

nameErrors({ NonRetryable, RetryAfter, Snooze });
