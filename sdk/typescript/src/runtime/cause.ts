// The `cause` of a StepFailed. The invocation in which the step failed has the error itself. Later ones rebuild it from
// the stored message, whose last line has the error's plain fields, so that a handler takes the same branch each time.

import { BadValue, type StepFailed, type StoredError, TimeoutError } from "../client/errors.js";
import { NonRetryable, RetryAfter } from "../retries.js";

/** What the stored type and message don't say. `omitted` names the fields that are not saved. */
type Saved = { type?: string; message?: string; fields?: object; omitted?: string[]; cause?: Saved; value?: unknown };
type Warn = (message: string) => void;

const MARKER = "\nalso: saved fields ";
const MAX_BYTES = 5000;
const MAX_FIELD_LENGTH = 500;
const BUILT_IN = { Error, AggregateError, EvalError, RangeError, ReferenceError, SyntaxError, TypeError, URIError };
const CLASSES = new Map<string, { prototype: object }>(
  Object.entries({ ...BUILT_IN, BadValue, NonRetryable, RetryAfter, TimeoutError }),
);

const ADVICE = "Pass what the handler needs as details, with annotateFailure.";

const warnedClasses = new Set<string>();
const rebuiltCauses = new WeakMap<object, unknown>();

/** Node's own errors come from another `vm` context under Jest, and `instanceof` misses those. */
export const isError = (value: unknown): value is Error => value instanceof Error || Error.isError(value);

/** A subclass that doesn't set `name` inherits it, so its class name is more specific. */
export function typeOf(error: unknown): string {
  if (!isError(error)) return "Error";
  try {
    const base = Object.getPrototypeOf(error.constructor) as { name?: string };
    const isInherited = error.name === "Error" || error.name === base.name;
    return String(isInherited ? error.constructor.name || error.name : error.name);
  } catch {
    return "Error"; // for example, Object.assign has replaced these fields
  }
}

/** Reads `cause` without the warning that a handler gets. */
export const causeOf = (error: Error): unknown => (rebuiltCauses.has(error) ? rebuiltCauses.get(error) : error.cause);

/** Returns the line to append to the message of a failed step, or an empty string if the message says everything. */
export function savedFieldsLine(error: unknown): string {
  try {
    return describeFields(error);
  } catch {
    return ""; // a getter threw, and the failure must still be reported
  }
}

function describeFields(error: unknown): string {
  const saved = save(error, 3);
  if (isError(error)) {
    saved.type = undefined;
    if (/^\w+$/.test(typeOf(error)) && !/\n(?: +at | +File |caused by: |also: )/.test(error.message)) {
      saved.message = undefined;
    }
  }
  const omitted = [...Object.keys(saved.fields ?? {}), ...(saved.omitted ?? []), ...(saved.cause ? ["cause"] : [])];
  const fitting = [saved, { omitted }, {}].map((one) => JSON.stringify(one));
  const json = fitting.find((text) => Buffer.byteLength(text) <= MAX_BYTES)!;
  return json === "{}" ? "" : MARKER + json;
}

/** Objects are left out, because those of HTTP and database clients often contain credentials. */
function save(error: unknown, causes: number): Saved {
  if (typeof error !== "object" || error === null) return isPlain(error) ? { value: error } : {};
  const source = error as Record<string, unknown>;
  const isSavedElsewhere = (name: string) => isError(error) && ["message", "stack", "cause"].includes(name);
  const inherited = isError(error) ? ["code", "errors", ...(error.name === typeOf(error) ? [] : ["name"])] : [];
  const own = Object.entries(Object.getOwnPropertyDescriptors(error)).filter(([, { enumerable }]) => enumerable);
  const all = own.map(([name, member]): [string, unknown] => [name, "value" in member ? member.value : member]);
  for (const name of inherited) if (!all.some(([other]) => other === name)) all.push([name, source[name]]);
  const present = all.filter(([name, value]) => value !== undefined && !isSavedElsewhere(name));
  const plain = present.filter(([, value]) => isPlain(value));
  const omitted = present.filter(([, value]) => !isPlain(value)).map(([name]) => name);
  const known = ["name", "message", "stack", "cause", ...all.map(([name]) => name)];
  omitted.push(...hiddenFields(error).filter((name) => !known.includes(name)));
  const saved: Saved = { fields: plain[0] && Object.fromEntries(plain), omitted: omitted[0] ? omitted : undefined };
  if (!isError(error)) return { ...saved, value: {} };
  const cause = causes > 0 && causeOf(error) !== undefined ? save(causeOf(error), causes - 1) : undefined;
  return { type: typeOf(error), message: String(error.message).slice(0, 2 * MAX_FIELD_LENGTH), ...saved, cause };
}

