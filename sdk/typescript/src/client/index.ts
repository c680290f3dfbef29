// The entry point flowfabric/client. Nothing in this directory may use an API that only Node has.

export { Client, type ClientOptions, type RunAccess, type RunCounts, type RunFilter } from "./client.js";
export type { PauseTarget } from "./pausing.js";
export {
  type Contract,
  contract,
  type ContractOptions,
  type SchemaInput,
  type SchemaOutput,
  type,
} from "./contract.js";
export type { AnySignals, IfDeclared, SignalInput, SignalName, SignalSchemas } from "./contract.js";
export type { RunDefaults, RunOptions } from "./run-options.js";
export { type ChildTask, type Submission, type SubmitOptions, TaskHandle } from "./handle.js";
export { Run, type RunRetryOptions, type SignalArguments } from "./run.js";
export type { EditOptions } from "./run-edit.js";
export type {
  RetryPreview,
  RunDescription,
  RunStatus,
  RunWarning,
  StepDescription,
  StreamEvent,
} from "./descriptions.js";
export type { Activity, Outcome } from "./activity.js";
export type { FailedAttempt, Logger, Middleware } from "./hooks.js";
export type { Duration, Json, NotJson, Rich, Schema, Stored, ValueMode } from "./values.js";
export type { OrmTransaction, Transaction } from "./orms.js";
export type { ScheduleDescription, ScheduleOptions } from "./schedules.js";
export type { TokenSource } from "./run-token.js";
export type { PublishOptions } from "./events.js";
export type { RunEvent, RunSnapshot } from "./watch.js";
export type { StoredError } from "./errors.js";
export type { RequestOptions, ValueOptions } from "./run-messages.js";
export type { EncryptionKeys } from "./keyring.js";
export { AlreadyAnswered, DecryptionFailed, RequestRejected, RequestUnanswered, RunNotFound } from "./errors.js";
export { BadValue, DuplicateRun, Failure, FlowFabricError, RunFailed, ServerAway, TimeoutError } from "./errors.js";
