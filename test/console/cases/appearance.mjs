// Every page is accessible, fits a phone and works by keyboard. dialogs.mjs checks the same for dialogs.
import assert from 'node:assert/strict';
import { audit } from '../audit.mjs';
import { test, testChangingBrowser, until } from '../harness.mjs';

test('an empty store shows how to start a run', async ({ ui, server }) => {
  await ui.open('');
  const ff = `ff --url ${server.origin}`;
  assert.match(await ui.value('Commands'), new RegExp(`^${ff} work greet .*\n${ff} submit greet`));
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

testChangingBrowser(
  'Tab reaches every control, axe reports nothing, and nothing overflows, in light and dark mode and at 390 px',
  async ({ ui, page, server }) => {
    await server.withSample();
    await server.createBudget('search');
    const views = viewsOf(ui, await server.createFlow('nightly-etl'));
    const problems = [];
    let checked = 0;
    await ui.open('system');
    for (const [path, prepare] of [...views, ['', () => ui.press('Log out')]]) {
      await ui.visit(path);
      await prepare?.();
      await ui.loaded();
      assert.equal(await page.getByRole('alert').count(), 0, `${path} shows an error`);
      problems.push(...(await audit(page, path)));
      checked++;
      await page.keyboard.press('Escape');
    }
    assert.deepEqual(problems, []);
    assert.equal(checked, 16);
  },
);

test('the times and chevrons of incidents line up, however long a time is', async ({ ui, server }) => {
  await server.withSample();
  await ui.open('');
  await ui.shows('KeyError in sync_crm');
  const edges = await ui.card('Needs attention').evaluate((card) => {
    card.querySelector('time').append(' and much longer');
    const rightEdges = (selector) =>
      [...card.querySelectorAll(selector)].map((one) => Math.round(one.getBoundingClientRect().right));
    return [rightEdges('time'), rightEdges('[aria-expanded]')];
  });
  for (const column of edges) assert.ok(column.length > 1 && new Set(column).size === 1, `${column}`);
});

test('the system page says queue, not lane', async ({ ui, page }) => {
  await ui.open('system');
  await ui.shows('Queues at startup');
  assert.doesNotMatch(await page.getByRole('main').innerText(), /\blanes?\b/i);
});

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
