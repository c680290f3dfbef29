// The messages of the worker protocol, as doc/reference/worker-protocol.md specifies them.

import { FlowFabricError, type StoredError } from "../client/errors.js";

export interface WireStep {
  name: string;
  key?: string;
  kind?: string;
  state: string;
  seq?: number;
  attempts?: number;
  child?: string;
  error?: StoredError;
}

export interface ClaimedRun {
  run: string;
  lease: string;
  task: string;
  key?: string;
  tags?: Record<string, string>;
  attempt?: number;
  retried?: number;
  limits?: string[];
  scheduled_for?: number;
  trace?: string;
  parent?: string;
  batch?: number;
  emitted?: number;
  idempotency_prefix?: string;
  cancel_requested?: string;
  alone_ms?: number;
  history?: { id?: string; last?: number; steps?: WireStep[]; complete?: boolean };
}

export interface CommandResult {
  error?: { code: string; field?: string; message: string; retryable?: boolean };
  cancel_requested?: string;
  step?: WireStep;
  saved?: boolean;
  acquired?: boolean;
  state?: string;
  action?: string;
}

/** Sends a request until the server has answered it, or until the signal is aborted. */
export type Call = <T>(route: string, fields: object, signal?: AbortSignal, commands?: string) => Promise<T>;

export const WAIT_MS = 20_000;
/** The most that one request may list. A worker with large batches can hold more. */
export const MAX_LEASES = 10_000;

export function commandError({ code, field, message }: NonNullable<CommandResult["error"]>): FlowFabricError {
  return new FlowFabricError(message, { code, field });
}

/** Reads the field `input` or `value`. A value that is not JSON, such as a signal from a shell, becomes a string. */
export function readValue(message: object, name: "input" | "value"): unknown {
  const fields = message as Record<string, unknown>;
  return name in fields ? fields[name] : (fields[`${name}_text`] ?? fields[`${name}_base64`]);
}
