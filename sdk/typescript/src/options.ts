// The options of tasks, limits, steps and waits.

import type { RunOptions } from "./client/run-options.js";
import type { Duration } from "./client/values.js";

/** Exponential backoff, by default from 1 second up to 1 minute, or a list of delays whose last entry repeats. */
export type Backoff =
  { initial?: Duration; max?: Duration; multiplier?: number; jitter?: boolean } | readonly Duration[];

/** When a failed attempt is retried. A step's options default to those of its task. */
export interface RetryOptions {
  /** How often a failed attempt is retried. Defaults to 0, to 1 for a batch task, and to at least 30 for an undo. */
  retries?: number;
  backoff?: Backoff;
  /** Errors of these classes are not retried. */
  noRetry?: readonly (abstract new (...args: never[]) => unknown)[];
  /** Only errors of these classes are retried, as well as timeouts and `RetryAfter`. `noRetry` takes precedence. */
  retryOn?: readonly (abstract new (...args: never[]) => unknown)[];
}

/**
 * A cron expression such as `"0 9 * * mon-fri"` or `"@daily"`, in UTC or in an IANA time zone, or an interval such as
 * `"every 2s"`. An interval is one whole number followed by `s`, `m`, `h` or `d`.
 */
export type Schedule = string | { cron: string; zone?: string };

/** Options of a task. They apply to all its runs, however those were submitted. */
export interface TaskOptions extends RetryOptions {
  /** Defaults to the task's name. */
  queue?: string;
  /** The longest that one attempt may take. */
  timeout?: Duration;
  /** The longest that the whole run may take. */
  deadline?: Duration;
  /** How long finished runs are stored. */
  retention?: Duration;
  /** How long failed and timed-out runs are stored. Defaults to `retention`. */
  failureRetention?: Duration;
  /** A run times out unless it starts within this duration after it is due. A run's own `expires` takes precedence. */
  expires?: Duration;
  /** The names of up to 16 tags that a run passes to its children, unless they set their own. */
  inheritTags?: readonly string[];
  /**
   * With `false`, a run that completes on its first invocation stores no result or history, and is deleted after five
   * minutes. `result()` then throws. A run that fails, or that has a step, key, tag or parent, is stored in full.
   */
  history?: boolean;
  /** Names of concurrency and rate limits. */
  limits?: readonly string[];
  /** The group that fair scheduling rotates over. */
  share?: string;
  /** The most that one run may charge of each unit. */
  budget?: Record<string, number>;
  /** Starts a run at these times. Its input is an empty object. */
  schedule?: Schedule | readonly Schedule[];
  /** Up to 16 names of published events. Each such event starts a run, with the event's value as its input. */
  on?: string | readonly string[];
  /** Up to 16 names of published events. Each such event asks the earlier runs with its subject to cancel. */
  cancelOn?: string | readonly string[];
  /**
   * Where a cancellation request is thrown. With `"all"`, the default, every open wait and later step throws it, unless
   * it is marked `cleanup`. With `"once"`, the oldest one throws it, and the steps that its branch starts then run.
   * In both cases, the request interrupts a step that outlasts the worker's `grace`.
   */
  cancellation?: "all" | "once";
  /**
   * Adds a limit for each field, with a value from the input at a JSON pointer. For example, `{ tenant: "/tenant" }`
   * adds `tenant:acme`. The server evaluates it, so it applies however the run was submitted.
   */
  limitBy?: Readonly<Record<string, string>>;
  /** Change it to mark a new definition of the task when no other option changes. */
  version?: string | number;
  /** Runs the handler in a separate process, which a timeout or a plain cancel kills. Workers need `module`. */
  isolation?: "process";
  /** Copies what the handler and its steps write with `console` or `captureLog` to the run's log. */
  captureLogs?: boolean;
}

/** The options that an app can give all of its tasks. */
export type TaskDefaults = Omit<TaskOptions, "schedule" | "on" | "cancelOn">;

/** Options of a task that handles several runs in one call. */
export interface BatchOptions extends Omit<TaskOptions, "schedule" | "budget" | "cancellation"> {
  /** The most runs in one batch, up to 1,000. */
  size: number;
  /** How long the oldest run waits for the batch to fill. Defaults to 1 second. */
  wait?: Duration;
}

/** A concurrency or rate limit. */
export interface LimitOptions {
  /** The most runs or steps that execute at once. */
  running?: number;
  /** The most runs that have started and not finished, including suspended ones. */
  open?: number;
  /** The most starts in each window, such as `{ "1m": 500 }`. */
  per?: { [Window in Exclude<Duration, number>]?: number };
  /** Applies the limit to each key, as in `tenant:acme`. */
  each?: boolean;
}

