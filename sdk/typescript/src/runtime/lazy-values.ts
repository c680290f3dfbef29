// Does the work that a step's result still holds, by awaiting its promises and consuming its iterators.

import { isMap, isSet } from "node:util/types";
import { BadValue } from "../client/errors.js";
import { markHandled } from "../client/hooks.js";
import { annotateFailure } from "../retries.js";

const ITERATOR = /^(\w*Generator|.*Iterator( Helper)?)$/;
/** An endless generator would otherwise exhaust the worker's memory. */
const MAX_ITEMS = 1_000_000;

/**
 * Returns the value of each promise and the items of each iterator in `result`, which stays unchanged. Class instances
 * are not searched, because their promises may never settle. A failure is thrown only after the other work has
 * finished, so that a retry doesn't overlap with it.
 */
export async function resolveLazyValues(result: unknown, step: string, signal: AbortSignal) {
  const resolved = new Map<unknown, unknown>();
  const seen = new Set<unknown>();
  const pending: Promise<unknown>[] = [];

  function visit(value: unknown): void {
    if (typeof value !== "object" || value === null || seen.has(value)) return;
    seen.add(value);
    const kind = kindOf(value);
    if (kind === "container") return partsOf(value).forEach(visit);
    if (!kind) return;
    const work = kind === "promise" ? awaitPromise(value as PromiseLike<unknown>) : consume(value as Iterable<unknown>);
    pending.push(markHandled(work.then((outcome) => resolved.set(value, outcome))));
  }

  async function awaitPromise(promise: PromiseLike<unknown>): Promise<unknown> {
    const value = await promise;
    visit(value);
    return value;
  }

  async function consume(iterator: Iterable<unknown> | AsyncIterable<unknown>): Promise<unknown[]> {
    const items: unknown[] = [];
    const add = (item: unknown) => {
      signal.throwIfAborted();
      if (items.push(item) > MAX_ITEMS) throw tooManyItems(step);
      visit(item);
    };
    if (Symbol.asyncIterator in iterator) for await (const item of iterator) add(item);
    else for (const item of iterator) add(item);
    return items;
  }

  visit(result);
  const errors: unknown[] = [];
  for (const work of pending) await work.catch((error: unknown) => errors.push(error)); // the list can still grow
  if (errors.length > 0) throw errors[0];
  return resolved;
}

function kindOf(value: object): "promise" | "iterator" | "container" | undefined {
  try {
    if ("toJSON" in value) return undefined;
    const tag = Object.prototype.toString.call(value).slice(8, -1);
    if (tag === "Array" || tag === "Map" || tag === "Set") return "container";
    if (tag === "Object") return Object.getPrototypeOf(Object.getPrototypeOf(value) ?? value) ? undefined : "container";
    if (typeof (value as PromiseLike<unknown>).then === "function") return "promise";
    return ITERATOR.test(tag) ? "iterator" : undefined;
  } catch {
    return undefined; // the placeholder of an omitted result throws on every use
  }
}

/** Calls no getters, because they can throw. */
function partsOf(container: object): unknown[] {
  if (isMap(container) || isSet(container)) return [...container.values()];
  return Object.keys(container).map((name): unknown => Object.getOwnPropertyDescriptor(container, name)?.value);
}

function tooManyItems(step: string): BadValue {
  const problem = `the step returned an iterator with more than ${MAX_ITEMS} items`;
  return annotateFailure(new BadValue(step, problem, "iterate over it inside the step"), { retryable: false });
}
