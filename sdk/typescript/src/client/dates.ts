// JSON has no dates, so a schema such as `z.date()` rejects the saved form of a value that it would accept.

const TIMESTAMP = /^(\d{4}|[+-]\d{6})-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?(Z|[+-]\d\d:\d\d)$/;

type Issue = { readonly path?: readonly (PropertyKey | { key: PropertyKey })[] | undefined };
type Container = Record<PropertyKey, unknown>;

/**
 * Returns a copy of `value` in which the timestamps that a schema rejected are dates, or undefined if there are none.
 * An issue about an object, such as that of a union, converts every timestamp in the object.
 */
export function withDates(value: unknown, issues: readonly Issue[]): unknown {
  const root: Container = { value: structuredClone(value) };
  let count = 0;
  const convert = (parent: Container, key: PropertyKey): void => {
    const child = parent[key];
    if (typeof child === "string" && TIMESTAMP.test(child)) [parent[key], count] = [new Date(child), count + 1];
    else if (isContainer(child)) for (const name of Object.keys(child)) convert(child, name);
  };
  for (const { path = [] } of issues) {
    const keys = ["value", ...path.map((part) => (typeof part === "object" ? part.key : part))];
    const parent = keys.slice(0, -1).reduce<unknown>((outer, key) => isContainer(outer) && outer[key], root);
    if (isContainer(parent)) convert(parent, keys.at(-1)!);
  }
  return count > 0 ? root.value : undefined;
}

const isContainer = (value: unknown): value is Container => typeof value === "object" && value !== null;
