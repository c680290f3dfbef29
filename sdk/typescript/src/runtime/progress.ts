// A progress report is only informational, so invalid values are corrected instead of failing the run.

import { format } from "node:util";
import type { Invocation } from "./invocation.js";

const warned = new WeakSet<Invocation>();

export function progressFields(run: Invocation, percent: unknown, message: unknown): object {
  const text = message === undefined || message === null ? undefined : format("%s", message);
  const fields = { message: text?.replace(/[\0\p{Surrogate}]/gu, "\ufffd") };
  if (percent === undefined) return fields;
  const rounded = Math.floor(toNumber(percent));
  const clamped = Number.isNaN(rounded) ? undefined : Math.min(Math.max(rounded, 0), 100);
  if (clamped !== rounded && !warned.has(run)) {
    warned.add(run);
    const problem = format("run %s reported the progress %s", run.claim.run, percent);
    const effect = clamped === undefined ? "is ignored" : `counts as ${clamped}`;
    run.host.hooks.warn(`${problem}, which ${effect}. Use a number from 0 to 100.`);
  }
  return { ...fields, percent: clamped };
}

function toNumber(value: unknown): number {
  try {
    return Number(value);
  } catch {
    return NaN;
  }
}
