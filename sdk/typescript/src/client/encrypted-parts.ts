// Finds the encrypted parts of the server's responses. A keyring then replaces them in place.

import { DecryptionFailed, type StoredError } from "./errors.js";
import { parseJson } from "./json.js";
import type { Encrypted, Keyring } from "./keyring.js";

type Fields = Record<string, unknown>;

const ENVELOPE = /^(Rejected: )?\{"\$jwe":"([^"]*)"\}$/; // the prefix is on the step of a rejected request
const CLASS_NAME = String.raw`(?!\d)(?:[\w<>.\x80-\uffff]*\.)?([\w<>\x80-\uffff]+)(?:: |(?=\n)|$)`;
const STACK_START = /\n(?: {2}File "| {4}at |caused by: |while handling: |also: )/;

function inField(holder: object, name: string, field: string): Encrypted[] {
  const stored = (holder as Fields)[name] as Fields | undefined;
  if (typeof stored?.$jwe !== "string" || Object.keys(stored).length > 1) return [];
  return [{ field, compact: stored.$jwe, replace: (json) => ((holder as Fields)[name] = parseJson(json)) }];
}

/** A value, and the types beside it. */
export function inValue(holder: object, name: "input" | "result" | "value", field: string = name): Encrypted[] {
  const parts = inField(holder, name, field);
  return parts.length > 0 ? parts.concat(inField(holder, `${name}_types`, field)) : parts;
}

export function inText(holder: object, name: string, field: string, then?: (text: string) => void): Encrypted[] {
  const stored = (holder as Fields)[name];
  const [, prefix = "", compact] = (typeof stored === "string" && ENVELOPE.exec(stored)) || [];
  const replace = (text: string) => {
    (holder as Fields)[name] = prefix + text;
    then?.(text);
  };
  return compact === undefined ? [] : [{ field, compact, replace }];
}

/** The server composes the input of a failure handler from the values of the failed run. */
export function inInput(run: { task?: string; input?: unknown }): Encrypted[] {
  const failure = run.input as { message?: string; error_type?: string } | undefined;
  if (!run.task?.endsWith(".after_failure") || typeof failure?.message !== "string") return inValue(run, "input");
  const message = inText(failure, "message", "error", (text) => {
    ({ type: failure.error_type, message: failure.message } = findOriginal(failure.error_type, text));
  });
  // A damaged value may be why the run has failed, and must not stop its handler.
  return [...message, ...inValue(failure, "input")].map((part) => ({ ...part, mayBeDamaged: true }));
}

export function inStep(step: { name: string; error?: StoredError }, name: "value" | "result"): Encrypted[] {
  const [stored, field] = [(step as Fields)[name], `step ${step.name}`];
  let parts = inValue(step, name, field);
  if (Array.isArray(stored) && step.name.startsWith("signals ")) {
    parts = stored.flatMap((_, index) => inField(stored, String(index), field));
  } else if (typeof stored === "string" && step.name.startsWith("reply ")) {
    parts = inText(step, name, field);
  }
  return step.error ? parts.concat(inFailure(step)) : parts;
}

/** Also adds the error's `original`, which the server derives only from a plain message. */
export function inFailure(holder: { error?: StoredError }): Encrypted[] {
  const { error = {} } = holder;
  const message = inText(error, "message", "error", (text) => (error.original = findOriginal(error.type, text)));
  return [...message, ...inField(error, "details", "error"), ...inText(holder, "reason", "error")];
}

/** Decrypts a run's error if possible. Reading the status needs no key. */
export async function decryptDescription(keys: Keyring, run: { error?: StoredError; reason?: string }) {
  try {
    await keys.decrypt(inFailure(run));
    return run;
  } catch (error) {
    if (!(error instanceof DecryptionFailed)) throw error;
    const { message } = error;
    return { ...run, error: { type: run.error?.type, message }, reason: run.reason && message };
  }
}

/** Removes the class name, the stack trace and the parents' prefixes, like src/op/child/original_error.c. */
function findOriginal(type: string | undefined, message: string): StoredError {
  let found = new RegExp(`^${CLASS_NAME}`).exec(message);
  if (found?.[1] !== type) found = null;
  while (found) {
    [type, message] = [found[1], message.slice(found[0].length)];
    found = type === "StepFailed" ? new RegExp(`^[^\\n]*?: ${CLASS_NAME}`).exec(message) : null;
  }
  return { type, message: message.split(STACK_START, 1)[0] };
}