/** The names of inherited getters and of own fields that aren't enumerable. */
function hiddenFields(error: object): string[] {
  const names = new Set<string>();
  for (let owner: object | null = error; owner; owner = Reflect.getPrototypeOf(owner)) {
    for (const [name, field] of Object.entries(Object.getOwnPropertyDescriptors(owner))) {
      if (!(name in Object.prototype) && (owner === error ? !field.enumerable : "get" in field)) names.add(name);
    }
  }
  return [...names];
}

const isPlain = (value: unknown) =>
  value === null ||
  typeof value === "boolean" ||
  Number.isFinite(value) ||
  (typeof value === "string" && value.length <= MAX_FIELD_LENGTH);

/** Gives the failure of a step that failed in an earlier invocation a copy of its cause. */
export function restoreCause(failure: StepFailed, stored: StoredError, warn: Warn): void {
  const { type = "Error", message = "" } = stored;
  const about = `the cause of the failed step "${failure.field}"`;
  const saved = { type, message: failure.message, ...parseSaved(message) };
  const cause = rebuild(saved, (name) => {
    warn(`the field "${name}" of ${about} was not saved, so it is undefined after the run resumes. ${ADVICE}`);
  });
  if (isError(cause)) {
    cause.stack = message.split(/\n(?:caused by|also): /)[0];
    if (stored.details !== undefined) define(cause, "details", stored.details);
  }
  const get = () => {
    const problem = `after the run resumes, ${about} is a copy that is not an instance of ${type}`;
    if (!CLASSES.has(type) && !warnedClasses.has(type)) {
      warnedClasses.add(type);
      warn(`${problem}. Test errorType or the cause's plain fields instead of its class.`);
    }
    return cause;
  };
  rebuiltCauses.set(failure, cause);
  Object.defineProperty(failure, "cause", {
    get,
    set: (value: unknown) => define(failure, "cause", value),
    configurable: true,
  });
}

function parseSaved(message: string): Saved | undefined {
  const at = message.lastIndexOf(MARKER);
  try {
    return at < 0 ? undefined : (JSON.parse(message.slice(at + MARKER.length)) as Saved);
  } catch {
    return undefined; // the error's own text has the marker
  }
}

function rebuild(saved: Saved, onMissing: (name: string) => void): unknown {
  const { type = "Error", message, fields = {}, omitted = [], cause } = saved;
  if ("value" in saved && (typeof saved.value !== "object" || saved.value === null)) return saved.value;
  const copy = (saved.value as object) ?? new Error(message, cause && { cause: rebuild(cause, onMissing) });
  if (!saved.value) {
    Object.setPrototypeOf(copy, (CLASSES.get(type) ?? Error).prototype);
    if (!CLASSES.has(type)) Object.defineProperty(copy, "name", { value: type, writable: true, configurable: true });
  }
  for (const [name, value] of Object.entries(fields)) define(copy, name, value);
  for (const name of omitted) {
    const set = (value: unknown) => define(copy, name, value);
    Object.defineProperty(copy, name, { get: () => onMissing(name), set, configurable: true });
  }
  if (saved.omitted) rebuiltCauses.set(copy, cause && (copy as Error).cause);
  return copy;
}

function define(target: object, name: string, value: unknown): void {
  Object.defineProperty(target, name, { value, writable: true, enumerable: true, configurable: true });
}
