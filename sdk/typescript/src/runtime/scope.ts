import { AsyncLocalStorage } from "node:async_hooks";
import type { CallRecorder } from "../client/call-recorder.js";
import type { Step } from "../options.js";
import type { Invocation } from "./invocation.js";
import type { StepEvents } from "./recent-emits.js";

export const NESTED_STEP = "this step is nested in another step or a batch";

/** The code that is running: a handler, or one attempt of a step. Each counts its own stream items. */
export interface Scope {
  /** The handler's `Task`. */
  task: { readonly id: string; readonly tags: Readonly<Record<string, string>> };
  run: Invocation;
  step?: Step;
  emitted: number;
  /** How many of those were emitted before the scope was over. */
  sent?: number;
  events?: StepEvents;
  isOver?: boolean;
  /** Only the handler's own code has one. */
  recorder?: CallRecorder;
  hasWarned?: true;
}

// A bundle may contain a second copy of the SDK, which must see the same scope.
const shared = globalThis as Record<symbol, AsyncLocalStorage<Scope> | undefined>;
export const scopes = (shared[Symbol.for("flowfabric.scopes")] ??= new AsyncLocalStorage<Scope>());

/** Hooks and middleware are not replayed, so their calls are not recorded. */
export function callAsHook<T>(hook: () => T): T {
  const scope = scopes.getStore();
  return scope?.recorder ? scopes.run({ ...scope, recorder: undefined }, hook) : hook();
}
