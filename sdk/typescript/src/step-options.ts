import type { Duration } from "./client/duration.js";
import type { RunOptions } from "./client/handle.js";
import type { RetryOptions } from "./definition.js";

/** Options of every step, wait and child. */
export interface WaitOptions {
  /** Tells steps with the same name apart, as in a loop. */
  key?: string | number;
  /** Aborting it withdraws the wait, abandons the step or cancels the child, and rejects with the signal's reason. */
  signal?: AbortSignal;
  /** Runs it even after the run was asked to cancel. */
  cleanup?: boolean;
}

/** Options of `task.step`. */
export interface StepOptions extends WaitOptions, RetryOptions {
  /** The longest that one attempt may take. After that, its `signal` is aborted and its result is dropped. */
  timeout?: Duration;
  /** Names of concurrency and rate limits in which each attempt holds a slot. */
  limits?: readonly string[];
  /** JSON of up to 64 KiB that the console shows as the step's input. Every token with the `read` scope can see it. */
  input?: unknown;
}

/** Options of a wait for a signal or an approval. */
export type SignalOptions = WaitOptions & { timeout?: Duration };

/** Options of a child run. */
export type ChildOptions = WaitOptions & RunOptions;

/** Options of a group of children. `concurrency` is the most that are unfinished at once. */
export type GroupOptions = ChildOptions & { concurrency?: number };

/** The argument of a step's function. */
export interface Step {
  readonly name: string;
  readonly key: string;
  /** Counted from 0. */
  readonly attempt: number;
  /** Stays the same on every attempt of this step. Pass it to APIs that must not act twice. */
  readonly idempotencyKey: string;
  /** Aborted when the attempt times out, the step is abandoned or the worker no longer holds the run. */
  readonly signal: AbortSignal;
}
