export { App, type AppOptions } from "./app.js";
export type { DefinedTask } from "./after-failure.js";
export type * from "./options.js";
export { type BatchTask, type Child, currentStep, currentTask, type Inputs, type Settled, Task } from "./task.js";
export type { Worker, WorkerOptions } from "./worker.js";
export { TestApp, type TestAppOptions } from "./testing.js";
export * from "./client/index.js";
export { BudgetExceeded, CancelRequested, StepFailed } from "./client/errors.js";
export { annotateFailure, type FailureAnnotations, NonRetryable, RetryAfter } from "./retries.js";
