// Pausing, editing and dismissing runs, and the server's plan for a retry.
import assert from 'node:assert/strict';
import { test, until } from '../harness.mjs';
import { complete, fail, failStep, save } from '../server.mjs';

test('a running run can be paused and unpaused', async ({ ui, server }) => {
  const send = await server.work('transfer-funds');
  await ui.open(`runs/${send.id}`);
  await ui.press('Pause…');
  await ui.fill('Reason', 'fraud review');
  await ui.confirm('Pause 1 run');
  await ui.shows('Pausing after the running steps');
  await send(save('check'), { type: 'release' });
  await ui.shows('Paused: fraud review');
  await ui.press('Unpause');
  await ui.shows(/waiting for a worker/);
  assert.equal(await server.status(send.id), 'queued');
});

test('a bulk unpause reports the runs that a paused task still holds', async ({ ui, page, server }) => {
  await server.call('register_tasks', {
    worker_instance_id: 'holder',
    liveness_ttl_ms: 1000,
    tasks: [{ name: 'held-twice' }],
  });
  await server.request('tasks/held-twice/pause', {});
  await server.submit('held-twice', { key: 'still-held' });
  await ui.open('runs?task=held-twice&status=paused');
  await ui.click(page.getByLabel('Select still-held'));
  await ui.press('Unpause…');
  await ui.confirm('Unpause 1 run');
  await ui.shows('Skipped 1 run: still held by a paused task');
});

test('a scheduled run can get a new input and start time', async ({ ui, page, server }) => {
  const id = await server.submit('postcard', { input: { city: 'Pari' }, delay: '30d' });
  await ui.open(`runs/${id}`);
  await ui.press('Edit input…');
  await ui.fill('Input', '{"city": ');
  await ui.submit('Save input');
  await ui.shows('not valid JSON', ui.dialog);
  await ui.fill('Input', '{"city": "Paris", "id": 9007199254740993}');
  await ui.confirm('Save input');
  await ui.shows('9007199254740993');
  await ui.press('Change start time…');
  await ui.fill('Start time', '2999-05-06T09:00');
  await ui.confirm('Change start time');
  const wanted = await page.evaluate(() => new Date('2999-05-06T09:00').getTime());
  assert.equal(Math.round((await server.run(id)).resumes_at / 60_000), wanted / 60_000);
  await ui.press('Start now');
  await server.claim('postcard');
  await ui.button('Edit input…').waitFor({ state: 'detached' });
});

test('a dismissed run can retry only its failed steps after a confirmation', async ({ ui, server }) => {
  const steps = [{ ...failStep('charge'), key: 'ann' }, save('charge', { key: 'bob' })];
  const { id } = await server.work('collect-dues', {}, ...steps, fail('no'));
  await ui.open(`runs/${id}`);
  await ui.press('Dismiss…');
  await ui.fill('Reason', 'paid in cash');
  await ui.confirm('Dismiss 1 run');
  await ui.shows('paid in cash', ui.card('Summary'));
  await ui.press('Retry…');
  await ui.dialog.getByLabel('Retry only failed steps').check();
  await ui.shows('Keeps 1 result', ui.dialog);
  assert.ok(await ui.button('Retry', ui.dialog).isDisabled());
  await ui.dialog.getByLabel('Retry anyway').check();
  await ui.confirm('Retry');
  assert.equal((await server.steps(id)).map(({ key }) => key).join(), 'bob');
});

test('an incident can be dismissed, and a bulk retry then skips its runs', async ({ ui, page, server }) => {
  const unwanted = await server.work('restock', {}, fail('no', 'Discontinued'));
  const wanted = await server.work('restock', {}, fail('no', 'Outage'));
  const late = await server.submit('restock', { policy: { timeout_policy: { execution_deadline_ms: 1 } } });
  await until('the run has timed out', async () => (await server.status(late)) === 'timed_out');
  const dismiss = 'Dismiss… 1 × Discontinued in restock';
  await ui.open('');
  await until('the incident is listed', async () => {
    if (await ui.button(/^Show \d+ more/).count()) await ui.press(/^Show \d+ more/);
    return ui.button(dismiss).count();
  });
  await ui.press(dismiss);
  await ui.confirm('Dismiss 1 run');
  await ui.button(dismiss).waitFor({ state: 'detached' });
  await ui.visit('runs?task=restock&dismissed=yes');
  assert.equal((await ui.listedRuns()).length, 1);

  await ui.visit('runs?task=restock');
  await ui.click(page.getByLabel('Select all on this page'));
  await ui.press('Retry…');
  await ui.shows('By status: 1 timed out, 1 failed.', ui.dialog);
  await ui.shows('Skips 1 run: dismissed by a user.', ui.dialog);
  await server.request(`runs/${late}/dismiss`, {}); // after the preview
  await ui.confirm('Retry 2 runs');
  await ui.shows('Retried 1 run. Skipped 1 run: dismissed by a user.');
  const statuses = await Promise.all([unwanted.id, wanted.id, late].map((id) => server.status(id)));
  assert.deepEqual(statuses, ['failed', 'queued', 'timed_out']);
});

test('a retry keeps a future start time', async ({ ui, server }) => {
  const id = await server.submit('renew-plan', { delay: '30d' });
  await server.request(`runs/${id}/cancel`, {});
  await ui.open(`runs/${id}`);
  await ui.press('Retry…');
  assert.equal(await ui.button('Rerun with edited input…').count(), 0);
  await ui.click(ui.dialog.getByLabel('Retry anyway'));
  await ui.confirm('Retry');
  assert.equal(await server.status(id), 'scheduled');
});

test('a bulk retry skips expired runs, and runs that have completed since the preview', async ({
  ui,
  page,
  server,
}) => {
  const { id } = await server.work('send-code', {}, fail('no'));
  await server.work('send-code', {}, fail('no'));
  const stale = await server.submit('send-code', { expires: '1ms' });
  await until('the run has expired', async () => (await server.status(stale)) === 'timed_out');
  await ui.open('runs?task=send-code');
  await ui.click(page.getByLabel('Select all on this page'));
  await ui.press('Retry…');
  await ui.shows('Skips 1 run: expired before starting.', ui.dialog);
  await server.request(`runs/${id}/retry`, {});
  await (
    await server.claim('send-code')
  )(complete());
  await ui.confirm('Retry 2 runs');
  await ui.shows('Retried 1 run.');
  assert.deepEqual([await server.status(stale), await server.status(id)], ['timed_out', 'completed']);
});
