// Turns what a handler or a step threw into the fields of a command, a log message and a call of the hooks.

import { inspect } from "node:util";
import { StepFailed } from "../client/errors.js";
import type { FailedAttempt, Hooks } from "../client/hooks.js";
import type { RetryOptions } from "../options.js";
import { NonRetryable, RetryAfter } from "../retries.js";

/** The fields that `fail_step` and `finish` have in common. */
export function failureFields(error: unknown, noRetry: RetryOptions["noRetry"] = [], isFinal = false): object {
  const details = error instanceof NonRetryable || error instanceof StepFailed ? error.details : undefined;
  const final = isFinal || error instanceof NonRetryable || noRetry.some((kind) => error instanceof kind);
  return {
    error: { type: storable(typeOf(error), 256), message: describeError(error), details },
    final,
    retry_after_ms: !final && error instanceof RetryAfter ? error.delayMs : undefined,
  };
}

/** The error's type, message and stack, followed by those of its causes. Anything can be thrown. */
export function describeError(error: unknown, causes = 4): string {
  if (!(error instanceof Error)) return storable(typeof error === "string" ? error : inspect(error), 60_000);
  const frames = /\n {4}at .*/s.exec(error.stack ?? "")?.[0] ?? "";
  const origin = error instanceof StepFailed ? `${error.field}: ${error.errorType || "Error"}: ` : "";
  const cause = error.cause !== undefined && causes > 0 ? `\ncaused by: ${describeError(error.cause, causes - 1)}` : "";
  return storable(`${typeOf(error)}: ${origin}${error.message}${frames}${cause}`, 60_000);
}

export async function reportFailure(hooks: Hooks, failure: FailedAttempt): Promise<void> {
  const { runId, task, step, error, final, willRetry } = failure;
  const what = `${step && !final ? `step ${step} of ` : ""}run ${runId} of task ${task}`;
  hooks.warn(`${what} failed${willRetry ? " and will be retried" : ""}: ${describeError(error)}`, final);
  hooks.active++;
  for (const hook of hooks.onFailure) await hooks.callSafely("an onFailure hook", () => hook(failure));
  hooks.active--;
}

/** A subclass that doesn't set `name` inherits it, so its class name is more specific. */
function typeOf(error: unknown): string {
  if (!(error instanceof Error)) return "Error";
  const base = Object.getPrototypeOf(error.constructor) as { name?: string };
  return String(error.name === "Error" || error.name === base.name ? error.constructor.name || error.name : error.name);
}

/** The server takes UTF-8 without NUL. */
function storable(text: string, maxBytes: number): string {
  return Buffer.from(text.replaceAll("\0", "\\0")).toString("utf8", 0, maxBytes - 3);
}
