// Seeded properties of the search box's parser, without a browser. `filter.mjs [SEED [ROUNDS]]` tries other inputs.
import assert from 'node:assert/strict';
import { packages } from './harness.mjs';

const { output } = await packages('rolldown').build({
  input: `${process.env.CONSOLE_BUILD}/src/lib/filter.ts`, // the copy next to the installed packages
  transform: { define: { setInterval: 'Number' } }, // the page's clock would keep this process alive
  write: false,
});
const { filterFromText, filterToParameters, filterToText, TERMS } = await import(
  `data:text/javascript,${encodeURIComponent(output[0].code)}`
);

const [seed = 1, rounds = 5000] = process.argv.slice(2).map(Number);
let state = seed;
function below(n) {
  state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0;
  return Math.floor((state / 2 ** 32) * n);
}
const NAMES = Object.keys(TERMS);
const PIECES = [
  ...NAMES.map((name) => ` ${name}:`),
  ...[' ', ' ', '"', '"', '\\', ':', '=', ',', '..', '\n', '\0', '\u00a0', '\u202e', '注', '🙂', '__proto__:', 'q:'],
  ...['a', 'user:7', 'failed', '2h', '2030-01-31', '2030-02-31', 'T09:30'],
];
const randomText = (most) => Array.from({ length: 1 + below(most) }, () => PIECES[below(PIECES.length)]).join('');

function anyValueSurvivesTheBox() {
  const names = NAMES.filter(() => below(2));
  const filter = Object.fromEntries(
    names.map((name) => [name, name === 'tag' ? [randomText(4), randomText(4)] : randomText(4)]),
  );
  filter.q = ['', 'order-7', 'user:7 timeout'][below(3)];
  assert.deepEqual(filterFromText(filterToText(filter)), filter);
}

/** Returns whether the text is a valid filter. */
function anyTextIsAcceptedOrExplained() {
  const text = randomText(10);
  const filter = filterFromText(text);
  for (const name of Object.keys(filter)) assert.ok(name === 'q' || NAMES.includes(name), JSON.stringify(text));
  try {
    filterToParameters(filter);
    return true;
  } catch (error) {
    assert.match(error.message, /“.*”.*\. (Enter|Use one of:) /s, JSON.stringify(text));
    return false;
  }
}

let accepted = 0;
for (let round = 0; round < rounds; round++) {
  anyValueSurvivesTheBox();
  if (anyTextIsAcceptedOrExplained()) accepted++;
}
assert.ok(accepted > rounds / 10 && accepted < rounds * 0.9, `${accepted} of ${rounds} texts were accepted`);

const local = (...parts) => `${new Date(...parts).getTime()}`;
const ranges = [
  ['2028-02-29', [local(2028, 1, 29), local(2028, 2, 1)]],
  ['2030-01-31T09:30..2030-01-31', [local(2030, 0, 31, 9, 30), local(2030, 1, 1)]],
  ['..2030-01-31T09:30Z', [null, `${Date.UTC(2030, 0, 31, 9, 30)}`]],
  ['2030-02-29', /Enter a duration/],
  ['2030-04-31T09:30..', /Enter a duration/],
  ['..', /Enter a duration/],
  ['2030-01-01..2030-01-02..2030-01-03', /Enter a duration/],
  ['2030-01-02..2030-01-01', /Enter an end that is after the start/],
  ['2030-01-01T09:30', /Enter an end that is after the start/],
];
let checked = 0;
for (const [text, expected] of ranges) {
  const parse = () => ['created_from', 'created_to'].map((name) => filterToParameters({ created: text }).get(name));
  if (expected instanceof RegExp) assert.throws(parse, expected, text);
  else assert.deepEqual(parse(), expected, text);
  checked++;
}
assert.equal(checked, 9);
console.log(`the filter parser passed ${rounds} rounds with seed ${seed}`);
