// Checks what a page or its open dialog shows: axe in every look, overflow, and the reach of the Tab key.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { packages } from './harness.mjs';

const axeSource = readFileSync(packages.resolve('axe-core/axe.min.js'), 'utf8');

/** Dark mode changes only colors, so the other rules run once for each width. The last look is the default one. */
const LOOKS = [
  { width: 390, colorScheme: 'dark' },
  { width: 1360, colorScheme: 'dark', runOnly: ['color-contrast', 'link-in-text-block'] },
  { width: 1360, colorScheme: 'light' },
];

/** Presses Tab through the page or its dialog, and returns the visible controls that never got the focus. */
async function unreachableControls(page) {
  const listPending = await page.evaluateHandle(() => {
    const all = (document.querySelector('dialog[open]') ?? document).querySelectorAll(
      'a, button, input, select, textarea, summary, [tabindex="0"]',
    );
    // The arrow keys move between the bars of a chart, as the next case shows.
    const isChartBar = (control) => control.matches('a[tabindex="-1"]') && /\d completed/.test(control.ariaLabel);
    const isTabStop = (control) => control.checkVisibility() && !control.disabled && !isChartBar(control);
    const pending = new Set([...all].filter(isTabStop));
    for (const control of pending) control.addEventListener('focus', () => pending.delete(control), { once: true });
    // The page is live. For example, the chart's tab stop moves to a new bar every minute.
    return () => [...pending].filter(isTabStop).map((control) => control.outerHTML);
  });
  const remaining = () => listPending.evaluate((list) => list());
  const { length } = await remaining();
  assert.ok(length > 0);
  // A date field has a tab stop for each of its parts, so one round may not be enough.
  for (let round = 0; round < 8 && (await remaining()).length; round++)
    await Promise.all(
      Array.from({ length: round ? Math.ceil(length / 2) + 2 : length }, () => page.keyboard.press('Tab')),
    );
  return remaining();
}

/** Runs in the page. */
async function findProblems(options) {
  const dialog = document.querySelector('dialog[open]');
  // axe skips the contrast of text that overlaps other content, so the page behind a dialog is hidden meanwhile.
  const behind = dialog
    ? [...document.querySelectorAll('header, nav, main')].filter((one) => !one.contains(dialog))
    : [];
  for (const element of behind) element.style.visibility = 'hidden';
  const { violations, passes } = await axe.run(dialog ?? document, options);
  for (const element of behind) element.style.visibility = '';
  const problems = violations.map(({ id, nodes }) => `${id} ${nodes.map((node) => node.target)}`);
  const some = (selector, check) => [...document.querySelectorAll(selector)].some(check);
  if (!passes.some(({ id }) => id === 'color-contrast')) problems.push('axe checked no colors');
  if (some('html, dialog, .card', (box) => box.scrollWidth > box.clientWidth + 1)) problems.push('overflows');
  if (some('td', (cell) => cell.innerText.length > 3 && cell.checkVisibility() && cell.clientWidth < 20))
    problems.push('a cell has no room');
  return problems;
}

/** Returns the problems, each starting with `name`. */
export async function audit(page, name) {
  if (!(await page.evaluate(() => 'axe' in window))) await page.evaluate(`${axeSource};0`);
  const problems = [];
  for (const { width, colorScheme, runOnly } of LOOKS) {
    await page.setViewportSize({ width, height: 860 });
    await page.emulateMedia({ colorScheme });
    const found = await page.evaluate(findProblems, { resultTypes: ['violations'], ...(runOnly && { runOnly }) });
    problems.push(...found.map((problem) => `${name}, ${colorScheme} at ${width}: ${problem}`));
  }
  return [...problems, ...(await unreachableControls(page)).map((control) => `${name}: Tab never reaches ${control}`)];
}
