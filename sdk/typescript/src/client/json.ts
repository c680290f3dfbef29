// JSON that keeps the digits of large integers, which other languages can send. An integer is read as a BigInt only if a
// number would change its digits, so every number that JavaScript has written is read as that number.

const LONG_DIGITS = /\d{16}/; // the fastest test, which few texts pass
const LONG_INTEGER = /(?:^|[\s:,[-])\d{16}/;
const STRING_OR_NUMBER = /"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.eE+-]*/g;

const isRounded = (literal: string) => /^-?\d{16,}$/.test(literal) && String(Number(literal)) !== literal;

/** Whether the value is a BigInt that `parseJson` would return. */
export const isLargeInteger = (value: unknown): value is bigint =>
  typeof value === "bigint" && isRounded(String(value));

export function parseJson(text: string): unknown {
  if (!LONG_DIGITS.test(text) || !LONG_INTEGER.test(text)) return JSON.parse(text);
  const marker = crypto.randomUUID();
  const marked = text.replace(STRING_OR_NUMBER, (token) => (isRounded(token) ? `"${marker}${token}"` : token));
  if (marked.length === text.length) return JSON.parse(text);
  return JSON.parse(marked, (_, value: unknown) =>
    typeof value === "string" && value.startsWith(marker) ? BigInt(value.slice(marker.length)) : value,
  );
}

/** Returns undefined for undefined. */
export function stringifyJson(value: object): string;
export function stringifyJson(value: unknown): string | undefined;
export function stringifyJson(value: unknown): string | undefined {
  try {
    return JSON.stringify(value);
  } catch (error) {
    if (error instanceof RangeError) throw error; // the value is nested too deeply
  }
  const marker = crypto.randomUUID();
  const text = JSON.stringify(value, (_, part: unknown) => (typeof part === "bigint" ? `${marker}${part}` : part));
  return text.replace(new RegExp(`"${marker}(-?\\d+)"`, "g"), "$1");
}
