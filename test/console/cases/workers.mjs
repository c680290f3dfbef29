// The pages agree about workers, and about the runs that they serve or have lost.
import assert from 'node:assert/strict';
import { test } from '../harness.mjs';
import { complete } from '../server.mjs';

const register = (server, worker, more) =>
  server.request('worker/register', { worker, protocol: 1, lease_ms: 3_600_000, ...more });
const claim = async (server, worker, queue) =>
  (
    await server.request('worker/claim', {
      worker,
      request_id: crypto.randomUUID(),
      lease_ms: 3_600_000,
      queues: [queue],
      wait_ms: 5000,
    })
  ).runs[0];

test('a task has no worker if no worker serves its queue', async ({ ui, server }) => {
  const tasks = [
    { name: 'served', queue: 'queue-a' },
    { name: 'unserved', queue: 'queue-b' },
  ];
  await register(server, 'only-a', { tasks, queues: ['queue-a'] });
  await ui.open('tasks');
  await ui.shows('Active', ui.row(/^served/));
  await ui.shows('No worker', ui.row(/^unserved/));
  await ui.navigate('Workers');
  const queues = ui.row('only-a').getByRole('group', { name: 'Queues' });
  await queues.waitFor();
  await ui.page.getByRole('columnheader', { name: 'Connected' }).waitFor(); // an outage resets that time
  assert.deepEqual(await queues.getByRole('link').allInnerTexts(), ['queue-a']);
  await server.request('worker/leave', { worker: 'only-a' });
});

test("a worker's row leads to the runs that it holds, and after a crash to those that it lost", async ({
  ui,
  server,
}) => {
  await register(server, 'doomed', { tasks: [{ name: 'encode' }] });
  await server.work('encode', { key: 'encode-other' }, complete());
  await server.submit('encode', { key: 'encode-held' });
  await claim(server, 'doomed', 'encode');
  await server.submit('encode', { key: 'encode-waiting' });
  const expectHeldRun = async (link) => {
    await ui.open('workers');
    await ui.click(ui.link(link, ui.row('doomed')));
    await ui.heading('Runs');
    await ui.link('encode-held').waitFor();
    assert.deepEqual(await ui.listedRuns(), ['encode-held']);
  };
  await expectHeldRun(/^1/);
  await server.request('worker/leave', { worker: 'doomed', crashed: true });
  await expectHeldRun('View its runs');
});

test('a queue whose worker has stopped shows as stalled', async ({ ui, server }) => {
  await server.request('runs/batch', { runs: Array(200).fill({ task: 'stalling', queue: 'stalling' }) });
  await ui.open('queues');
  await ui.link('200', ui.row('stalling')).waitFor();
  await server.send((await server.claimMany('stalling', 50)).map(({ lease }) => ({ ...complete(), lease })));
  await ui.shows('Stalled', ui.row('stalling'));
});

test('a rerun with edited input gets the limit of its new tenant', async ({ ui, server }) => {
  await server.call('set_limit', { limit: 'kiosk:*', running: 1 });
  await register(server, 'shops', { tasks: [{ name: 'bill-shop', limit_by: { kiosk: '/name' } }] });
  await server.submit('bill-shop', { key: 'shop-1', input: { name: 'north' } });
  await (
    await server.claim('bill-shop')
  )(complete());
  await ui.open('runs/shop-1');
  await ui.press('Rerun with edited input…');
  await ui.fill('Input', '{"name": "south"}');
  await ui.fill('Run key', 'shop-2');
  await ui.confirm('Start run');
  await ui.heading('shop-2');
  assert.deepEqual((await server.run('shop-2')).limits, ['kiosk:south']);
});
test('a tenant with a hashed key is shown by its name', async ({ ui, server }) => {
  const tenant = 'Müller & Söhne GmbH';
  await server.call('set_limit', { limit: 'firm:*', running: 1 });
  await register(server, 'firms', { tasks: [{ name: 'bill-firm', limit_by: { firm: '/name' } }] });
  await server.work('bill-firm', { key: 'firm-1', input: { name: tenant } });
  await server.submit('bill-firm', { key: 'firm-2', input: { name: tenant } });
  assert.deepEqual(await server.claimMany('bill-firm', 1), []);
  await ui.open('queues');
  await ui.click(ui.link(/run/, ui.row(`firm:${tenant}`)));
  await ui.shows(`Held by limit firm:${tenant}`, ui.row('firm-2'));
  await server.request('worker/leave', { worker: 'firms' });
});
