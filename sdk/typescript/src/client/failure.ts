import { BadValue, BudgetExceeded, hasCode, NonRetryable, RetryAfter, StepFailed } from "./errors.js";

const MAX_CAUSES = 5;

/** The classes of errors that are not retried. */
export type ErrorClasses = readonly (abstract new (...args: never[]) => unknown)[];

/** The fields that `fail_step` and `finish` have in common. */
export function failureFields(error: unknown, noRetry: ErrorClasses = [], isFinal = false): object {
  const details = error instanceof NonRetryable || error instanceof StepFailed ? error.details : undefined;
  const final = isFinal || error instanceof NonRetryable || noRetry.some((kind) => error instanceof kind);
  return {
    error: { type: storable(typeOf(error), 256), message: describeError(error), details },
    final,
    retry_after_ms: !final && error instanceof RetryAfter ? error.delayMs : undefined,
  };
}

/** Whether another attempt of the handler would throw the same error. */
export function isDeterministic(error: unknown): boolean {
  return (
    hasCode(error, "payload_too_large") || [StepFailed, BadValue, BudgetExceeded].some((kind) => error instanceof kind)
  );
}

/** The error's type, message and stack, followed by those of its causes. */
export function describeError(error: unknown): string {
  const parts: string[] = [];
  for (let next = error; parts.length < MAX_CAUSES; next = next.cause) {
    if (!(next instanceof Error)) {
      if (next !== undefined || parts.length === 0) parts.push(show(next));
      break;
    }
    const frames = /\n {4}at .*/s.exec(next.stack ?? "")?.[0] ?? "";
    const origin = next instanceof StepFailed ? `${next.field}: ${next.errorType || "Error"}: ` : "";
    parts.push(`${typeOf(next)}: ${origin}${next.message}${frames}`);
  }
  return storable(parts.join("\ncaused by: "), 60_000);
}

/** Anything can be thrown, including values that have no text. */
function show(value: unknown): string {
  try {
    return typeof value === "object" ? JSON.stringify(value) : `${value as string}`;
  } catch {
    return `a value of type ${typeof value}`;
  }
}

function typeOf(error: unknown): string {
  if (!(error instanceof Error)) return "Error";
  return String(error.name === "Error" ? error.constructor.name || error.name : error.name);
}

/** The server takes UTF-8 without NUL. */
function storable(text: string, maxBytes: number): string {
  return new TextDecoder().decode(new TextEncoder().encode(text.replaceAll("\0", "\\0")).subarray(0, maxBytes - 3));
}
