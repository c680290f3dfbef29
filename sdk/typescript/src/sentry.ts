// Sentry events, without a dependency. Since version 8, Sentry's SDKs keep their state on globalThis.

import { StepFailed } from "./client/errors.js";
import type { FailedAttempt, Hooks, Middleware } from "./client/hooks.js";

interface Scope {
  clone(): Scope;
  setTags(tags: Record<string, string | undefined>): Scope;
  getClient(): { flush(timeoutMs: number): PromiseLike<unknown> } | undefined;
  captureException(error: unknown): unknown;
}

/** Sentry's "async context strategy", which `Sentry.init` installs. */
interface Scopes {
  getCurrentScope(): Scope;
  withIsolationScope<T>(work: (scope: Scope) => T): T;
}

type Carrier = { version?: string } & Record<string, { acs?: Scopes } | undefined>;

const FLUSH_MS = 2000;
/** Sentry sets this field on an error, and ignores errors that have it. */
const SEEN = "__sentry_captured__";

const connected = new WeakSet<Hooks>();
const reportedErrors = new WeakSet<object>();

function activeSentry(): Scopes | undefined {
  const carrier = (globalThis as { __SENTRY__?: Carrier }).__SENTRY__;
  const sentry = carrier?.[carrier.version ?? ""]?.acs;
  return sentry?.getCurrentScope().getClient() ? sentry : undefined;
}

/** Once Sentry is initialized, gives each invocation its own scope, and sends an event for each permanent failure. */
export function connectSentry(hooks: Hooks): void {
  if (connected.has(hooks) || !activeSentry()) return;
  connected.add(hooks);
  hooks.observers.push(isolateInvocation);
  hooks.onFailure.push(captureFailedRun);
}

/** Sends the events that would be lost if the process exited now. */
export async function flushSentry(): Promise<void> {
  await activeSentry()?.getCurrentScope().getClient()?.flush(FLUSH_MS);
}

const isolateInvocation: Middleware = ({ kind, task, runId }, next) => {
  if (kind !== "invocation") return undefined;
  return activeSentry()?.withIsolationScope((scope) => {
    scope.setTags({ "flowfabric.task": task, "flowfabric.run_id": runId });
    return next();
  });
};

function captureFailedRun({ final, error, task, runId, step }: FailedAttempt): void {
  const scope = final ? activeSentry()?.getCurrentScope().clone() : undefined;
  if (!scope) return;
  const cause = error instanceof StepFailed ? (error.cause ?? error) : error; // Sentry groups by this error
  // One error can fail several runs, as in a batch. An error that the program has reported itself stays ignored.
  if (error instanceof StepFailed && error !== cause && SEEN in error) return;
  if (typeof cause === "object" && cause) {
    if (reportedErrors.has(cause)) Reflect.deleteProperty(cause, SEEN);
    else if (!(SEEN in cause)) reportedErrors.add(cause);
  }
  scope
    .setTags({ "flowfabric.task": task, "flowfabric.run_id": runId, "flowfabric.step": step })
    .captureException(cause);
}
