// Reports to Sentry. Copy this file, and call reportToSentry(app, Sentry) after Sentry.init.

import type * as Sentry from "@sentry/core";
import { type App, StepFailed } from "flowfabric";

/** Gives each invocation its own Sentry scope, and sends one event for each run that fails permanently. */
export function reportToSentry(app: App, sentry: Pick<typeof Sentry, "withIsolationScope" | "captureException">): void {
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
