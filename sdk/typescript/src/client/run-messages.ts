// The caller's side of exposed values and requests.

import { packFor, type TaskSpec } from "./contract.js";
import { inText, inValue } from "./encrypted-parts.js";
import { RequestRejected, RequestUnanswered, TimeoutError } from "./errors.js";
import type { Keyring } from "./keyring.js";
import { unpack } from "./stored-values.js";
import { checkOptions, checkText, type Duration, milliseconds, optionalMs } from "./values.js";

export const MAX_MESSAGE_BYTES = 65_536;

/** The options of `run.value`. */
export interface ValueOptions {
  /** How long to wait for a first value or the end of the run. By default, the call doesn't wait. */
  timeout?: Duration;
  signal?: AbortSignal;
}

/** The options of `run.request`. */
export interface RequestOptions {
  /** An idempotency key. Repeating it waits for or returns the same reply. Defaults to a random key. */
  key?: string;
  /** How long to wait for the reply. Defaults to 30 seconds. */
  timeout?: Duration;
  signal?: AbortSignal;
}

type Query = Record<string, string | undefined>;
/** One request to a route of the run. With a deadline, it is a long poll. */
export type Poll = { suffix: string; query?: Query; body?: string; deadline?: number; signal?: AbortSignal };
export type Response = { value?: unknown; value_types?: unknown; finished?: boolean; status?: string; reason?: string };

export interface Target {
  spec?: TaskSpec;
  keys: Keyring;
  poll(poll: Poll): Promise<Response>;
}

export async function readValue(run: Target, name: string, options: ValueOptions): Promise<unknown> {
  checkText(name, "name", 1, 128);
  checkOptions(options, ["timeout", "signal"]);
  const timeoutMs = optionalMs(options.timeout, "timeout");
  const deadline = timeoutMs === undefined ? undefined : Date.now() + timeoutMs;
  const poll = { suffix: `/values/${encodeURIComponent(name)}`, deadline, signal: options.signal };
  for (;;) {
    const found = await run.poll(poll);
    await run.keys.decrypt(inValue(found, "value", `value ${name}`));
    if ("value" in found) return unpack(found.value, found.value_types, name);
    if (deadline === undefined || found.finished) return undefined;
    if (Date.now() >= deadline) throw timedOut(`the run has not exposed "${name}" yet`);
  }
}

/** Each poll sends the whole request, so it is stored again if a database failover has lost it. */
export async function sendRequest(run: Target, name: string, value: unknown, options: RequestOptions) {
  const { key = crypto.randomUUID(), timeout = "30s", signal } = options;
  checkText(name, "name", 1, 128);
  checkText(key, "key", 1, 256);
  checkOptions(options, ["key", "timeout", "signal"]);
  const packed = packFor(run.spec, value, "value", MAX_MESSAGE_BYTES);
  const { json: body = "", types } = await run.keys.encryptMessage(packed, "value");
  const query = { key, value_types: types ? JSON.stringify(types) : undefined };
  const deadline = Date.now() + milliseconds(timeout, "timeout");
  const poll = { suffix: `/requests/${encodeURIComponent(name)}`, query, body, deadline, signal };
  do {
    const reply = await run.poll(poll);
    await run.keys.decrypt([...inValue(reply, "value", "reply"), ...inText(reply, "reason", "reply")]);
    const { status, reason = "" } = reply;
    if (status === "replied") return unpack(reply.value, reply.value_types, "reply");
    if (status === "rejected") throw new RequestRejected(reason, { code: "request_rejected", field: name });
    if (status === "unanswered") throw new RequestUnanswered(reason, { code: "request_unanswered", field: name });
  } while (Date.now() < deadline);
  throw timedOut(`the run has not replied to "${name}" yet`, `to keep waiting, repeat the call with the key "${key}"`);
}

const timedOut = (problem: string, advice?: string) =>
  new TimeoutError(problem, { code: "timeout", field: "timeout", advice });
