// What a worker and its isolated processes send to each other.
//
// Orders travel over Node's IPC channel. Reports are lines of JSON on a pipe of their own, which the process writes
// synchronously, so that the worker hears of a step before that step can block the process.

import type { AppModule } from "../app-module.js";
import type { EncryptionKeys } from "../client/keyring.js";
import type { ClaimedRun } from "../runtime/protocol.js";
import type { RunningStep } from "../runtime/running-steps.js";
import type { ShutdownNotice } from "../runtime/shutdown.js";

export const REPORT_FD = 3;

/** Set on `globalThis` while an isolated process imports the app's module. */
export const IS_IMPORTING = Symbol.for("flowfabric.importing");

/** The argument of an isolated process, as JSON. */
export type Terms = { module: AppModule; graceMs: number; workerPid: number };

export type Order =
  | { type: "run"; claims: ClaimedRun[]; keys: EncryptionKeys; shutdown?: ShutdownNotice }
  | { type: "shutdown"; notice: ShutdownNotice }
  /** The step has timed out. The process must save its other steps and release the run, and is then killed. */
  | { type: "timeOut"; id: string }
  /** Answers the `command` or `call` with this ID. */
  | { type: "result"; id: number; value?: unknown; error?: string }
  | { type: "exit" };

export type Report =
  | { type: "ready"; tasks: string[] }
  | { type: "failed"; reason: string }
  /** `ends` is the lease that the command ends. */
  | { type: "command"; id: number; body: string; lease: string; ends?: string }
  | { type: "call"; id: number; route: string; fields: object }
  | { type: "abort"; id: number }
  | { type: "lost"; lease: string }
  | { type: "delayUndos" }
  | { type: "extendTimeout"; byMs: number }
  | { type: "lend"; isLent: boolean }
  /** `sentAt` is the wall-clock time, because the worker may read the report much later. */
  | { type: "firstStep" }
  | { type: "stepStarted"; step: RunningStep; sentAt: number }
  /** `fields` are those of the step's `fail_step` command, should it time out. */
  | { type: "stepTimeout"; id: string; fields: object }
  | { type: "stepEnded"; id: string }
  /** No code of the invocation is running any more. */
  | { type: "idle"; residentBytes: number };

/** An isolated process, as the SDK in the app's module sees it. */
export interface Channel {
  readonly terms: Terms;
  report(message: Report): void;
  /** Lets the watchdog thread read a page of running steps. */
  share(page: SharedArrayBuffer): void;
}
