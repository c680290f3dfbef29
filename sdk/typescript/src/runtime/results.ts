// Converts the result of a step or a run. The work is done, so parts that cannot be stored are omitted with a warning.

import { BadValue } from "../client/errors.js";
import { pack, type Packed } from "../client/stored-values.js";
import { pathPart } from "../client/values.js";
import type { Invocation } from "./invocation.js";
import { resolveLazyValues } from "./lazy-values.js";

const LAZY = /(instance of|\[object) (Promise|\w*Generator)/;

/**
 * Returns a function that gives a step's result in its stored form. Only a result that cannot be stored as it is can
 * hold promises or iterators, so other results are neither searched nor awaited.
 */
export function finishStepResult(run: Invocation, value: unknown, step: string, controller: AbortController) {
  try {
    const packed = pack(value, step, { values: run.definition.options.values, guardsGetters: true });
    return () => packed;
  } catch {
    const resolving = resolveLazyValues(value, step, controller.signal);
    return resolving.then((resolved) => () => packResult(run, value, step, resolved));
  }
}

/** Without `step`, the value is the run's result. */
export function packResult(
  { host, definition, claim }: Invocation,
  value: unknown,
  step?: string,
  resolved?: Map<unknown, unknown>,
): Packed {
  const omitted: Error[] = [];
  const onOmit = (error: Error) => void omitted.push(error);
  const packed = pack(value, step ?? "result", {
    values: definition.options.values,
    guardsGetters: true,
    onOmit,
    resolved,
  });
  if (omitted.length === 0) return packed;
  if (!step && omitted.some(({ message }) => LAZY.test(message))) rejectUnfinishedWork(value, "result", new Set());
  const parts = omitted.length > 1 ? `${omitted.length} parts` : "a part";
  const { message } = omitted[0]!;
  host.hooks.warn(`${step ? "a step of " : ""}run ${claim.run} is saved without ${parts} of its result. ${message}`);
  return packed;
}

/** Completing after `return items.map(async …)` would abandon that work. Class instances are not searched. */
function rejectUnfinishedWork(value: unknown, path: string, seen: Set<unknown>): void {
  if (typeof value !== "object" || value === null || seen.has(value)) return;
  seen.add(value);
  const kind = LAZY.exec(Object.prototype.toString.call(value))?.[2];
  if (kind) throw new BadValue(path, `an instance of ${kind} cannot be stored as JSON`, "await or consume it first");
  const isArray = Array.isArray(value);
  if (!isArray && Object.getPrototypeOf(Object.getPrototypeOf(value) ?? value)) return;
  for (const [name, field] of Object.entries(Object.getOwnPropertyDescriptors(value))) {
    rejectUnfinishedWork(field.value, path + pathPart(isArray ? Number(name) : name), seen);
  }
}
