// Lets a task record the submissions, events and signals that its handler sends outside steps, from any client.

/** A call that sends work, or finds the run to send it to. */
export interface OutgoingCall {
  /** What receives the call, such as `submit mail`. */
  target: string;
  key?: string;
  /** The input or value, before encryption. */
  json?: string;
  /** A rollback could undo the call, so a replay must send it again. */
  isInTransaction?: boolean;
  /** The call only finds a run, and its result is null if there is none. */
  isLookup?: boolean;
}

/** Returns the saved result if an earlier invocation has made the call, and otherwise that of `send`. */
export type CallRecorder = <T>(call: OutgoingCall, send: () => Promise<T>, placeholder: T) => Promise<T>;

/** Stands for the ID of a run or an event that `check` has not sent. */
export const UNSENT_ID = "00000000-0000-0000-0000-000000000000";

type Scopes = { getStore(): { recorder?: CallRecorder } | undefined };
const SCOPES = Symbol.for("flowfabric.scopes"); // runtime/scope.ts, which needs Node

/** Returns undefined unless the calling code is a handler, outside its steps. */
export function currentRecorder(): CallRecorder | undefined {
  return (globalThis as Record<symbol, Scopes | undefined>)[SCOPES]?.getStore()?.recorder;
}

export function recordCall<T>(call: OutgoingCall, send: () => Promise<T>, placeholder: T): Promise<T> {
  return currentRecorder()?.(call, send, placeholder) ?? send();
}
