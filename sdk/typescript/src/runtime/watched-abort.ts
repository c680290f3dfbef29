// Finds out whether code may have noticed an abort. Such code may have returned early, so its result must not be saved.

import { getEventListeners } from "node:events";

let isReliable: boolean | undefined;

/** Aborts the controller. The returned function reports whether any code may have noticed that since. */
export function abortAndWatch(controller: AbortController, reason?: unknown): () => boolean {
  if ((isReliable ??= canWatch())) return watch(controller, reason);
  controller.abort(reason);
  return () => true;
}

/** `AbortSignal.any` adds no listener and calls no getter, so this watches the signal's internal fields. */
function watch(controller: AbortController, reason?: unknown): () => boolean {
  const { signal } = controller;
  const field = (name: string) => Object.getOwnPropertySymbols(signal).find((key) => key.description === name)!;
  const hasDependents = Reflect.get(signal, field("kDependantSignals")) !== undefined;
  let isNoticed = hasDependents || getEventListeners(signal, "abort").length > 0;
  controller.abort(reason);
  // `aborted`, `reason` and `throwIfAborted` read this field too.
  Object.defineProperty(signal, field("kAborted"), { get: () => (isNoticed = true) });
  return () => isNoticed;
}

/** Other runtimes observe signals in native code, and Node's internal fields may change. */
function canWatch(): boolean {
  if (process.versions.bun || process.versions.deno) return false;
  try {
    const [before, after, polled] = [new AbortController(), new AbortController(), new AbortController()];
    const [isNoticedAfter, isPollNoticed] = [watch(after), watch(polled)];
    for (const { signal } of [before, after]) AbortSignal.any([signal]);
    return watch(before)() && isNoticedAfter() && polled.signal.aborted && isPollNoticed();
  } catch {
    return false; // a test environment such as jsdom has replaced AbortController
  }
}
