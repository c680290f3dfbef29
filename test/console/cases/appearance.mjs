// Every page and dialog is accessible, fits a phone and works by keyboard.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { packages, test, testChangingBrowser, until } from '../harness.mjs';

const axe = readFileSync(packages.resolve('axe-core/axe.min.js'), 'utf8');

test('an empty store shows how to start a run', async ({ ui, server }) => {
  await ui.open('');
  assert.match(await ui.value('Commands'), new RegExp(`FF_URL=${server.origin}\n.*\nff submit greet`));
  await ui.shows(/^Completed\s*0/, ui.card('Throughput'));
  await server.withSample();
  await ui.shows('order-1009', ui.card('Recent runs')); // without a reload
});

/** Each view is a page and, optionally, what to do on it. */
const viewsOf = (ui, flow) => [
  ['', () => ui.shows('KeyError in sync_crm')],
  ['runs', () => ui.press('Children of payroll-june').then(() => ui.click(ui.page.getByLabel('Select order-1007')))],
  ['runs/order-1007', () => ui.shows('Logs during this step')],
  ['runs/payroll-june', () => ui.press('Retry…').then(() => ui.shows('Keeps'))],
  ['runs/ticket-311', () => ui.shows('Berlin warehouse')],
  ['tasks', () => ui.type('task:').then(() => ui.page.getByRole('option', { name: 'task:payroll' }).waitFor())],
  ['tasks/process_order'],
  ['tasks/process_order', () => ui.press('Start run… process_order').then(() => ui.shows('cents', ui.dialog))],
  ['approvals'],
  ['schedules'],
  ['queues', () => ui.card('Budgets').waitFor()],
  ['workers'],
  ['system'],
  ['flows'],
  [`flows/${flow}`],
];

/** Presses Tab through the page or its dialog, and returns the visible controls that never got the focus. */
async function unreachableControls(page) {
  const controls = await page.evaluateHandle(() => {
    const all = (document.querySelector('dialog[open]') ?? document).querySelectorAll(
      'a, button, input, select, textarea, summary, [tabindex="0"]',
    );
    // The arrow keys move between the bars of a chart, as the next case shows.
    const isChartBar = (control) => control.matches('a[tabindex="-1"]') && /\d completed/.test(control.ariaLabel);
    const pending = new Set(
      [...all].filter((control) => control.checkVisibility() && !control.disabled && !isChartBar(control)),
    );
    for (const control of pending) control.addEventListener('focus', () => pending.delete(control), { once: true });
    return pending;
  });
  const remaining = () =>
    controls.evaluate((pending) => [...pending].filter((one) => one.isConnected).map((one) => one.outerHTML));
  const { length } = await remaining();
  assert.ok(length > 0);
  for (let round = 0; round < 4 && (await remaining()).length; round++)
    await Promise.all(
      Array.from({ length: round ? Math.ceil(length / 2) + 2 : length }, () => page.keyboard.press('Tab')),
    );
  return remaining();
}

testChangingBrowser(
  'Tab reaches every control, axe reports nothing, and nothing overflows, in light and dark mode and at 390 px',
  async ({ ui, page, server }) => {
    await server.withSample();
    await server.createBudget('search');
    const views = viewsOf(ui, await server.createFlow('nightly-etl'));
    const problems = [];
    let checked = 0;
    await ui.open('system');
    await page.evaluate(`${axe};0`);
    for (const [path, prepare] of [...views, ['', () => ui.press('Log out')]]) {
      await page.setViewportSize({ width: 1360, height: 860 });
      await ui.visit(path);
      await prepare?.();
      await ui.loaded();
      assert.equal(await page.getByRole('alert').count(), 0, `${path} shows an error`);
      for (const [width, colorScheme] of [
        [1360, 'light'],
        [390, 'dark'],
      ]) {
        await page.setViewportSize({ width, height: 860 });
        await page.emulateMedia({ colorScheme });
        const { violations } = await page.evaluate(() => axe.run({ resultTypes: ['violations'] }));
        problems.push(
          ...violations.map(({ id, nodes }) => `${path} at ${width}: ${id} ${nodes.map((node) => node.target)}`),
        );
        const overflows = () =>
          [...document.querySelectorAll('html, dialog, .card')].some((box) => box.scrollWidth > box.clientWidth + 1);
        if (await page.evaluate(overflows)) problems.push(`${path} at ${width}: overflows`);
        const squeezed = () =>
          [...document.querySelectorAll('td')].some(
            (cell) => cell.innerText.length > 3 && cell.checkVisibility() && cell.clientWidth < 20,
          );
        if (await page.evaluate(squeezed)) problems.push(`${path} at ${width}: a cell has no room`);
        checked++;
      }
      await page.setViewportSize({ width: 1360, height: 860 });
      problems.push(...(await unreachableControls(page)).map((control) => `${path}: Tab never reaches ${control}`));
      await page.keyboard.press('Escape');
    }
    assert.deepEqual(problems, []);
    assert.equal(checked, 32);
  },
);

test('the keyboard reaches the search, a step, a dialog and the chart', async ({ ui, page, server }) => {
  await server.withSample();
  const focused = () => page.evaluate(() => document.activeElement.ariaLabel ?? document.activeElement.textContent);
  const tabTo = async (pattern) => {
    for (let presses = 0; !pattern.test(await focused()); presses++) {
      assert.ok(presses < 60, `Tab never reaches ${pattern}`);
      await page.keyboard.press('Tab');
    }
  };
  await ui.open('');
  await tabTo(/^\d\d:\d\d: \d+ completed/);
  const lastBar = await focused();
  await page.keyboard.press('ArrowLeft');
  assert.notEqual(await focused(), lastBar);
  assert.match(await focused(), /completed/);

  await page.keyboard.press('/');
  await page.keyboard.type('order-1007');
  await page.getByRole('option', { name: 'order-1007' }).waitFor();
  await page.keyboard.press('ArrowDown');
  await page.keyboard.press('Enter');
  await ui.heading('order-1007');
  await tabTo(/^Retry…$/);
  await page.keyboard.press('Enter');
  await ui.shows('Keeps 2 results', ui.dialog);
  await page.keyboard.press('Escape');
  await until('the focus returns to the button', async () => (await focused()) === 'Retry…');
  await tabTo(/^charge-card/);
  await page.keyboard.press('Enter');
  await ui.shows('ch_7950', ui.card('Step charge-card'));
});
