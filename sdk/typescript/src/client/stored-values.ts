// Values that JSON cannot carry as they are. The stored value stays plain JSON, which every SDK can read, and a list
// of paths and types beside it says what to restore.

import { BadValue, markAsStepFailure } from "./errors.js";
import { isLargeInteger } from "./json.js";
import { checkIsContainer, circularReference, convertedByToJson, decode, encode, pathPart } from "./values.js";
import type { ValueMode } from "./values.js";

/** In a path, null stands for every element of an array. */
type Path = (string | number | null)[];
export type ValueTypes = [path: Path, type: string, reason?: string][];
export type Packed = { json?: string; types?: ValueTypes };

export interface PackOptions {
  values?: ValueMode;
  maxBytes?: number;
  /** Makes reading a class's getter throw in the restored value, which lacks it. */
  guardsGetters?: boolean;
  /** If this is set, the parts that cannot be stored are reported to it and left out, instead of causing an error. */
  onOmit?(error: Error): void;
  /** What to store in place of each promise or iterator. It needs `onOmit`. */
  resolved?: Map<unknown, unknown>;
}

const MAX_TYPES_BYTES = 60_000;
const MAX_CYCLES = 1000; // a graph with many cycles has too many paths to walk
const OMITTED = "omitted";
const GETTER = "getter";

const REVIVERS = new Map<string, (stored: never) => unknown>([
  ["Date", (text: string) => new Date(text)],
  ["BigInt", (text: string) => BigInt(text)],
  ["Number", (text: string) => Number(text)],
  ["Map", (pairs: [unknown, unknown][]) => new Map(pairs)],
  ["Set", (items: unknown[]) => new Set(items)],
  ["Uint8Array", fromBase64],
  ["ArrayBuffer", (text: string) => fromBase64(text).buffer],
  ["Buffer", (text: string) => globalThis.Buffer?.from(text, "base64") ?? fromBase64(text)],
  ["undefined", () => undefined],
]);

/** Converts a value to JSON text, and lists what `unpack` needs to restore it. */
export function pack(value: unknown, field: string, options: PackOptions = {}): Packed {
  let hasGetters = false;
  const onInstance = (instance: object) => void (hasGetters ||= gettersOf(instance).length > 0);
  if (options.values !== "rich") {
    try {
      const json = encode(value, field, options.maxBytes, options.guardsGetters ? onInstance : undefined);
      if (!hasGetters) return { json };
    } catch (error) {
      if (!options.onOmit) throw error;
    }
  }
  const converter = new Converter(options);
  const plain = converter.convert(() => value, [], field);
  const json = encode(plain, field, options.maxBytes);
  if (converter.types.length === 0) return { json };
  const bytesOf = (types: ValueTypes) => new TextEncoder().encode(JSON.stringify(types)).length;
  let types = shorten(converter.types, plain);
  if (bytesOf(types) > MAX_TYPES_BYTES) types = types.filter(([, type]) => type !== GETTER); // the data matters more
  const bytes = bytesOf(types);
  if (bytes <= MAX_TYPES_BYTES) return { json, types };
  const problem = `the list of the value's types is ${bytes} bytes, and the limit is ${MAX_TYPES_BYTES}`;
  const error = new BadValue(field, problem, "put similar items in an array, or store large data elsewhere");
  if (!options.onOmit) throw error;
  options.onOmit(error);
  return { json, types: [[[], OMITTED, problem]] };
}

/** Returns the value as a reader gets it. */
export const restore = ({ json, types }: Packed, field: string) => unpack(decode(json), types, field);

/** Restores a parsed value in place. The list may come from any client, so entries that don't fit are ignored. */
export function unpack(value: unknown, types: unknown, field: string, isOfChild = false): unknown {
  if (!Array.isArray(types)) return value;
  const root = { value };
  const entries = (types as ValueTypes).filter((entry) => Array.isArray(entry) && Array.isArray(entry[0]));
  // The contents of a Map or a Set are restored while it is still an array.
  for (const [path, type, reason] of entries.sort(([a], [b]) => b.length - a.length)) {
    const place = () => field + path.map((part) => pathPart(part ?? "*")).join("");
    const reject = () => notStored(place(), reason, isOfChild);
    if (type === OMITTED && path.length === 0) return unreadable(reject);
    for (const [parent, name] of placesOf(root, path, type)) {
      if (type === OMITTED) makeUnreadable(parent, name, reject);
      else if (type === GETTER) makeUnreadable(parent, name, () => getterNotStored(place()), false);
      else revive(parent, name, type);
    }
  }
  return root.value;
}

/** Like `unpack`, for the result of a run. Python and Go put a marker in place of an omitted part. */
export function unpackResult(value: unknown, types: unknown, field: string, isOfChild = false): unknown {
  if (types) return unpack(value, types, field, isOfChild);
  const ofWhole = omissionReason(value);
  if (ofWhole) return unreadable(() => notStored(field, ofWhole, isOfChild));
  const containers: [Fields, string][] = value && typeof value === "object" ? [[value as Fields, field]] : [];
  for (const [parent, path] of containers) {
    for (const name of Array.isArray(parent) ? parent.keys() : Object.keys(parent)) {
      const part = parent[name];
      if (!part || typeof part !== "object") continue;
      const [reason, place] = [omissionReason(part), path + pathPart(name)];
      if (reason) hideMarker(parent, name, () => notStored(place, reason, isOfChild));
      else containers.push([part as Fields, place]);
    }
  }
  return value;
}

