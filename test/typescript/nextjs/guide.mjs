// Every line of code in the Next.js guide must come from the example, which browser.mjs runs.
import assert from 'node:assert/strict';
import { globSync, readFileSync } from 'node:fs';

const root = process.env.SOURCE_DIR;
const read = (file) => readFileSync(`${root}/${file}`, 'utf8');
const files = globSync(['examples/nextjs/*.ts', 'examples/nextjs/src/**/*.{ts,tsx}'], { cwd: root });
const example = files.map(read).join('\n');
const blocks = read('doc/guides/nextjs.md').matchAll(/^```(?:typescript|tsx)\n(.*?)^```/gms);
const lines = [...blocks].flatMap(([, code]) => code.split('\n').map((line) => line.trim()));
assert.ok(lines.length > 0);
assert.deepEqual(
  lines.filter((line) => !line.startsWith('//') && !example.includes(line)),
  [],
);
