// Turns what a handler or a step threw into the fields of a command, a log message and a call of the hooks.

import { inspect } from "node:util";
import { StepFailed, TimeoutError } from "../client/errors.js";
import type { FailedAttempt, Hooks } from "../client/hooks.js";
import type { RetryOptions } from "../options.js";
import { annotationsOf, NonRetryable, RetryAfter } from "../retries.js";
import { causeOf, isError, typeOf } from "./cause.js";
import { callAsHook } from "./scope.js";

const MAX_REASONS = 10;

/** Whether `retryOn` rules out a retry after this error. */
export function isUnlisted(error: unknown, retryOn: RetryOptions["retryOn"]): boolean {
  if (!retryOn || annotationsOf(error).retryAfterMs !== undefined) return false;
  return ![...retryOn, RetryAfter, TimeoutError].some((kind) => isInstance(error, kind));
}

/** The fields that `fail_step` and `finish` have in common. */
export function failureFields(error: unknown, noRetry: RetryOptions["noRetry"] = [], isFinal = false) {
  const annotations = annotationsOf(error);
  const ownDetails = error instanceof NonRetryable || error instanceof StepFailed ? error.details : undefined;
  const details = annotations.details ?? ownDetails;
  const isPermanent = annotations.isFinal || error instanceof NonRetryable;
  const final = isFinal || isPermanent || noRetry.some((kind) => isInstance(error, kind));
  const delayMs = annotations.retryAfterMs ?? (error instanceof RetryAfter ? error.delayMs : undefined);
  return {
    error: { type: storable(typeOf(error), 256), message: describeError(error), details },
    final,
    retry_after_ms: final ? undefined : delayMs,
  };
}

export function stepTimeoutError(name: string, timeoutMs: number): TimeoutError {
  return new TimeoutError(`step "${name}" exceeded its timeout of ${timeoutMs} ms`, { code: "timeout", field: name });
}

/** The error's type, message and stack, followed by those of its reasons and causes. Anything can be thrown. */
export function describeError(error: unknown, depth = 4): string {
  try {
    return formatError(error, depth);
  } catch {
    return storable(`${typeOf(error)}: the error cannot be converted to a string`, 60_000);
  }
}

function formatError(error: unknown, depth: number): string {
  if (!isError(error)) return storable(typeof error === "string" ? error : inspect(error), 60_000);
  const frames = /\n {4}at .*/s.exec(error.stack ?? "")?.[0] ?? "";
  const origin = error instanceof StepFailed ? `${error.field}: ${error.errorType || "Error"}: ` : "";
  let text = `${typeOf(error)}: ${origin}${error.message}${frames}`;
  if (depth > 0) {
    const reasons: unknown = Object.getOwnPropertyDescriptor(error, "errors")?.value; // of an AggregateError
    for (const reason of Array.isArray(reasons) ? reasons.slice(0, MAX_REASONS) : []) {
      if (text.length < 60_000) text += `\nalso: ${describeError(reason, depth - 1)}`;
    }
    if (causeOf(error) !== undefined) text += `\ncaused by: ${describeError(causeOf(error), depth - 1)}`;
  }
  return storable(text, 60_000);
}

export async function reportFailure(hooks: Hooks, failure: FailedAttempt): Promise<void> {
  const { runId, task, step, error, final, willRetry } = failure;
  const what = `${step && !final ? `step ${step} of ` : ""}run ${runId} of task ${task}`;
  hooks.warn(`${what} failed${willRetry ? " and will be retried" : ""}: ${describeError(error)}`, final);
  hooks.active++;
  for (const hook of hooks.onFailure)
    await hooks.callSafely("an onFailure hook", () => callAsHook(() => hook(failure)));
  hooks.active--;
}

/** Another `vm` context has built-in classes of its own, so those are compared by name. */
function isInstance(error: unknown, kind: NonNullable<RetryOptions["noRetry"]>[number]): boolean {
  if (error instanceof kind) return true;
  const isBuiltIn = (globalThis as Record<string, unknown>)[kind.name] === kind;
  return isBuiltIn && isError(error) && !(error instanceof Error) && ["Error", typeOf(error)].includes(kind.name);
}

/** The server takes UTF-8 without NUL. */
function storable(text: string, maxBytes: number): string {
  return Buffer.from(text.replaceAll("\0", "\\0")).toString("utf8", 0, maxBytes - 3);
}
