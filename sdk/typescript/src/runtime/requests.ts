// The steps with which a handler takes a request and replies to it.

import { packFor } from "../client/contract.js";
import { MAX_MESSAGE_BYTES } from "../client/run-messages.js";
import { checkText, type Duration, optionalMs, type Schema, validate } from "../client/values.js";
import { rejectWait } from "./ending.js";
import { type SavedStep, sha256, valueOf } from "./history.js";
import type { Invocation } from "./invocation.js";
import type { Plan } from "./operation.js";

/** A request from `run.request`. Its caller waits until you reply or reject. Only the first answer counts. */
export interface TaskRequest<T = unknown> {
  /** The value that the caller sent. */
  readonly value: T;
  /** Returns a value of up to 64 KiB to the caller. The reply is saved as a step. */
  reply(value?: unknown): Promise<void>;
  /** Throws `RequestRejected` with this reason in the caller. The handler continues. */
  reject(reason: string): Promise<void>;
}

type Options<T> = { timeout?: Duration; schema?: Schema<unknown, T> };
type Answer = () => [fields: object, json?: string];

const MAX_LABEL_BYTES = 128 - "request ".length;
const MAX_REASON_LENGTH = 2000;

/** Every SDK must use these step names. */
export function requestStepName(prefix: "request" | "reply", name: string): string {
  return `${prefix} ${Buffer.byteLength(String(name)) > MAX_LABEL_BYTES ? sha256(name) : name}`;
}

export function planRequest<T>(
  run: Invocation,
  name: string,
  { timeout, schema }: Options<T>,
  openReply: (plan: Plan<void>) => Promise<void>,
): Plan<TaskRequest<T>> {
  checkText(name, "name", 1, 128);
  return {
    kind: "signal",
    takes: "request",
    returnsUnread: true,
    mayWaitForever: timeout === undefined,
    perform: async (step) => {
      const fields = { request: name, duration_ms: optionalMs(timeout, "timeout", true) };
      return run.request("take_request", step, fields);
    },
    read: (step) => readRequest(run, step, name, schema, openReply),
  };
}

/** Returns the request that the wait `step` has taken. */
export function readRequest<T>(
  run: Invocation,
  step: SavedStep,
  name: string,
  schema: Schema<unknown, T> | undefined,
  openReply: (plan: Plan<void>) => Promise<void>,
): TaskRequest<T> | Promise<TaskRequest<T>> {
  const answer = (encode: Answer) => openReply(planReply(run, step.name, encode));
  const toRequest = (value: T): TaskRequest<T> => ({
    value,
    reply: (reply) =>
      answer(() => {
        const { json, types } = packFor(run.definition.spec, reply, "reply", MAX_MESSAGE_BYTES);
        run.host.keys.checkMessageSize(json, "reply");
        return [{ value_types: types }, json];
      }),
    reject: (reason) =>
      answer(() => {
        checkText(reason, "reason", 1);
        return [{ error: { message: reason } }];
      }),
  });
  return schema
    ? validate(schema, valueOf(step), name).then(toRequest, (error) => rejectInvalid(run, step, error))
    : toRequest(valueOf<T>(step));
}

function planReply(run: Invocation, wait: string, encode: Answer): Plan<void> {
  const perform = async (step: SavedStep) => {
    const [fields, json] = encode();
    return run.request("reply", step, { wait, ...fields }, json);
  };
  return { kind: "step", isShared: true, perform, read: (step) => void valueOf(step) };
}

/** The caller gets the error's message as the reason. */
function rejectInvalid(run: Invocation, step: SavedStep, error: unknown): Promise<never> {
  const reason = error instanceof Error ? error.message : String(error);
  const message = reason.slice(0, MAX_REASON_LENGTH).replace(/[\0\p{Surrogate}]/gu, "\ufffd");
  return rejectWait(run, error, step, { message });
}
