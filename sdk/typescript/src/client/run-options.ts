// The options of a run, which a submission passes or a task derives from the input.

import { BadValue } from "./errors.js";
import { checkOptions, type Duration } from "./values.js";

/** Options of a run that override those of its task. Child runs take them too. */
export interface RunOptions {
  queue?: string;
  /** From 0 to 9000. Runs with a higher priority start first. */
  priority?: number;
  tags?: Record<string, string>;
  /** What the run is about, such as `"user-7"`. `task.listen` and `cancelOn` match published events by it. */
  subject?: string;
  /** Replaces the task's concurrency and rate limits. */
  limits?: readonly string[];
  /** Applies in addition to the task's limits. */
  extraLimits?: readonly string[];
  /** The group that fair scheduling rotates over, such as a tenant. */
  share?: string;
  /** The earliest time at which the run can start. A past time means now. */
  startAt?: Date;
  /** The run times out unless a worker starts it before this time, or within this duration after it is due. */
  expires?: Duration | Date;
  /** Replaces the task's `retries`, for the run and for its steps. */
  retries?: number;
}

/** The options that a task's `defaults` can derive from the input. A child run gets only the `RunOptions`. */
export interface RunDefaults extends RunOptions {
  /** Submitting the same task and key again returns the existing run. */
  key?: string;
  /** How long to wait before the run can start, or the time at which it can. A negative duration means now. */
  delay?: Duration | Date;
  /** What to do if another run holds the key. `"reject"` throws `DuplicateRun`. */
  onConflict?: "use_existing" | "replace" | "reject";
  /** When the run releases its key. */
  uniqueUntil?: "started" | "finished" | "resolved" | Duration;
  /** Delays the run. Until it starts, each submission with its key replaces the input and restarts the delay. */
  debounce?: Duration;
  /** The longest that `debounce` delays the run. */
  maxWait?: Duration;
}

export const RUN_OPTIONS = [
  "queue",
  "priority",
  "tags",
  "subject",
  "limits",
  "extraLimits",
  "share",
  "startAt",
  "expires",
  "retries",
];
export const DEFAULT_OPTIONS = [...RUN_OPTIONS, "key", "delay", "onConflict", "uniqueUntil", "debounce", "maxWait"];

/** The call's own options win, unless they are undefined. Tags are merged by name. */
export function withDefaults<Options extends RunOptions>(defaults: RunDefaults, options: Options): Options {
  if (typeof defaults !== "object" || defaults === null || "then" in defaults) {
    throw new BadValue("defaults", "it did not return options", "return an object such as { key: id }, not a promise");
  }
  checkOptions(defaults, DEFAULT_OPTIONS);
  const own = Object.entries(options).filter(([, value]) => value !== undefined);
  const tags = defaults.tags ? { ...defaults.tags, ...options.tags } : options.tags;
  return { ...defaults, ...(Object.fromEntries(own) as Options), tags };
}
