// The messages of the worker protocol, as doc/reference/worker-protocol.md specifies them.

import type { RunDescription, RunWarning, StepDescription } from "../client/descriptions.js";

type StepFields = Pick<StepDescription, "name" | "key" | "seq" | "attempts" | "child" | "error">;
export type WireStep = StepFields & {
  kind?: string;
  state: string;
  subject?: string;
  inbox?: { signals: string[]; requests: string[] };
  value_types?: unknown;
  inputs_digest?: string;
  /** A retry of this failed child can still reopen the step. */
  unconfirmed?: boolean;
  /** Identifies an outcome that may hold messages. */
  digest?: string;
  /** The name of the message that `task.receive` took. */
  signal?: string;
  request?: string;
};
/** A child that `read_children` lists. */
export type WireChild = { key: string; task?: string; input?: unknown; input_types?: unknown; input_unknown?: boolean };
export type StepPage = { last?: number; steps?: WireStep[]; more?: boolean };

export type StepName = { name: string; key?: string };
/** `reason` names the time limit that the attempt exceeded, if any. */
export type LostEvent = { reason?: string };

export type Registration = { warnings?: string[] };

export interface ClaimedRun extends Pick<RunDescription, "task" | "key" | "tags" | "attempt" | "parent"> {
  run: string;
  lease: string;
  queue?: string;
  retried?: number;
  /** A worker of protocol 1 has saved steps of the run, under rules that allowed more. */
  lenient?: boolean;
  created_at: number;
  retries?: number;
  retries_left?: number;
  /** An earlier invocation has seen the outcomes below this seq. */
  replays_before?: number;
  scheduled_for?: number;
  trace?: string;
  batch?: number;
  emitted?: number;
  exposed_after?: number;
  idempotency_prefix?: string;
  /** The steps that were undone, and therefore need new idempotency keys. */
  redone?: (StepName & { idempotency_prefix: string; all_keys?: true })[];
  /** The hash that the run was submitted with. */
  definition?: string;
  current_definition?: string;
  cancel_requested?: string;
  alone_ms?: number;
  /** The time left until the attempt's timeout or the run's deadline. */
  timeout_ms?: number;
  limits?: string[];
  input_types?: unknown;
  history?: StepPage & { id?: string; complete?: boolean };
}

export interface CommandResult {
  error?: { code: string; field?: string; message: string; retryable?: boolean };
  cancel_requested?: string;
  paused?: boolean;
  step?: WireStep;
  saved?: boolean;
  acquired?: boolean;
  started?: boolean;
  stay?: boolean;
  confirmed?: boolean;
  awaited?: boolean;
  steps?: WireStep[];
  state?: string;
  action?: string;
  stored_input?: unknown;
  children?: WireChild[];
  more?: boolean;
  warnings?: RunWarning[];
}

/** Sends a request until the server has answered it, or until the signal is aborted. */
export type Call = <T>(route: string, fields: object, signal?: AbortSignal, commands?: string) => Promise<T>;

export const PROTOCOL = 2;
/** As `after` in a request for events, it asks for no finished steps. */
export const AFTER_ALL_STEPS = 2 ** 31 - 1;
export const WAIT_MS = 20_000;
/** The most that one request may list. A worker with large batches can hold more. */
export const MAX_LEASES = 10_000;

/** Reads the field `input` or `value`. A value that is not JSON, such as a signal from a shell, becomes a string. */
export function readValue(message: object, name: "input" | "value"): unknown {
  const fields = message as Record<string, unknown>;
  return name in fields ? fields[name] : (fields[`${name}_text`] ?? fields[`${name}_base64`]);
}
