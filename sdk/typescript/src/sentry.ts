import type { App } from "./app.js";
import { StepFailed } from "./client/errors.js";

/** The functions that `reportToSentry` uses. `@sentry/node` and the other Sentry SDKs export them. */
export interface SentrySdk {
  withIsolationScope<T>(work: (scope: { setTags(tags: Record<string, string | undefined>): unknown }) => T): T;
  captureException(error: unknown, context: { tags: Record<string, string | undefined> }): unknown;
}

/** Gives each invocation its own Sentry scope, and sends one event for each run that fails permanently. */
export function reportToSentry(app: App, sentry: SentrySdk): void {
  app.use(({ kind, task, runId }, next) => {
    if (kind !== "invocation") return;
    return sentry.withIsolationScope((scope) => {
      scope.setTags({ "flowfabric.task": task, "flowfabric.run_id": runId });
      return next();
    });
  });
  app.onFailure(({ final, error, runId, step }) => {
    const cause = error instanceof StepFailed ? (error.cause ?? error) : error; // Sentry groups by this error
    if (final) sentry.captureException(cause, { tags: { "flowfabric.run_id": runId, "flowfabric.step": step } });
  });
}
