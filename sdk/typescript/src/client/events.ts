// Published events. The server has the same limits for their names and subjects.

import { recordCall, UNSENT_ID } from "./call-recorder.js";
import type { Connection } from "./connection.js";
import { BadValue } from "./errors.js";
import { pack, type Packed } from "./stored-values.js";
import { currentTraceparent } from "./tracing.js";
import { checkChoice, checkCount, checkOptions, checkText, type ValueMode, withField } from "./values.js";

/** Options of `publish`. */
export interface PublishOptions {
  /** What the event is about, such as `"user-7"`. `task.listen` and `cancelOn` match it exactly. */
  subject?: string;
  /** Publishing the same name, subject and key again returns the first event's ID, for 7 days. */
  key?: string;
  /** With `"rich"`, the value can contain dates, BigInts, maps, sets and bytes. */
  values?: ValueMode;
}

const SUBJECT_TAG = "ff.subject";
const MAX_SUBJECT_BYTES = 256;
const CONTROL_CHARACTER = /[^ -~\x80-\uffff]/;
export const MAX_EVENT_NAME_BYTES = 128;

function checkPrintable(text: string, field: string, least: number, most: number): string {
  checkText(text, field, least, most);
  if (!CONTROL_CHARACTER.test(text)) return text;
  throw new BadValue(field, `${JSON.stringify(text)} is not valid`, "remove the control characters");
}

export const checkEventName = (name: string, field = "name") => checkPrintable(name, field, 1, MAX_EVENT_NAME_BYTES);

export const checkSubject = (subject: string | undefined) =>
  subject === undefined ? undefined : checkPrintable(subject, "subject", 0, MAX_SUBJECT_BYTES);

/** A value that cannot be a subject is a plain tag. */
export function subjectOf(tags: Readonly<Record<string, string>>): string {
  const value = tags[SUBJECT_TAG] ?? "";
  return CONTROL_CHARACTER.test(value) || new TextEncoder().encode(value).length > MAX_SUBJECT_BYTES ? "" : value;
}

/** Undefined without any events, which keeps the field out of the definition's hash. */
export function subscriptions(names: string | readonly string[] = [], field: string): string[] | undefined {
  const unique = [...new Set([names].flat().map((name) => checkEventName(name, field)))].sort();
  return checkCount(unique.length, `${field}.length`, 0, 16) > 0 ? unique : undefined;
}

export function withSubject(tags: Record<string, string> | undefined, subject: string | undefined) {
  const checked = checkSubject(subject);
  return checked ? { ...tags, [SUBJECT_TAG]: checked } : tags;
}

export async function publish(connection: Connection, name: string, value: unknown, options: PublishOptions) {
  checkOptions(options, ["subject", "key", "values"]);
  checkChoice(options.values, "values", ["json", "rich"]);
  if (options.key !== undefined) checkText(options.key, "key", 1, 256);
  const packed = pack(value, "value", { values: options.values, maxBytes: 65_536 });
  const target = `publish ${name}${options.subject ? ` ${options.subject}` : ""}`;
  const call = { target, key: options.key, json: packed.json };
  return recordCall(call, () => sendEvent(connection, name, packed, options), UNSENT_ID);
}

async function sendEvent(connection: Connection, name: string, packed: Packed, options: PublishOptions) {
  const { json, types } = await connection.keys.encryptMessage(packed, "value");
  const fields = {
    name: checkEventName(name),
    subject: checkSubject(options.subject),
    key: options.key,
    request_id: crypto.randomUUID(),
    value_types: types,
    trace: currentTraceparent(),
    run: connection.currentRunId(),
  };
  const body = withField(JSON.stringify(fields), "value", json);
  return (await connection.call<{ id: string }>({ path: "/v1/publish", body })).id;
}
