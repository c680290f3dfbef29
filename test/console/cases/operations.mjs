// Approvals, queues, limits, budgets, schedules and flows.
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { test, until } from '../harness.mjs';
import { approvedBy, ask, complete, fail, suspend } from '../server.mjs';

async function approveAs(ui, name) {
  await ui.fill('Your name', name);
  await ui.submit('Approve');
}

test('an approval that needs two people counts each name once', async ({ ui, server }) => {
  await server.submit('publish', { key: 'book', tags: { 'flow.step': 'publish' }, text: 'Publish the book?' });
  await server.suspend('publish', 'waiting_for_approval', approvedBy(2));
  await ui.open('approvals');
  await ui.press('Approve book: Publish the book?');
  await approveAs(ui, 'Ann');
  await ui.shows('The run is waiting for more responses');
  await ui.press('Approve book: Publish the book?');
  await approveAs(ui, 'Ann');
  await ui.shows('Ann has already answered', ui.dialog);
  await ui.fill('Comment', 'Proofread');
  await approveAs(ui, 'Bob');
  await until('the run resumes', async () => (await server.status('book')) === 'queued');
  await ui.shows('Proofread', ui.row('Bob', ui.card('Recently answered')).filter({ hasText: 'book' }));
  await ui.visit('runs/book');
  await ui.shows(/^Approved by token:\w{8} as “Ann”$/, ui.card('History'));
  await ui.shows(/Approved by token:\w{8} as “Bob” · Proofread/, ui.card('History'));
});

test('the history reads an answer as the task does', async ({ ui, server }) => {
  const { id } = await server.work('wording', {}, ask('Now?', { key: 'a' }), ask('Later?', { key: 'b' }));
  await server.request(`runs/${id}/signals/ship?by=Ann`, 'false');
  await server.request(`runs/${id}/signals/ship?by=Bob`, '"OK"');
  await ui.open(`runs/${id}`);
  await ui.shows(/Rejected by token:\w{8} as “Ann”/, ui.card('History'));
  await ui.shows(/Approved by token:\w{8} as “Bob”/, ui.card('History'));
});

test('all pending approvals are counted and listed', async ({ ui, server }) => {
  await server.request('runs/batch', { runs: Array(30).fill({ task: 'sign', queue: 'sign' }) });
  const runs = [];
  for (let n = 0; n < 30; n++) runs.push(await server.claim('sign')); // one claim covers only one shard
  await server.send(
    runs.flatMap(({ lease }, n) => [ask(`Sign ${n}?`), suspend()].map((command) => ({ ...command, lease }))),
  );
  const pending = (await server.request('runs?status=awaiting_approval&limit=100')).runs.length;
  await ui.open('');
  await ui.click(ui.link(`${pending} pending approvals`));
  await ui.link(`Approvals ${pending}`).waitFor();
  await ui.shows('Sign 29?');
  assert.equal(await ui.button(/^Approve sign: /).count(), 30);
  for (const { id } of runs) await server.request(`runs/${id}/cancel`, {});
});

test('a list that fails to load says so', async ({ ui, page }) => {
  await page.route(/list_(budgets|quota_policies)$/, (route) =>
    route.fulfill({ status: 503, json: { detail: 'store is busy' } }),
  );
  await ui.open('queues');
  for (const card of ['Budgets', 'Quotas']) await ui.shows('store is busy', ui.card(card));
  await page.unrouteAll({ behavior: 'ignoreErrors' });
});

test('draining a queue and resetting a budget ask first', async ({ ui, server }) => {
  const budget_id = await server.createBudget('ads');
  await server.submit('outbox');
  const usage = { handle: await server.claimHandle('outbox'), budget_id, custom: [{ dimension: 'tokens', amount: 7 }] };
  await server.call('report_usage', usage);
  await ui.open('queues');
  await ui.press('Drain… outbox');
  await ui.shows('New submissions to this queue will fail', ui.dialog);
  await server.submit('outbox');
  await ui.confirm('Drain queue');
  await ui.shows('Draining', ui.row('outbox'));
  await assert.rejects(server.submit('outbox'), /draining/);

  await ui.press('Edit… team ads');
  await ui.fill('tokens', '250');
  await ui.confirm('Save');
  await ui.press('Reset… team ads');
  await ui.shows('7 of 250 tokens');
  await ui.confirm('Reset budget');
  await ui.shows('0 of 250 tokens');
});

