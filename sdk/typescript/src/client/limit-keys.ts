// Derives the keys of `limitBy` from an input, as the server does for an input that it can read.

import { parseJson, stringifyJson } from "./json.js";
import type { Cipher } from "./web-cipher.js";

export const limitPointers = (spec: { limitBy?: Record<string, string> }) => Object.values(spec.limitBy ?? {});

/** Returns the key for each JSON pointer. A part that is not a valid key is replaced by its hash. */
export function limitKeys(json: string, pointers: readonly string[], cipher: Cipher): Record<string, string> {
  const input = parseJson(json);
  const keys: Record<string, string> = {};
  for (const pointer of pointers) {
    const part = pointer.split("/").slice(1).reduce(follow, input);
    const text = typeof part === "string" && !/\p{Surrogate}/u.test(part) ? part : stringifyJson(part)!;
    const isValid = text !== "*" && /^[!-~\x80-\uffff]+$/.test(text) && new TextEncoder().encode(text).length <= 128;
    if (isValid) keys[pointer] = text;
    else if (cipher.sha256) keys[pointer] = `sha256-${cipher.sha256(text).slice(0, 32)}`;
  }
  return keys;
}

function follow(value: unknown, token: string): unknown {
  const name = token.replaceAll("~1", "/").replaceAll("~0", "~");
  const exists = typeof value === "object" && value && Object.prototype.propertyIsEnumerable.call(value, name);
  return exists ? (value as Record<string, unknown>)[name] : null;
}
