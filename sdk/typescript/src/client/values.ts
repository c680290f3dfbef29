// Checks and converts the values that users pass: JSON, durations, counts, texts and options.

import { withDates } from "./dates.js";
import { BadValue } from "./errors.js";
import { isLargeInteger, parseJson, stringifyJson } from "./json.js";

type Scalar = string | number | boolean | null | undefined | void;
type Plain = Scalar | readonly Plain[] | { readonly [name: string]: Plain };
type Method = (...args: never[]) => unknown;
type Unstorable = bigint | symbol | Method | ReadonlyMap<unknown, unknown> | ReadonlySet<unknown> | ArrayBufferView;

/** Takes the place of a type that JSON cannot carry, so that using the value is a compile error. */
export interface NotJson {
  readonly "this value cannot be stored as JSON": never;
}

/** The type that a `T` has after it was saved. For example, a `Date` becomes a string. */
export type Json<T> = unknown extends T
  ? T
  : T extends Plain
    ? T
    : T extends { toJSON(): infer Converted }
      ? Converted
      : T extends Unstorable
        ? NotJson
        : T extends Promise<infer Value>
          ? Json<Value>
          : T extends IterableIterator<infer Item> | AsyncIterableIterator<infer Item>
            ? Json<Item>[]
            : T extends readonly unknown[]
              ? { [Index in keyof T]: Json<T[Index]> }
              : { [Name in keyof T as T[Name] extends Method ? never : Name]: Json<T[Name]> };

/** The type that a `T` has after it was saved with `values: "rich"`. */
export type Rich<T> = unknown extends T
  ? T
  : T extends Plain | Date | bigint | Uint8Array | ArrayBuffer
    ? T
    : T extends ReadonlyMap<infer Key, infer Value>
      ? Map<Rich<Key>, Rich<Value>>
      : T extends ReadonlySet<infer Item>
        ? Set<Rich<Item>>
        : T extends { toJSON(): infer Converted }
          ? Converted
          : T extends Unstorable
            ? NotJson
            : T extends Promise<infer Value>
              ? Rich<Value>
              : T extends IterableIterator<infer Item> | AsyncIterableIterator<infer Item>
                ? Rich<Item>[]
                : T extends readonly unknown[]
                  ? { [Index in keyof T]: Rich<T[Index]> }
                  : { [Name in keyof T as T[Name] extends Method ? never : Name]: Rich<T[Name]> };

/** `"rich"` restores dates, BigInts, maps, sets and bytes. `"json"` gives a value as JSON has it. */
export type ValueMode = "json" | "rich";

/** The type that a `T` has after a task with that `values` option has saved it. */
export type Stored<T, Values> = [Values] extends ["rich"] ? Rich<T> : Json<T>;

/** A validator that implements [Standard Schema](https://standardschema.dev), such as those of Zod and Valibot. */
export interface Schema<Input = unknown, Output = Input> {
  readonly "~standard": {
    readonly validate: (value: unknown) => Validation<Output> | Promise<Validation<Output>>;
    readonly types?: { readonly input: Input; readonly output: Output } | undefined;
  };
}

type Issue = { readonly message: string; readonly path?: readonly (PropertyKey | { key: PropertyKey })[] | undefined };
type Validation<T> = { readonly value: T; readonly issues?: undefined } | { readonly issues: readonly Issue[] };

export async function validate<T>(schema: Schema<unknown, T>, value: unknown, field: string): Promise<T> {
  const result = await schema["~standard"].validate(value);
  if (!result.issues) return result.value;
  const revived = withDates(value, result.issues);
  if (revived) return validate(schema, revived, field);
  const { message = "invalid", path = [] } = result.issues[0] ?? {};
  const place = path.map((part) => pathPart(typeof part === "object" ? part.key : part)).join("");
  throw new BadValue(field + place, message, "pass a value that fits the schema");
}

type Visitor = (object: object) => void;

/** Like `JSON.stringify`, but rejects values that it would change. Returns undefined for undefined. */
export function encode(value: unknown, field: string, maxBytes = Infinity, visit?: Visitor): string | undefined {
  check(value, field, [], visit);
  const text = stringifyJson(value);
  if (text && text.length * 3 > maxBytes && byteLength(text) > maxBytes) {
    const problem = `the value is ${byteLength(text)} bytes of JSON, and the limit is ${maxBytes}`;
    throw new BadValue(field, problem, "store large data elsewhere, and pass its location");
  }
  return text;
}

export function decode(text: string | undefined): unknown {
  return text === undefined ? undefined : parseJson(text);
}

/** Adds a field whose value is JSON text already to the text of an object that is not empty. */
export function withField(object: string, name: string, json: string | undefined): string {
  return json === undefined ? object : `${object.slice(0, -1)},"${name}":${json}}`;
}

const MAX_KEY_BYTES = 256;
const byteLength = (text: string) => new TextEncoder().encode(text).length;

/** The server stores UTF-8 without NUL, and its limits count bytes. */
export function checkText(text: unknown, field: string, least = 0, most = 65_536): void {
  const isText = typeof text === "string" && !/[\0\p{Surrogate}]/u.test(text);
  if (isText && text.length >= least && (text.length * 3 <= most || byteLength(text) <= most)) return;
  const problem = `${JSON.stringify(String(text).slice(0, 60))} is not valid`;
  throw new BadValue(field, problem, `use ${least} to ${most} bytes of text`);
}

