// The errors with which a step or a handler controls its retries.

import { FlowFabricError, nameErrors } from "./client/errors.js";
import { type Duration, encode, milliseconds } from "./client/values.js";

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

nameErrors({ NonRetryable, RetryAfter });