test('editing a limit keeps its other fields, and an override is marked and can be removed', async ({ ui, server }) => {
  await server.call('set_limit', { limit: 'shop:*', running: 2, per: '1m=500' });
  await server.work('crawl', { limits: ['shop:north'] });
  await ui.open('queues');
  const north = ui.row('shop:north');
  await ui.press('Edit… shop:north');
  await ui.click(ui.dialog.getByLabel('Change shop:* for every key'));
  await ui.fill(/^Running/, '3');
  await server.call('set_limit', { limit: 'shop:*', running: 2, per: '1m=600' }); // while the dialog is open
  await ui.confirm('Save');
  await ui.shows('Changed shop:* from 2 running, 600 per 1m to 3 running, 600 per 1m');
  await ui.shows('1 of 3 running', north);
  assert.equal(await north.getByText('override').count(), 0);
  await ui.press('Edit… shop:north');
  await ui.fill(/^Running/, '9');
  await ui.confirm('Save');
  await ui.shows('1 of 9 running', north);
  await ui.shows(/^override$/, north);
  await ui.press('Remove override… shop:north');
  await ui.confirm('Remove override');
  await ui.shows('1 of 3 running', north);
});

test('the Workers page shows versions and crashed workers', async ({ ui, server }) => {
  const worker = { worker_instance_id: 'web-9/41', host: 'web-9', pid: 41, sdk: 'go/0.4.0', liveness_ttl_ms: 600_000 };
  await server.call('register_tasks', { ...worker, tasks: [{ name: 'thumbnail' }] });
  await server.call('retire_worker', { worker_instance_id: worker.worker_instance_id, crashed: true });
  await ui.open('workers');
  await ui.shows('The process exited', ui.row('web-9:41'));
  await ui.shows(/^[0-9a-f]{8}$/, ui.row('web-9:41'));
});

test('the overview reports an exhausted quota and missing workers, and a long error stays short', async ({
  ui,
  server,
}) => {
  const quota_policy_id = randomUUID();
  await server.call('create_quota_policy', { quota_policy_id, window_seconds: 3600, max_requests_per_window: 1 });
  for (const _ of [1, 2]) await server.call('submit', { lane_id: 'rationed', policy: { quota_policy_id } });
  await server.call('complete', { handle: await server.claimHandle('rationed') });
  await server.work('verbose', {}, fail(`${'word '.repeat(4000)}end`, 'LongError'));
  await server.submit('abandoned');
  await ui.open('');
  const incident = (text) => ui.card('Needs attention').getByRole('listitem').filter({ hasText: text });
  const expand = ui.button(/^Show \d+ more/);
  for (const text of [/1 of 1 starts, next slot in/, '1 run of abandoned waiting for a worker', 'LongError'])
    await until(`the overview shows ${text}`, async () => {
      if (await expand.count()) await expand.click();
      return incident(text).count();
    });
  for (const width of [1360, 390]) {
    await ui.page.setViewportSize({ width, height: 860 });
    assert.ok((await incident('LongError').boundingBox()).height < 110, `at ${width} px`);
  }
  await ui.page.setViewportSize({ width: 1360, height: 860 });
  await ui.press('Show the error of 1 × LongError in verbose');
  await ui.press(/^Show all/);
  await ui.shows(/word end$/, incident('LongError'));
  await ui.visit('queues');
  await ui.shows('Full', ui.row(quota_policy_id));
  await ui.shows(/^[\d.]+ (s|min)/, ui.row('abandoned'));
});

test('a schedule is run, edited, paused and resumed, and shows its last outcome', async ({ ui, server }) => {
  const definition = {
    name: 'weekly',
    lane_id: 'weekly',
    execution_kind: 'report',
    priority: 7,
    input_payload: btoa('7'),
  };
  await server.call('set_limit', { limit: 'x', running: 1 });
  await server.call('put_schedule', { ...definition, expression: '0 2 29 2 *', dynamic: true, extra_limits: ['x'] });
  await ui.open('schedules');
  const row = ui.row('weekly');
  await ui.press('Run now weekly');
  await ui.shows('Submitted a run of weekly');
  await (
    await server.claim('weekly')
  )(fail('no'));
  await ui.press('Edit… weekly');
  await ui.fill('Expression', 'often');
  await ui.submit('Save');
  await ui.dialog.getByRole('alert').waitFor();
  await ui.fill('Expression', '15 9 29 2 *');
  await ui.fill('Time zone', 'Asia/Tokyo');
  await ui.confirm('Save');
  await ui.shows('Feb 29, 09:15 GMT+9', row);
  await ui.shows('Failed', row);
  const { schedule, dynamic, extra_limits } = await server.call('get_schedule', { name: 'weekly' });
  assert.deepEqual([dynamic, extra_limits], [true, ['x']]);
  assert.deepEqual({ ...schedule, ...definition }, schedule);
  await ui.press('Pause… weekly');
  await ui.fill('Reason', 'new disk');
  await ui.confirm('Pause schedule');
  await ui.shows('new disk', row);
  await ui.press('Resume weekly');
  await ui.shows('Resumed weekly');
});

