import type { StoredError } from "./errors.js";

/** What a run is doing, or how it finished. */
export type RunStatus =
  | ("scheduled" | "queued" | "throttled" | "paused" | "running" | "sleeping" | "retrying")
  | ("awaiting_signal" | "awaiting_approval" | "awaiting_children")
  | ("completed" | "failed" | "cancelled" | "timed_out" | "skipped");

/** Something that may have made a run's outcome wrong, although a correct program can cause it too. */
export interface RunWarning {
  /** A stable identifier, such as `retried_after_cleanup`. Later versions may add codes. */
  code: string;
  step?: string;
  key?: string;
  message: string;
  /** What to do about it. */
  remedy: string;
  /** In a preview, the ID of the run or descendant that it is about. */
  run?: string;
}

export const warningText = ({ message, remedy, run }: RunWarning, runId: string, task?: string) =>
  `run ${run ?? runId}${task ? ` of task ${task}` : ""}: ${message} ${remedy}`;

/** A run at one moment. Fields that don't apply are absent. */
export interface RunDescription {
  id: string;
  task: string;
  status: RunStatus;
  queue?: string;
  key?: string;
  tags?: Record<string, string>;
  /** The latest attempt, counted from 0. */
  attempt?: number;
  /** The ID of the run that started this one. */
  parent?: string;
  progress?: { percent?: number; message?: string };
  /** How many children the run has started. */
  childCount?: number;
  /** How many of those children have finished. */
  finishedChildCount?: number;
  /** The last failure, with its stack trace. */
  error?: StoredError;
  approvals?: { name: string; key?: string; question: string; askedAt: Date; dueAt?: Date }[];
  /** What an unfinished run is waiting for. */
  why?: string;
  /** Why the run failed, was cancelled or timed out. */
  reason?: string;
  /** Why an unsuccessful run is no longer wanted. */
  dismissed?: "manual" | "cancelled" | "superseded" | "parent";
  warnings?: RunWarning[];
  createdAt: Date;
  startedAt?: Date;
  finishedAt?: Date;
  resumesAt?: Date;
  /** When the run times out unless it has started. */
  expiresAt?: Date;
  retainedUntil?: Date;
}

/** A step, a wait or a child of a run. */
export interface StepDescription {
  name: string;
  key?: string;
  kind: "step" | "sleep" | "signal" | "child";
  /** The effect of an `interrupted` step may have happened, although no result was saved. */
  status:
    | ("completed" | "failed" | "timed_out" | "withdrawn")
    | ("running" | "interrupted" | "waiting" | "throttled" | "retrying" | "ready");
  /** The position among the run's finished steps, from 1. */
  seq?: number;
  /** Absent if it is larger than 64 KiB. */
  result?: unknown;
  attempts?: number;
  error?: StoredError;
  /** The sender of the signal or the answer. */
  by?: string;
  /** The authenticated sender, such as `user:ada@example.com`. `by` is only the name that it sent. */
  actor?: string;
  approvers?: string[];
  comment?: string;
  /** The ID of the child run. */
  child?: string;
  startedAt?: Date;
  finishedAt?: Date;
  dueAt?: Date;
}

/** What `run.retry` would do. `kept` and `repeated` count the steps of the run and of its children. */
export interface RetryPreview {
  /** Whether the retry would succeed. */
  outcome?: "retry" | "reject";
  /** Why it would be rejected, such as `needs_option` or `manual`. */
  reason?: string;
  /** Present if `failedSteps` is a better choice than `fromStep`. */
  failedSteps?: boolean;
  kept: number;
  repeated: number;
  /** A worker lost the run, so a step that had just started may repeat without being listed. */
  uncertain: boolean;
  /** Present if the retry needs this `fromStep`, because the run continued after a failed step. */
  fromStep?: string;
  fromKey?: string;
  /** An earlier failed step that you can retry from instead. */
  alternativeStep?: string;
  alternativeKey?: string;
  warnings?: RunWarning[];
  /** Present if the retry needs `fresh`, because the run cleaned up after a cancellation. */
  fresh?: boolean;
  /** The run, followed by the descendants that would run again. There are at most 100, with 100 steps each. */
  runs: {
    id: string;
    task: string;
    action: "resume" | "restart" | "blocked";
    repeatedSteps: Pick<StepDescription, "name" | "key" | "status">[];
  }[];
}

/** A stream item, or a reset, which means that the items of `step` from `discardFrom` on are obsolete. */
export type StreamEvent<T = unknown> = { id: number; step?: string; key?: string } & (
  { reset?: undefined; value: T } | { reset: true; discardFrom: number }
);

const RUN_FIELDS = `id task status queue key tags attempt parent progress error approvals why reason dismissed warnings
  child_count finished_child_count created_at started_at finished_at resumes_at expires_at retained_until`.split(/\s+/);
const STEP_FIELDS =
  "name key kind status seq result attempts error by actor approvers comment child started_at finished_at due_at";
const PREVIEW_FIELDS =
  "outcome reason kept repeated uncertain failed_steps from_step from_key alternative_step alternative_key fresh warnings";

export const describeRun = (fields: object) => fromWire(fields, RUN_FIELDS) as RunDescription;
export const describeStep = (fields: object) => fromWire(fields, STEP_FIELDS.split(" ")) as StepDescription;

export function describePreview(fields: { runs?: object[] }): RetryPreview {
  const preview = fromWire(fields, PREVIEW_FIELDS.split(" ")) as RetryPreview;
  const runs = (fields.runs ?? []).map((run) => {
    const plan = fromWire(run, ["id", "task", "action", "repeated_steps"]) as RetryPreview["runs"][number];
    return { ...plan, repeatedSteps: plan.repeatedSteps ?? [] };
  });
  return { ...preview, uncertain: preview.uncertain ?? false, runs };
}

/** Converts the names and times of a response. Values, tags and error details stay as they are. */
export function fromWire(fields: object, known?: string[]): unknown {
  const wanted = Object.entries(fields).filter(([name]) => known?.includes(name) ?? true);
  const entries = wanted.map(([name, value]: [string, unknown]) => {
    const converted = name === "approvals" ? (value as object[]).map((one) => fromWire(one)) : value;
    const camelCase = name.replace(/_(.)/g, (_, letter: string) => letter.toUpperCase());
    return [camelCase, /_(at|until)$/.test(name) ? new Date(value as number) : converted];
  });
  return Object.fromEntries(entries);
}

/** Omits undefined values, and repeats the name for each value of an array. */
export function queryString(parameters: Record<string, string | string[] | undefined>): string {
  const pairs = Object.entries(parameters).flatMap(([name, values = []]) =>
    [values].flat().map((value) => `${name}=${encodeURIComponent(value)}`),
  );
  return pairs.length > 0 ? `?${pairs.join("&")}` : "";
}