/** The server rejects a long key with the same code, but its message doesn't name the option. */
export function checkKeyLength(key: unknown): void {
  if (typeof key !== "string" || key.length * 3 <= MAX_KEY_BYTES || byteLength(key) <= MAX_KEY_BYTES) return;
  const problem = `${JSON.stringify(key.slice(0, 60))}… is ${byteLength(key)} bytes, and the limit is ${MAX_KEY_BYTES}`;
  throw new BadValue("key", problem, "use a hash of the value, such as its SHA-256 in hex", "invalid_input");
}

function check(value: unknown, path: string, parents: unknown[], visit?: Visitor): void {
  if (value === null || typeof value === "string" || typeof value === "boolean" || Number.isFinite(value)) return;
  if (value === undefined && !Array.isArray(parents.at(-1))) return;
  if (isLargeInteger(value)) return;
  if (parents.includes(value)) throw circularReference(path);
  const converted = convertedByToJson(value);
  if (!Object.is(converted, value)) return check(converted, path, [value, ...parents], visit);
  checkIsContainer(value, path);
  if (!Array.isArray(value)) visit?.(value);
  const names = Array.isArray(value) ? value.keys() : Object.keys(value);
  const ancestors = [...parents, value];
  for (const name of names) check(value[name], path + pathPart(name), ancestors, visit);
}

/** Returns the value itself if it has no `toJSON`, or if it is an invalid Date, which would become null. */
export function convertedByToJson(value: unknown): unknown {
  if (typeof value !== "object" || value === null || (value instanceof Date && Number.isNaN(+value))) return value;
  const convertible = value as { toJSON?(): unknown };
  return typeof convertible.toJSON === "function" ? convertible.toJSON() : value;
}

export function checkIsContainer(value: unknown, path: string): asserts value is Record<PropertyKey, unknown> {
  const reject = (what: string, advice = "convert it to a string, a number, an array or a plain object") =>
    new BadValue(path, `${what} cannot be stored as JSON`, advice);
  if (value === undefined || typeof value === "number") throw reject(String(value), "use null instead");
  if (typeof value !== "object") throw reject(`a ${typeof value}`);
  if (value instanceof Date && Number.isNaN(+value)) throw reject("an invalid Date", "use null instead");
  const kind = Object.prototype.toString.call(value).slice(8, -1);
  if (kind !== "Object" && kind !== "Array") throw reject(`an instance of ${kind}`);
}

export const circularReference = (path: string) =>
  new BadValue(path, "a circular reference cannot be stored as JSON", "remove the reference");

export const pathPart = (name: PropertyKey) => (typeof name === "number" ? `[${name}]` : `.${String(name)}`);

type Part = `${number}${"ms" | "s" | "m" | "h" | "d" | "w"}`;

/** A number of milliseconds, or a string such as `"500ms"`, `"20s"`, `"1h30m"` or `"3d"`. */
export type Duration = number | Part | `${number}${"m" | "h" | "d" | "w"}${Part}`;

const UNITS: Record<string, number> = { ms: 1, s: 1000, m: 60_000, h: 3_600_000, d: 86_400_000, w: 604_800_000 };
const PARTS = /(\d+(?:\.\d+)?)(ms|[smhdw])/g;
const LONGEST_MS = 100 * 366 * 86_400_000;

/** With `mayBeNegative`, a negative duration counts as 0. */
export function milliseconds(duration: Duration, field: string, mayBeNegative = false): number {
  let total = typeof duration === "number" ? duration : NaN;
  if (typeof duration === "string" && duration.length > 0 && !duration.replace(PARTS, "")) {
    total = 0;
    for (const [, count, unit = ""] of duration.matchAll(PARTS)) total += Number(count) * (UNITS[unit] ?? NaN);
  }
  if (mayBeNegative && total < 0) return 0;
  if (total >= 0 && total <= LONGEST_MS) return Math.round(total);
  const advice = 'use milliseconds or a string such as "90s", "1h30m" or "3d", up to 100 years';
  throw new BadValue(field, `"${duration}" is not a valid duration`, advice);
}

export function optionalMs(duration: Duration | undefined, field: string, mayBeNegative = false): number | undefined {
  return duration === undefined ? undefined : milliseconds(duration, field, mayBeNegative);
}

/** The form that `/v1/runs` takes. */
export function durationText(duration: Duration | undefined, field: string, mayBeNegative = false): string | undefined {
  return duration === undefined ? undefined : `${milliseconds(duration, field, mayBeNegative)}ms`;
}

/** Rejects misspelled options, which the compiler misses in JavaScript and in objects that are not literals. */
export function checkOptions(options: object, known: readonly string[]): void {
  if (typeof options === "string" && options !== "") {
    const problem = `expected an object, got the string ${JSON.stringify(String(options).slice(0, 60))}`;
    throw new BadValue("options", problem, `pass an object with any of ${known.join(", ")}`);
  }
  for (const name in options) {
    if (!known.includes(name))
      throw new BadValue(name, "this call has no such option", `use one of ${known.join(", ")}`);
  }
}

export function checkChoice(choice: string | undefined, field: string, known: readonly string[]): void {
  if (choice === undefined || known.includes(choice)) return;
  const shown = choice && typeof choice === "object" ? "an object" : `"${choice}"`;
  throw new BadValue(field, `${shown} is not valid`, `use ${known.map((one) => `"${one}"`).join(" or ")}`);
}

export function checkCount(count: number | undefined, field: string, least: number, most = 2 ** 32 - 1): number {
  if (count !== undefined && Number.isInteger(count) && count >= least && count <= most) return count;
  throw new BadValue(field, `${count} is not a valid number`, `use an integer from ${least} to ${most}`);
}
