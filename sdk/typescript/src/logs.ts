// Connects console and logging libraries to the run whose code is executing.

import { format } from "node:util";
import { scopes } from "./runtime/scope.js";
import type { Task } from "./task.js";

const CONSOLE_METHODS = ["debug", "log", "info", "warn", "error"] as const;
const IS_CAPTURED = Symbol.for("flowfabric.capturesConsole");

/** The fields that identify a run in a log record. They have the same names in every SDK. */
export interface LogContext {
  /** Absent in a batch. */
  run_id?: string;
  task?: string;
  /** Absent outside a step. */
  step?: string;
}

/**
 * Returns whether the handler is repeating code that it ran before its last wait. It is false in a step and outside a
 * handler. Use it to filter logs, and never to decide which steps or waits run.
 */
export const isReplaying = (): boolean => {
  const scope = scopes.getStore();
  return !!scope && !scope.step && scope.run.isReplaying;
};

/** Returns the fields to add to a log record, or an empty object outside a handler. It fits Pino's `mixin` option. */
export const logContext = (): LogContext => {
  const scope = scopes.getStore();
  if (!scope) return {};
  const { claim, definition } = scope.run;
  return {
    ...(!definition.isBatch && { run_id: claim.run }),
    task: claim.task,
    ...(scope.step && { step: scope.step.name }),
  };
};

/** Formats its arguments as `console.log` does, and writes them to the run's log if the task has `captureLogs`. */
export const captureLog = (...values: unknown[]): void => {
  const scope = scopes.getStore();
  const isFromSdk = typeof values[0] === "string" && values[0].startsWith("flowfabric: ");
  if (scope?.run.definition.options.captureLogs && !isFromSdk) (scope.task as Task).log(format(...values));
};

/** Wraps the methods of `console`, once for each process. The other methods, such as `table`, call these. */
export function captureConsole(): void {
  if (IS_CAPTURED in console) return;
  Object.defineProperty(console, IS_CAPTURED, { value: true });
  for (const method of CONSOLE_METHODS) {
    const original = console[method].bind(console);
    console[method] = (...values: unknown[]) => {
      original(...values);
      captureLog(...values);
    };
  }
}
