// Works on JSON as text, because JSON.parse rounds large numbers and users' values must keep every digit.

const LINE_WIDTH = 60;
const MAX_DEPTH = 16;

export function isJson(text: string): boolean {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

/** Splits a valid JSON object or array into its items, or into alternating names and values. */
export function splitJson(json: string): string[] {
  const parts: string[] = [];
  let depth = 0;
  let start = 0;
  for (let i = 0; i < json.length; i++) {
    const c = json[i];
    if (c === '"') {
      while (++i < json.length && json[i] !== '"') if (json[i] === '\\') i++;
    } else if (c === '{' || c === '[') {
      if (depth++ === 0) start = i + 1;
    } else if (c === '}' || c === ']' ? --depth === 0 : depth === 1 && (c === ',' || c === ':')) {
      parts.push(json.slice(start, i).trim());
      start = i + 1;
    }
  }
  return parts.filter(Boolean);
}

/** Returns the JSON text of each field of a valid JSON object. */
export function rawFields(json: string): Map<string, string> {
  const parts = splitJson(json);
  return new Map(parts.flatMap((part, i) => (i % 2 ? [] : [[JSON.parse(part) as string, parts[i + 1]]])));
}

/** Indents valid JSON. An object or array that fits on one line stays on one line. */
export function indentJson(json: string, depth = 0): string {
  json = json.trim();
  const [open, close] = [json[0], json.at(-1)];
  if ((open !== '{' && open !== '[') || depth > MAX_DEPTH) return json;
  const parts = splitJson(json).map((part) => indentJson(part, depth + 1));
  const items = open === '[' ? parts : parts.flatMap((part, i) => (i % 2 ? [] : `${part}: ${parts[i + 1]}`));
  const line = items.join(', ');
  const margin = '  '.repeat(depth);
  if (line.length + margin.length < LINE_WIDTH && !line.includes('\n')) return open + line + close;
  return `${open}\n${items.map((item) => `${margin}  ${item}`).join(',\n')}\n${margin}${close}`;
}

/** Builds an object from the JSON text of its fields. */
export const joinFields = (fields: [name: string, json: string][]) =>
  `{${fields.map(([name, json]) => `${JSON.stringify(name)}: ${json}`).join(', ')}}`;