const hiddenMarkers = new WeakMap<object, unknown>(); // by the placeholder that replaces the marker

/** Only using the part throws, so destructuring can drop it. JSON has the marker for the next reader. */
function hideMarker(parent: Fields, name: string | number, reject: () => never): void {
  const value = unreadable(reject);
  hiddenMarkers.set(value, parent[name]);
  Object.defineProperty(parent, name, { value, enumerable: false });
  if (!Object.hasOwn(parent, "toJSON")) Object.defineProperty(parent, "toJSON", { value: withMarkers });
}

function withMarkers(this: Fields): unknown {
  const stored = (part: unknown) => hiddenMarkers.get(part as object) ?? part;
  if (Array.isArray(this)) return this.map(stored);
  const names = Object.getOwnPropertyNames(this).filter((name) => name !== "toJSON");
  return Object.fromEntries(names.map((name) => [name, stored(this[name])]));
}

function omissionReason(part: unknown): string | undefined {
  const isOfGo = Array.isArray(part) && part.length === 2 && part[0] === 0;
  const marker = Object(isOfGo ? part[1] : part) as Fields;
  const reason = marker[isOfGo ? "$flowfabric.unstorable" : "$flowfabric.unsaved"];
  return typeof reason === "string" ? reason : undefined;
}

type Fields = Record<string | number, unknown>;

/** Builds the plain copy of a value. */
class Converter {
  readonly types: ValueTypes = [];
  readonly #ancestors = new Set<unknown>();
  #cycles = 0;

  constructor(private readonly options: PackOptions) {}

  /** `read` may call a getter, which can throw. */
  convert(read: () => unknown, path: Path, place: string): unknown {
    const count = this.types.length;
    try {
      return this.#convertValue(read(), path, place);
    } catch (error) {
      if (!this.options.onOmit || (this.#cycles > MAX_CYCLES && path.length > 1)) throw error;
      if (path.length <= 1) this.#cycles = 0;
      const problem = error instanceof BadValue ? error : new BadValue(place, `reading it threw ${String(error)}`, "");
      this.options.onOmit(problem);
      const reason = problem.message.slice(problem.field.length + 2).split(". ")[0]!;
      this.types.splice(count, Infinity, [path, OMITTED, reason.slice(0, 100)]);
      return typeof path.at(-1) === "string" ? undefined : null;
    }
  }

  #convertValue(value: unknown, path: Path, place: string): unknown {
    if (value === null || typeof value === "string" || typeof value === "boolean" || Number.isFinite(value)) {
      return value;
    }
    if (value === undefined) {
      if (typeof path.at(-1) !== "number") return undefined;
      this.types.push([path, "undefined"]);
      return null;
    }
    if (this.options.values !== "rich" && isLargeInteger(value)) return value;
    if (this.options.resolved?.has(value)) return this.#convertValue(this.options.resolved.get(value), path, place);
    if (this.#ancestors.has(value)) {
      this.#cycles++;
      throw circularReference(place);
    }
    this.#ancestors.add(value);
    try {
      const [type, simple] = (this.options.values === "rich" && simplify(value)) || [];
      if (!type) return this.#convertObject(value, path, place);
      this.types.push([path, type]);
      return this.#convertValue(simple, path, place);
    } finally {
      this.#ancestors.delete(value);
    }
  }

  #convertObject(value: unknown, path: Path, place: string): unknown {
    const converted = convertedByToJson(value);
    if (!Object.is(converted, value)) return this.#convertValue(converted, path, place);
    checkIsContainer(value, place);
    if (typeof value.pipe === "function") throw new BadValue(place, "a stream cannot be stored as JSON", "");
    const convert = (name: string | number) => this.convert(() => value[name], [...path, name], place + pathPart(name));
    if (Array.isArray(value)) return Array.from(value.keys(), convert);
    if (this.options.guardsGetters) for (const name of gettersOf(value)) this.types.push([[...path, name], GETTER]);
    return Object.fromEntries(Object.keys(value).map((name) => [name, convert(name)]));
  }
}

/** Returns the name of a rich type, and the value in a form that JSON can carry. Tags also work across `vm` contexts. */
function simplify(value: unknown): [type: string, simple: unknown] | undefined {
  const type = Object.prototype.toString.call(value).slice(8, -1);
  if (type === "BigInt" || type === "Number") return [type, String(value)];
  if (type === "Date" && !Number.isNaN(Number(value))) return [type, (value as Date).toISOString()];
  if (type === "Map" || type === "Set") return [type, [...(value as Iterable<unknown>)]];
  if (type === "ArrayBuffer") return [type, toBase64(new Uint8Array(value as ArrayBuffer))];
  if (type !== "Uint8Array") return undefined;
  return [globalThis.Buffer?.isBuffer(value) ? "Buffer" : type, toBase64(value as Uint8Array)];
}

