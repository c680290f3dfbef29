import { BadValue } from "./errors.js";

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
        : T extends readonly unknown[]
          ? { [Index in keyof T]: Json<T[Index]> }
          : { [Name in keyof T as T[Name] extends Method ? never : Name]: Json<T[Name]> };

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
  const path = (result.issues[0]?.path ?? []).map((part) => (typeof part === "object" ? part.key : part));
  throw new BadValue(
    pathText(field, path),
    result.issues[0]?.message ?? "invalid",
    "pass a value that fits the schema",
  );
}

/** Like `JSON.stringify`, but rejects values that it would change. Returns undefined for undefined. */
export function encode(value: unknown, field: string, maxBytes = Infinity): string | undefined {
  check(value, field, [], []);
  const text = JSON.stringify(value) as string | undefined;
  if (text && text.length * 3 > maxBytes && byteLength(text) > maxBytes) {
    const problem = `the value is ${byteLength(text)} bytes of JSON, and the limit is ${maxBytes}`;
    throw new BadValue(field, problem, "store large data elsewhere, and pass its location");
  }
  return text;
}

export function decode(text: string | undefined): unknown {
  return text === undefined ? undefined : JSON.parse(text);
}

/** Adds a field whose value is JSON text already to the text of an object that is not empty. */
export function withField(object: string, name: string, json: string | undefined): string {
  return json === undefined ? object : `${object.slice(0, -1)},"${name}":${json}}`;
}

const byteLength = (text: string) => new TextEncoder().encode(text).length;

/** The server stores UTF-8 without NUL, and its limits count bytes. */
export function checkText(text: unknown, field: string, least = 0, most = 65_536): void {
  const isText = typeof text === "string" && !/[\0\p{Surrogate}]/u.test(text);
  if (isText && text.length >= least && (text.length * 3 <= most || byteLength(text) <= most)) return;
  const problem = `${JSON.stringify(String(text).slice(0, 60))} is not valid`;
  throw new BadValue(field, problem, `use ${least} to ${most} bytes of text`);
}

function check(value: unknown, field: string, path: PropertyKey[], parents: unknown[]): void {
  if (value === null || typeof value === "string" || typeof value === "boolean" || Number.isFinite(value)) return;
  if (value === undefined && typeof path.at(-1) !== "number") return;
  const reject = (what: string, advice = "convert it to a string, a number, an array or a plain object") =>
    new BadValue(pathText(field, path), `${what} cannot be stored as JSON`, advice);
  if (value === undefined || typeof value === "number") throw reject(String(value), "use null instead");
  if (typeof value !== "object") throw reject(`a ${typeof value}`);
  if (parents.includes(value)) throw reject("a circular reference", "remove the reference");
  if (value instanceof Date && Number.isNaN(value.getTime())) throw reject("an invalid Date", "use null instead");

  parents.push(value);
  const { toJSON } = value as { toJSON?: unknown };
  const converted: unknown = typeof toJSON === "function" ? toJSON.call(value) : value;
  if (converted === value) {
    const kind = Object.prototype.toString.call(value).slice(8, -1);
    if (kind !== "Object" && kind !== "Array") throw reject(`an instance of ${kind}`);
    for (const name of Array.isArray(value) ? value.keys() : Object.keys(value)) {
      path.push(name);
      check((value as Record<PropertyKey, unknown>)[name], field, path, parents);
      path.pop();
    }
  } else {
    check(converted, field, path, parents);
  }
  parents.pop();
}

function pathText(field: string, path: readonly PropertyKey[]): string {
  return field + path.map((part) => (typeof part === "number" ? `[${part}]` : `.${String(part)}`)).join("");
}
