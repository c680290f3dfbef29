// Finds out whether code may have noticed an abort. Such code may have returned early, so its result must not be saved.

import { getEventListeners } from "node:events";

let isReliable: boolean | undefined;

/** Aborts the controller. The returned function reports whether any code may have noticed that since. */
export function abortAndWatch(controller: AbortController, reason?: unknown): () => boolean {
  if ((isReliable ??= canWatch())) return watch(controller, reason);
  controller.abort(reason);
  return () => true;
}

function watch(controller: AbortController, reason?: unknown): () => boolean {
  const { signal } = controller;
  // AbortSignal.any adds no listener, but a hidden property.
  const hasDependents = Reflect.ownKeys(signal).length !== Reflect.ownKeys(new AbortController().signal).length;
  let isNoticed = hasDependents || getEventListeners(signal, "abort").length > 0;
  controller.abort(reason);
  for (const name of ["aborted", "reason", "throwIfAborted"] as const) {
    const value: unknown = Reflect.get(signal, name);
    const get = () => {
      isNoticed = true;
      return value;
    };
    Object.defineProperty(signal, name, { get, configurable: true });
  }
  return () => isNoticed;
}

/** Other runtimes observe signals in native code, and Node's `AbortSignal.any` may change. */
function canWatch(): boolean {
  if (process.versions.bun || process.versions.deno) return false;
  try {
    const [before, after] = [new AbortController(), new AbortController()];
    const isNoticedAfter = watch(after);
    for (const { signal } of [before, after]) AbortSignal.any([signal]);
    return watch(before)() && isNoticedAfter();
  } catch {
    return false; // a test environment such as jsdom has replaced AbortController
  }
}