function revive(parent: Fields, name: string | number, type: string): void {
  try {
    const reviver = REVIVERS.get(type);
    if (reviver) parent[name] = reviver(parent[name] as never);
  } catch {
    // The stored value is not of that type, so it stays as it is.
  }
}

/** Replaces the entries for the elements of an array with one entry, wherever that means the same. */
function shorten(types: ValueTypes, value: unknown): ValueTypes {
  const groups = new Map<string, ValueTypes>();
  for (const entry of types) {
    const pattern = JSON.stringify([
      entry[0].map((part) => (typeof part === "number" ? null : part)),
      ...entry.slice(1),
    ]);
    if (!groups.get(pattern)?.push(entry)) groups.set(pattern, [entry]);
  }
  const isSame = ([path, type]: ValueTypes[number], group: ValueTypes) =>
    placesOf({ value }, path, type).length === group.length;
  return [...groups].flatMap(([pattern, group]) => {
    if (group.length === 1) return group;
    // The keys and the values of a Map are the two elements of each pair, so the last index may have to stay.
    const everyIndex = JSON.parse(pattern) as ValueTypes[number];
    if (isSame(everyIndex, group)) return [everyIndex];
    const last = everyIndex[0].lastIndexOf(null);
    const indexes = [...new Set(group.map(([path]) => path[last]!))];
    if (indexes.length > 2) return group;
    return indexes.flatMap((index) => {
      const part = group.filter(([path]) => path[last] === index);
      const oneIndex = everyIndex.with(0, everyIndex[0].with(last, index)) as ValueTypes[number];
      return isSame(oneIndex, part) ? [oneIndex] : part;
    });
  });
}

/** Returns where an entry applies. A part that was left out is null or absent, and any other part is neither. */
function placesOf(root: { value: unknown }, path: Path, type: string): [parent: Fields, name: string | number][] {
  let places: [Fields, string | number][] = [[root, "value"]];
  const valueAt = ([parent, name]: [Fields, string | number]) => (Object.hasOwn(parent, name) ? parent[name] : null);
  for (const part of path) {
    places = places.flatMap((place) => {
      const parent = valueAt(place) as Fields;
      if (typeof parent !== "object" || parent === null) return [];
      if (Array.isArray(parent) === (typeof part === "string")) return [];
      const names = part === null ? [...(parent as unknown as unknown[]).keys()] : [part];
      return names.map((name): [Fields, string | number] => [parent, name]);
    });
  }
  const isLeftOut = type === OMITTED || type === GETTER || type === "undefined";
  return places.filter((place) => ((valueAt(place) ?? null) === null) === isLeftOut);
}

function notStored(place: string, reason = "this part of the result could not be stored", isOfChild = false): never {
  const advice = 'return only JSON, or use values: "rich" for dates, BigInts, maps, sets and bytes';
  const error = new BadValue(place, reason, advice);
  throw isOfChild ? markAsStepFailure(error) : error;
}

/** Takes the place of a result or a part. A promise can be resolved with it, and every other use throws. */
function unreadable(reject: () => never): object {
  return new Proxy({}, { get: (_, name) => (name === "then" ? undefined : reject()), has: reject, ownKeys: reject });
}

function makeUnreadable(parent: Fields, name: string | number, reject: () => never, enumerable = true): void {
  const shape = { enumerable: true, configurable: true };
  const set = (value: unknown) => Object.defineProperty(parent, name, { ...shape, value, writable: true });
  Object.defineProperty(parent, name, { ...shape, enumerable, get: reject, set });
}

function getterNotStored(place: string): never {
  throw new BadValue(
    place,
    "a class's getter is not stored",
    "return a plain object, or give the class a toJSON method",
  );
}

const classGetters = new WeakMap<object, string[]>();

/** The compiler takes a getter for a field, but JSON has only an object's own fields. */
function gettersOf(instance: object): string[] {
  const first = Object.getPrototypeOf(instance) as object | null;
  if (!first) return [];
  let getters = classGetters.get(first);
  if (!getters) {
    const names = new Set<string>();
    for (let kind = first; Object.getPrototypeOf(kind); kind = Object.getPrototypeOf(kind) as object) {
      for (const [name, member] of Object.entries(Object.getOwnPropertyDescriptors(kind)))
        if ("get" in member) names.add(name);
    }
    classGetters.set(first, (getters = [...names]));
  }
  return getters.length === 0 ? getters : getters.filter((name) => !Object.hasOwn(instance, name));
}

export function toBase64(bytes: Uint8Array): string {
  let binary = "";
  for (let at = 0; at < bytes.length; at += 8192) binary += String.fromCharCode(...bytes.subarray(at, at + 8192));
  return btoa(binary);
}

export function fromBase64(text: string): Uint8Array {
  const binary = atob(text);
  const bytes = new Uint8Array(binary.length);
  for (let at = 0; at < bytes.length; at++) bytes[at] = binary.charCodeAt(at);
  return bytes;
}
