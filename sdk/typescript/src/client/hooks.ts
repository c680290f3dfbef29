import type { Activity, Outcome } from "./activity.js";
import { isTracing, traceActivity } from "./tracing.js";

/**
 * Wraps an activity. `next()` rejects if the activity fails. An error that the middleware throws before it calls `next()`
 * fails the activity, whose code doesn't run. Middleware cannot otherwise skip the activity or change its outcome.
 */
export type Middleware = (activity: Activity, next: () => Promise<void>) => unknown;

/** A failed attempt of a step or of a run. */
export interface FailedAttempt extends Pick<Activity, "task" | "attempt"> {
  runId: string;
  /** The step that failed, or whose `StepFailed` left the handler. */
  step?: string;
  error: unknown;
  /** Whether the run has failed permanently. It is false for a step, because the handler may catch the failure. */
  final: boolean;
  /** Whether the step or run gets another attempt. */
  willRetry: boolean;
}

/** Receives the SDK's messages. `console` and most logging libraries fit. Without `error`, it uses `warn`. */
export type Logger = { warn(message: string): void; error?(message: string): void };

export class Hooks {
  /** The SDK's own middleware for tracing and Sentry, which never fails an activity. */
  readonly observers: Middleware[] = [traceActivity];
  readonly middleware: Middleware[] = [];
  readonly onFailure: ((failure: FailedAttempt) => unknown)[] = [];
  /** How many failures the hooks are handling. A stopping worker waits for them. */
  active = 0;

  constructor(private readonly logger: Logger = console) {}

  warn(message: string, isError = false): void {
    this.logger[isError && this.logger.error ? "error" : "warn"]?.(`flowfabric: ${message}`);
  }

  get isObserving(): boolean {
    return this.middleware.length > 0 || this.observers.length > 1 || isTracing();
  }

  observe<T>(activity: Activity, work: () => Promise<T>): Promise<T> {
    if (!this.isObserving) return work();
    return this.#nest([...this.observers, ...this.middleware], activity, () => {
      const result = work();
      const record = (outcome: Outcome) => () => (activity.outcome ??= outcome);
      return result.then(record("completed"), record("failed")).then(() => result);
    });
  }

  /** Logs what the user's hook throws, unless it only passes on the failure of `wrapped`. */
  async callSafely(what: string, hook: () => unknown, wrapped?: () => Promise<unknown>): Promise<void> {
    try {
      await hook();
    } catch (error) {
      const failure = await wrapped?.().catch((failure: unknown) => failure);
      if (error !== failure) this.warn(`${what} threw an error, which is ignored: ${String(error)}`);
    }
  }

  #nest<T>([outer, ...inner]: Middleware[], activity: Activity, work: () => Promise<T>): Promise<T> {
    if (!outer) return work();
    let started: Promise<T> | undefined;
    const start = () => (started ??= this.#nest(inner, activity, work));
    const next = () => markHandled(start().then(() => undefined));
    const call = async () => {
      try {
        await outer(activity, next);
      } catch (error) {
        if (started || this.observers.includes(outer)) throw error;
        activity.outcome = "failed";
        started = markHandled(Promise.reject<T>(error));
      }
    };
    return this.callSafely("middleware", call, start).then(start);
  }
}

/** Keeps a promise that is never awaited from causing an unhandled rejection. */
export function markHandled<T extends Promise<unknown>>(promise: T): T {
  promise.catch(() => undefined);
  return promise;
}
