// Starts child runs, and helps the server to notice that their inputs have changed.

import { createHash } from "node:crypto";
import { isDeepStrictEqual } from "node:util";
import { inValue } from "../client/encrypted-parts.js";
import { decode } from "../client/values.js";
import { type SavedStep, stepId } from "./history.js";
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

/**
 * Returns the function that starts a child of a group. Children are matched by index, so the server warns if the digest
 * of the inputs differs from that of an earlier invocation.
 */
export function prepareGroup(
  run: Invocation,
  name: string,
  requests: ReadonlyMap<string, ChildRequest>,
  concurrency = Infinity,
) {
  const group_size = concurrency < requests.size ? requests.size : undefined;
  const inputs_digest = requests.size > 1 ? digestOf(run, requests.values()) : undefined;
  const requestOf = (key: string): ChildRequest => {
    const [fields, json] = requests.get(key)!;
    return [{ ...fields, inputs_digest, group_size, reopens: true }, json];
  };
  for (const key of inputs_digest ? requests.keys() : []) {
    const saved = run.history.steps.get(stepId({ name, key }))?.inputs_digest;
    if (!saved) continue;
    const [fields, json] = requestOf(key);
    if (saved !== inputs_digest) void run.post("start_child", { ...fields, name, key }, json);
    break;
  }
  return (step: SavedStep) => startChild(run, step, requestOf(step.key));
}

function digestOf({ claim, host }: Invocation, requests: Iterable<ChildRequest>): string {
  const hash = createHash("sha256");
  for (const [, json = "null"] of requests) hash.update(`${json}\n`);
  const plain = hash.digest("hex");
  const [keyId, digest] = host.keys.encrypts ? host.keys.keyedDigest(`${claim.run}\0${plain}`) : ["", plain];
  return `${keyId}:${digest.slice(0, 16)}`;
}
