// Starts child runs.

import { isDeepStrictEqual } from "node:util";
import { inValue } from "../client/encrypted-parts.js";
import { decode } from "../client/values.js";
import type { SavedStep } from "./history.js";
import type { Invocation } from "./invocation.js";

export type ChildRequest = readonly [fields: object, json: string | undefined];

/** A retry resumes a child whose input is unchanged. The server can't compare an encrypted input with a plain one. */
export async function startChild(run: Invocation, step: SavedStep, [fields, json]: ChildRequest): Promise<unknown> {
  if (!run.claim.retried) return run.request("start_child", step, fields, json);
  const send = (compare_input: string) => run.request("start_child", step, { ...fields, compare_input }, json);
  const result = await send("ask");
  const stored = { input: result.stored_input ?? null };
  if (result.step || run.outcome || !run.decrypt(inValue(stored, "input"))) return result;
  return send(isDeepStrictEqual(stored.input, decode(json) ?? null) ? "same" : "different");
}
