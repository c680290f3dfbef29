// Every dialog is accessible, fits a phone and works by keyboard.
import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { audit } from '../audit.mjs';
import { test, testChangingBrowser, until } from '../harness.mjs';
import { ask, complete, fail, failStep, save, suspend } from '../server.mjs';

function countDialogsInSource() {
  const folder = `${process.env.SOURCE_DIR}/console/src`;
  const files = readdirSync(folder, { recursive: true }).filter((file) => file.endsWith('.tsx'));
  return files.flatMap((file) => readFileSync(`${folder}/${file}`, 'utf8').match(/<Dialog\s/g) ?? []).length;
}

/** Returns the IDs of a failed flow and an unfinished one. */
async function createSubjects(server) {
  await server.call('put_schedule', { name: 'poll', expression: 'every 1s', lane_id: 'poll', execution_kind: 'poll' });
  await server.work('refund', { key: 'refund-1' }, save('charge'), failStep('ship'), save('undo'), fail('no'));
  await server.work('refund', { key: 'refund-2' }, complete());
  await server.work('review', { key: 'review-1' }, ask('Publish it?'), suspend());
  await server.submit('review', { key: 'review-2' });
  await server.createBudget('legal');
  await server.call('set_limit', { limit: 'region:*', running: 2 });
  await server.call('set_limit', { limit: 'region:eu', running: 5 });
  const flows = [await server.createFlow('import-a'), await server.createFlow('import-b')];
  await (
    await server.claim('import-a')
  )(fail('bad row'));
  await until('a run is skipped', async () => (await server.call('get_schedule', { name: 'poll' })).skips.length);
  return flows;
}

/** Each row is the dialog's component, a page, and the button or function that opens the dialog there. */
const dialogsOf = (ui, [failedFlow, openFlow]) => [
  ['ScheduleDetails', 'schedules', /skipped runs of poll/],
  ['EditSchedule', 'schedules', 'Edit… poll'],
  ['PauseSchedule', 'schedules', 'Pause… poll'],
  ['Drain', 'queues', 'Drain… review'],
  ['EditLimit', 'queues', 'Edit… region:eu'],
  ['RemoveOverride', 'queues', 'Remove override… region:eu'],
  ['EditBudget', 'queues', 'Edit… team legal'],
  ['ResetBudget', 'queues', 'Reset… team legal'],
  ['RetryFlow', `flows/${failedFlow}`, 'Retry failed steps…'],
  ['CancelFlow', `flows/${openFlow}`, 'Cancel flow…'],
  ['Retry', 'runs/refund-1', 'Retry…'],
  ['StartRun', 'runs/refund-2', 'Rerun with edited input…'],
  ['Answer', 'runs/review-1', /^Reject review-1/],
  ['Signal', 'runs/review-1', () => ui.press('Send signal…').then(() => ui.fill('Signal name', 'unknown'))],
  ['Bulk', 'runs/review-2', 'Change priority…'],
  ['Bulk', 'runs/review-2', 'Cancel run…'],
  ['StartTime', 'runs/review-2', 'Change start time…'],
  ['EditInput', 'runs/review-2', 'Edit input…'],
  ['Bulk', 'runs?task=refund', () => ui.click(ui.page.getByLabel('Select refund-1')).then(() => ui.press('Retry…'))],
  [
    'Range',
    'runs?task=refund',
    async () => {
      await ui.page.getByLabel('Time of creation').selectOption('custom');
      await ui.submit('Apply');
      await ui.dialog.getByRole('alert').waitFor();
    },
  ],
];

testChangingBrowser(
  'every dialog passes axe and works by keyboard, in light and dark mode and at 390 px',
  async ({ ui, page, server }) => {
    const dialogs = dialogsOf(ui, await createSubjects(server));
    const problems = [];
    const checked = new Set();
    await ui.open('system');
    for (const [name, path, opener] of dialogs) {
      if (!page.url().endsWith(`#/${path}`)) await ui.visit(path);
      await (typeof opener === 'function' ? opener() : ui.press(opener));
      await ui.dialog.waitFor();
      await ui.loaded();
      problems.push(...(await audit(page, `${name} on ${path}`)));
      await page.keyboard.press('Escape');
      await ui.dialog.waitFor({ state: 'detached' });
      checked.add(name);
    }
    await server.call('delete_schedule', { name: 'poll' });
    assert.deepEqual(problems, []);
    assert.equal(checked.size, countDialogsInSource(), 'a dialog is missing from this test');
  },
);

test('a dialog that opens within a frame of Escape stays open', async ({ ui, page }) => {
  const menu = page.getByLabel('Time of creation');
  await ui.open('runs?task=unknown');
  await menu.selectOption('custom');
  await ui.dialog.waitFor();
  await menu.evaluate(async (select) => {
    const first = document.querySelector('dialog');
    const closed = new Promise((resolve) => first.addEventListener('close', resolve));
    await first.dispatchEvent(new Event('cancel')); // as Escape does; awaiting lets the page render
    first.close();
    select.value = 'custom';
    select.dispatchEvent(new Event('change'));
    await closed;
  });
  assert.equal(await ui.dialog.count(), 1);
  await ui.confirm('Cancel');
});
