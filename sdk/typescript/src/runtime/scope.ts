import { AsyncLocalStorage } from "node:async_hooks";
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
  /** A hook or middleware has inherited the handler's scope. */
  isHook?: true;
  hasWarned?: true;
}

// A bundle may contain a second copy of the SDK, which must see the same scope.
const shared = globalThis as Record<symbol, AsyncLocalStorage<Scope> | undefined>;
export const scopes = (shared[Symbol.for("flowfabric.scopes")] ??= new AsyncLocalStorage<Scope>());

/** A hook is not replayed, so its calls are not recorded. */
export function callAsHook<T>(hook: () => T): T {
  const scope = scopes.getStore();
  return scope && !scope.step ? scopes.run({ ...scope, isHook: true }, hook) : hook();
}