/** Options of every step, wait and child. */
export interface WaitOptions {
  /** Tells steps with the same name apart, as in a loop. */
  key?: string | number;
  /** Aborting it withdraws the wait, abandons the step or cancels the child, and rejects with the signal's reason. */
  signal?: AbortSignal;
  /** Runs it to its end, with its retries, even after the run was asked to cancel. */
  cleanup?: boolean;
}

/** Options of `task.step`. */
export interface StepOptions extends WaitOptions, RetryOptions {
  /** The longest that one attempt may take. After that, its `signal` is aborted and its result is dropped. */
  timeout?: Duration;
  /** Names of concurrency and rate limits in which each attempt holds a slot. */
  limits?: readonly string[];
  /**
   * Records the start before calling the function, and never retries it. If the step is interrupted, it throws
   * `StepFailed` with the `errorType` `"StepInterrupted"`. Only a manual retry of the run repeats it.
   */
  atMostOnce?: boolean;
  /**
   * In an `afterFailure` handler, names the steps or children of the failed run that this step undoes. They must have this
   * step's `key`. A retry of the run redoes them with new idempotency keys. The function is called even if they have no
   * result, so it must do nothing if there is nothing to undo. If the run never started, the function isn't called and the
   * step returns undefined. The task's `retryOn` doesn't apply to an undo. An empty array declares that the step undoes
   * nothing.
   */
  undoes?: readonly string[];
  /** Like `undoes`, but for the steps or children of these names with any key, as in a loop or `task.all`. */
  undoesAll?: readonly string[];
  /** JSON of up to 64 KiB that the console shows as the step's input. Every token with the `read` scope can see it. */
  input?: unknown;
}

/** Options of a wait for a signal or an approval. */
export type SignalOptions = WaitOptions & { timeout?: Duration };

/** Options of `task.approval`. Only the `approvers` may answer: `user:EMAIL`, `group:NAME` or `token:NAME`. */
export type ApprovalOptions = SignalOptions & { approvers?: readonly string[] };

/** Options of `task.listen`. `subject` defaults to the run's subject, and `""` matches events without one. */
export type ListenOptions = SignalOptions & { subject?: string };

/** Options of a child run. */
export type ChildOptions = WaitOptions & RunOptions;

/** Options of `task.start`. A `detached` child outlives its parent. */
export type StartOptions = ChildOptions & { detached?: boolean };

/** Options of a group of children. `concurrency` is the most that are unfinished at once. */
export type GroupOptions = ChildOptions & { concurrency?: number };

/** A run that did not complete, as plain data. */
export interface FailedRun {
  readonly runId: string;
  readonly key: string | undefined;
  readonly status: "failed" | "timed_out" | "cancelled";
  /**
   * The run's stored input, with the defaults of the task's schema. It may not fit that schema, because an invalid input
   * also fails a run.
   */
  readonly input: unknown;
  /** The class name of the error, if there is one. */
  readonly errorType: string | undefined;
  /** The error's message, or the reason for the cancellation. */
  readonly message: string;
  /** The names of the steps whose effects may have happened, although no result was saved. */
  readonly interrupted: readonly string[];
}

/** The argument of an `afterFailure` handler. A copy or a saved result has only the fields of `FailedRun`. */
export interface FailedRunWithSteps extends FailedRun {
  /** True if no worker has ever claimed the run, so it had no effects to undo. A handler always gets this field. */
  readonly neverStarted?: boolean;
  /** The failed run's tags, which the handler's own run doesn't have. A handler always gets this field. */
  readonly tags?: Readonly<Record<string, string>>;
  /** Returns the saved result of a step or child of the failed run, or undefined if it did not complete. */
  readonly stepResult: <T = unknown>(name: string, options?: { key?: string | number }) => T | undefined;
  /** Returns the keys of the failed run's steps with this name, whether or not they completed. */
  readonly stepKeys: (name: string) => string[];
}

/** The argument of a step's function. */
export interface Step {
  readonly name: string;
  readonly key: string;
  /** Counted from 0. */
  readonly attempt: number;
  /** How many more attempts can follow a failure of this one. */
  readonly retriesLeft?: number;
  /** Stays the same on every attempt of this step. Pass it to APIs that must not act twice. */
  readonly idempotencyKey: string;
  /** Aborted when the attempt times out, the step is abandoned or the worker no longer holds the run. */
  readonly signal: AbortSignal;
}
