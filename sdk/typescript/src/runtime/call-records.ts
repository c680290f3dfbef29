// The saved form of a call outside steps, and the rules that match a replay's calls to the saved ones.

import type { OutgoingCall } from "../client/call-recorder.js";
import { parseJson } from "../client/json.js";
import { sha256 } from "./history.js";
import { differOnlyInShape, type Fields, fieldsOfInput } from "./input-fields.js";

const HOUR_MS = 3_600_000;
const TIMES = /\d{4}-\d\d-\d\d[T ]\d\d:\d\d(?::\d\d(?:\.\d+)?)?(?:Z|[+-]\d\d:?\d\d)?|(?<![\d.])\d{10,19}(?:\.\d+)?/g;

export interface CallRecord {
  target: string;
  key?: string;
  digest: string;
  timeless_digest: string;
  /** The digests of the input's fields, without times. A call with a key needs none. */
  fields?: Fields;
  /** The highest seq that the handler had received. */
  after: number;
  result?: unknown;
}

/** `createdAt` is when the calling run was created. */
export function describeCall(
  { target, key, json = "null" }: OutgoingCall,
  after: number,
  createdAt: number,
): CallRecord {
  const blankTimes = (text: string) => text.replace(TIMES, (time) => (isTime(time, createdAt) ? "" : time));
  const [digest, timeless] = [digestOf(json), blankTimes(json)];
  const timeless_digest = timeless === json ? digest : digestOf(timeless);
  if (key) return { target, key, digest, timeless_digest, after };
  const fields = fieldsOfInput(parseJson(json), (field) => sha256(blankTimes(field)).slice(0, 8));
  return { target, digest, timeless_digest, fields, after };
}

/** `text` is an ISO date and time, or a number. A number must be a time during the run, in s, ms, µs or ns since 1970. */
function isTime(text: string, createdAt: number): boolean {
  if (text[4] === "-") return true;
  const [earliest, latest] = [Math.min(createdAt, Date.now()) - HOUR_MS, Math.max(createdAt, Date.now()) + HOUR_MS];
  return [1e3, 1, 1e-3, 1e-6].map((unitMs) => Number(text) * unitMs).some((ms) => ms >= earliest && ms <= latest);
}

/** Each record is used once, and the oldest match wins. */
export class SavedCalls {
  /** The unused records under each of their labels. */
  readonly #unused = new Map<string, Set<CallRecord>>();
  /** All records without a key, by their `placeOf`. */
  readonly #byPlace = new Map<string, Set<CallRecord>>();
  readonly #identifyingPaths = new Map<string, string[]>();

  constructor(records: CallRecord[]) {
    for (const record of records) {
      for (const label of labelsOf(record)) addTo(this.#unused, label, record);
      if (!record.key) addTo(this.#byPlace, placeOf(record), record);
    }
  }

  takeEqual(call: CallRecord): CallRecord | undefined {
    return this.#take(exactLabel(call));
  }

  takeEqualWithoutTimes(call: CallRecord): CallRecord | undefined {
    return this.#take(timelessLabel(call));
  }

  takeReshaped(call: CallRecord): CallRecord | undefined {
    return this.#take(targetLabel(call), ({ fields = {} }) => differOnlyInShape(call.fields!, fields));
  }

  /** Takes a record of which the call may be a changed form. A call that resembles none is for a new row of a loop. */
  takeAmbiguous(call: CallRecord): CallRecord | undefined {
    const place = placeOf(call);
    const records = this.#byPlace.get(place);
    if (!records) return undefined;
    const paths = this.#identifyingPaths.get(place) ?? findIdentifyingPaths([...records]);
    this.#identifyingPaths.set(place, paths);
    const resembles = ({ fields = {} }: CallRecord) =>
      2 * paths.filter((path) => fields[path] === call.fields![path]).length >= paths.length;
    return this.#take(place, resembles);
  }

  #take(label: string, matches?: (record: CallRecord) => boolean): CallRecord | undefined {
    for (const record of this.#unused.get(label) ?? []) {
      if (matches && !matches(record)) continue;
      for (const one of labelsOf(record)) this.#unused.get(one)!.delete(record);
      return record;
    }
    return undefined;
  }
}

/** Returns the fields whose values differ among the records. A single record has none, so every call resembles it. */
function findIdentifyingPaths(records: CallRecord[]): string[] {
  const paths = new Set(records.flatMap(({ fields = {} }) => Object.keys(fields)));
  return [...paths].filter((path) => records.some(({ fields }) => fields?.[path] !== records[0]!.fields?.[path]));
}

const digestOf = (json: string) => sha256(json).slice(0, 32);
const placeOf = ({ target, after }: CallRecord) => `place\0${target}\0${after}`;
const targetLabel = ({ target }: CallRecord) => `target\0${target}`;
const timelessLabel = ({ target, timeless_digest }: CallRecord) => `timeless\0${target}\0${timeless_digest}`;
const exactLabel = ({ target, key, digest }: CallRecord) =>
  key ? `key\0${target}\0${key}` : `input\0${target}\0${digest}`;
const labelsOf = (record: CallRecord) =>
  (record.key ? [exactLabel] : [exactLabel, timelessLabel, targetLabel, placeOf]).map((labelOf) => labelOf(record));

function addTo(sets: Map<string, Set<CallRecord>>, label: string, record: CallRecord): void {
  sets.set(label, (sets.get(label) ?? new Set<CallRecord>()).add(record));
}
