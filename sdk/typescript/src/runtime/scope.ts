import { AsyncLocalStorage } from "node:async_hooks";
import type { Step } from "../step-options.js";
import type { Task } from "../task.js";
import type { Invocation } from "./invocation.js";

/** The code that is running: a handler, or one attempt of a step. Each counts its own events. */
export interface Scope {
  readonly task: Task;
  readonly run: Invocation;
  readonly step?: Step;
  isOver?: boolean;
  hasWarned?: boolean;
  emitted: number;
}

export const scopes = new AsyncLocalStorage<Scope>();
