// Compares inputs field by field, to recognize a call or a child whose input has changed in a replay.

import { stringifyJson } from "../client/json.js";

const MAX_DEPTH = 3;
const MAX_FIELDS = 64;

/** A string that stands for each field's value, by the field's path. */
export type Fields = Record<string, string>;

/** `summarize` receives the JSON of each field. An array is a single field. */
export function fieldsOfInput(input: unknown, summarize = (json: string) => json): Fields {
  const fields: [string, string][] = [];
  const add = (value: unknown, path: string, depth: number) => {
    if (fields.length >= MAX_FIELDS) return;
    if (typeof value !== "object" || value === null || Array.isArray(value) || depth === MAX_DEPTH) {
      fields.push([path, summarize(stringifyJson(value) ?? "null")]);
    } else {
      for (const name of Object.keys(value).sort()) add(value[name as keyof object], `${path}/${name}`, depth + 1);
    }
  };
  add(input, "", 0);
  return Object.fromEntries(fields);
}

/** Whether one input is the other with additional fields, as after a deploy. */
export function differOnlyInShape(first: Fields, second: Fields): boolean {
  let shared = 0;
  for (const path in first) {
    if (second[path] === undefined) continue;
    if (second[path] !== first[path]) return false;
    shared++;
  }
  const sizes = [Object.keys(first).length, Object.keys(second).length];
  return shared > 0 && shared === Math.min(...sizes) && shared < Math.max(...sizes);
}