test('a schedule lists the runs that it skipped', async ({ ui, server }) => {
  await server.call('put_schedule', { name: 'tick', expression: 'every 1s', lane_id: 'tick', execution_kind: 'tick' });
  await until('a run is skipped', async () => (await server.call('get_schedule', { name: 'tick' })).skips.length);
  await ui.open('schedules');
  await ui.press(/skipped runs of tick/);
  await ui.shows('Previous run had not finished', ui.dialog);
  await server.call('delete_schedule', { name: 'tick' });
});

test('a flow is drawn by levels, and is approved, retried and cancelled from its page', async ({
  ui,
  page,
  server,
}) => {
  await server.createFlow('etl');
  await server.suspend('etl', 'waiting_for_approval', approvedBy(1));
  await ui.open('runs');
  await ui.click(ui.link('Flows'));
  await ui.click(ui.link('etl'));
  const graph = page.getByRole('group', { name: 'Graph of the steps' });
  const left = async (name) => (await ui.link(new RegExp(name), graph).boundingBox()).x;
  assert.ok((await left('extract')) < (await left('clean')) && (await left('clean')) < (await left('load')));
  await ui.press(/^Approve extract/);
  await approveAs(ui, 'Ann');
  await ui.shows('Approved extract');
  await (
    await server.claim('etl')
  )(complete());
  await (
    await server.claim('etl')
  )(fail('bad row'));
  await graph.getByTitle('load: Skipped').waitFor();
  await ui.shows(/Critical path .* extract → clean/);
  await ui.press('Retry failed steps…');
  await ui.shows('These steps run again: clean, load.', ui.dialog);
  await ui.confirm('Retry');
  await (
    await server.claim('etl')
  )(complete());
  await graph.getByTitle('load: Queued').waitFor();
  await ui.press('Cancel flow…');
  await ui.confirm('Cancel flow');
  await graph.getByTitle('load: Cancelled').waitFor();
  await server.createFlow('etl-backlog');
  await ui.visit('tasks');
  await ui.click(ui.link('Flow steps'));
  await ui.heading('Flow steps');
  await ui.shows('Each flow file defines its own steps');
});

test('a blocked step of a flow has the same status on every page', async ({ ui, page, server }) => {
  const flow = await server.createFlow('blocked');
  await ui.open(`flows/${flow}`);
  await ui.shows('Awaiting dependencies', ui.row('clean'));
  await ui.visit('runs?queue=blocked');
  await ui.click(ui.link(/^Awaiting other runs/));
  await ui.row('extract').waitFor({ state: 'detached' });
  await ui.shows('Awaiting dependencies', ui.row('clean'));
  await ui.click(ui.link('clean'));
  await ui.heading('clean');
  await ui.shows('Awaiting dependencies');
  assert.doesNotMatch(await page.getByRole('main').innerText(), /child/i);
});

test('the backlog tile counts queued runs and links to the oldest', async ({ ui, server }) => {
  for (const key of ['stuck-1', 'stuck-2']) await server.submit('stuck', { key });
  await ui.open('tasks/stuck');
  // The count is a lower bound if earlier cases have left a large backlog.
  await ui.shows(/^(2|[12]\+) oldest \d/, ui.card('Throughput'));
  await ui.click(ui.link(/^oldest /, ui.card('Throughput')));
  await ui.heading('stuck-1');
});

test('a step of a flow has the same status as its run', async ({ ui, server }) => {
  const flow = await server.createFlow('napping');
  const send = await server.claim('napping');
  await send({ type: 'wait', name: 'nap', duration_ms: 3_600_000 }, suspend());
  await ui.open(`flows/${flow}`);
  await ui.shows('Sleeping', ui.row('extract'));
});
