export { App, type AppOptions, type LimitOptions } from "./app.js";
export type { Backoff, BatchOptions, RetryOptions, Schedule, TaskOptions } from "./definition.js";
export { type BatchTask, type Child, currentStep, currentTask, logContext, type Settled, Task } from "./task.js";
export type { ChildOptions, GroupOptions, SignalOptions, Step, StepOptions, WaitOptions } from "./step-options.js";
export { Worker, type WorkerOptions } from "./worker.js";
export { reportToSentry, type SentrySdk } from "./sentry.js";
export { TestApp } from "./testing.js";
export * from "./client/index.js";
export { BudgetExceeded, CancelRequested, NonRetryable, RetryAfter, StepFailed } from "./client/errors.js";
