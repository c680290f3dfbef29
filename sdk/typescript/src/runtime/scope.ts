import { AsyncLocalStorage } from "node:async_hooks";
import type { Step } from "../options.js";
import type { Invocation } from "./invocation.js";

/** The code that is running: a handler, or one attempt of a step. Each counts its own events. */
export interface Scope {
  /** The handler's `Task`. */
  task: { readonly id: string; readonly tags: Readonly<Record<string, string>> };
  run: Invocation;
  step?: Step;
  emitted: number;
  isOver?: boolean;
  hasWarned?: true;
}

export const scopes = new AsyncLocalStorage<Scope>();
