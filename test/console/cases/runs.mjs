// The list of runs: filters, tabs, folded children and bulk actions.
import assert from 'node:assert/strict';
import { PATIENCE_MS, test, testChangingBrowser, until } from '../harness.mjs';
import { complete, fail, failStep, save, suspend } from '../server.mjs';

const lists = (ui, keys) =>
  until(`the list is ${keys}`, async () => (await ui.loaded(), (await ui.listedRuns()).join() === keys.join())).catch(
    async () => assert.deepEqual(await ui.listedRuns(), keys),
  );

test('the filter box suggests values, and tabs count each status', async ({ ui, page, server }) => {
  await server.work(
    'thumbnail',
    { key: 'photo-1', tags: { album: 'summer 1' } },
    fail('corrupt harbour.jpg', 'DecodeError'),
  );
  await server.work('thumbnail', { key: 'photo-2' }, complete());
  await server.work(
    'thumbnail',
    { key: 'photo-3' },
    { type: 'wait', name: 'rest', duration_ms: 3 * 86_400_000 },
    suspend(),
  );
  await server.submit('thumbnail', { key: 'photo-4', delay: '1h' });
  await ui.open('runs');
  await ui.type('thumb');
  await ui.click(page.getByRole('option', { name: 'task:thumbnail' }));
  await lists(ui, ['photo-4', 'photo-3', 'photo-2', 'photo-1']);
  await ui.shows('Wakes in 3 d', ui.row('photo-3'));
  await ui.shows(/^Starts in/, ui.row('photo-4'));
  const tabs = page.getByRole('navigation', { name: 'Status' }).getByRole('link');
  await tabs.getByText('Sleeping').waitFor();
  assert.deepEqual(await tabs.allTextContents(), [
    'All 4',
    'Running 0',
    'Queued 0',
    'Failed 1',
    'Completed 1',
    'Sleeping 1',
    'Scheduled 1',
  ]);
  await ui.click(ui.link(/^Created/));
  await lists(ui, ['photo-1', 'photo-2', 'photo-3', 'photo-4']);
  for (const order of [
    [2, 1, 4, 3],
    [3, 4, 1, 2],
    [4, 3, 2, 1],
  ]) {
    await ui.press('Sort by Status');
    await lists(
      ui,
      order.map((n) => `photo-${n}`),
    );
  }
  await page.getByLabel('Order').selectOption('Oldest first');
  await lists(ui, ['photo-1', 'photo-2', 'photo-3', 'photo-4']);
  await ui.shows('Total time', page.getByTitle('including waits'));
  await ui.click(ui.link('Sleeping 1'));
  await lists(ui, ['photo-3']);

  const year = new Date((await server.run('photo-1')).created_at).getFullYear();
  const searches = [
    ['tag:"album=summer 1"', ['photo-1']],
    ['tag:album="summer 1"', ['photo-1']],
    ['key:photo-2', ['photo-2']],
    ['error:DecodeError', ['photo-1']],
    ['task:thumbnail finished:1h', ['photo-1', 'photo-2']],
    [`task:thumbnail created:..${year - 2}-01-01`, []],
    [`task:thumbnail status:completed created:${year - 2}-01-01..`, ['photo-2']],
  ];
  for (const [text, keys] of searches) {
    await ui.search(text);
    await lists(ui, keys);
  }
  await ui.search('harbour');
  await lists(ui, ['photo-1']);
  await ui.search((await server.run('photo-4')).id);
  await ui.heading('photo-4');
  assert.equal(ui.searches, 10);
});

test('a sort covers all pages, is part of the link, and says when it reaches its limit', async ({
  ui,
  page,
  server,
}) => {
  const keys = (from, to) => Array.from({ length: to - from }, (_, n) => `row-${from + n}`);
  const run = (key) => ({ task: 'sorted', queue: 'sorted', key, delay: '1d' });
  await server.request('runs/batch', { runs: keys(0, 1000).map(run) });
  await ui.open('runs?task=sorted');
  await ui.press('Sort by Key or ID');
  await lists(ui, keys(0, 50));
  await ui.click(ui.link('Next page'));
  await lists(ui, keys(50, 100));
  await page.reload();
  await lists(ui, keys(50, 100));
  assert.equal(await page.getByText('runs are sorted').count(), 0);

  await server.request('runs', run('row-1000'));
  await page.getByLabel('Order').selectOption('Key, Z to A');
  await ui.shows('Only the newest 1,000 matching runs are sorted.');
  assert.equal((await ui.listedRuns())[0], 'row-1000');
});

test('completed runs are found behind a backlog, and the backlog is counted in full', async ({ ui, server }) => {
  const later = async (id) => {
    const { created_at } = await server.run(id);
    await until('the clock has advanced', async () => (await server.call('server_time_ms')).now_ms > created_at);
  };
  await later((await server.work('burst', { key: 'burst-before' }, complete())).id);
  await later(await server.submit('burst'));
  // A separate queue lets this run overtake on a cluster too, where priority applies only within a shard.
  await later(await server.submit('burst', { key: 'burst-urgent', queue: 'burst-urgent' }));
  const sendUrgent = await server.claim('burst-urgent');
  await sendUrgent(complete());
  await server.request('runs/batch', { runs: Array(299).fill({ task: 'burst', queue: 'burst' }) });
  await ui.open('queues');
  await ui.link('300', ui.row('burst')).first().waitFor();
  await ui.visit('runs?task=burst&status=completed');
  await lists(ui, ['burst-urgent', 'burst-before']);
  await server.send((await server.claimMany('burst', 300)).map(({ lease }) => ({ ...complete(), lease })));
});

test('a menu selects a range of dates', async ({ ui, page, server }) => {
  const year = new Date((await server.run(await server.submit('dated', { key: 'dated-1' }))).created_at).getFullYear();
  const menu = page.getByLabel('Time of creation');
  await ui.open('runs?task=dated');
  await menu.selectOption('Choose dates…');
  await ui.submit('Apply');
  await ui.shows('Enter a start, an end or both.', ui.dialog);
  await ui.fill('From', `${year - 2}-01-01T00:00`);
  await ui.fill(/^To/, `${year - 3}-01-01T00:00`);
  await ui.submit('Apply');
  await ui.shows('Enter an end that is after the start.', ui.dialog);
  await ui.fill(/^To/, `${year - 1}-01-01T00:00`);
  await ui.confirm('Apply');
  await ui.shows('No matching runs.');
  await menu.selectOption('Last 24 hours');
  await lists(ui, ['dated-1']);
  assert.match(page.url(), /task=dated&created=24h$/);
});

test('children are folded under their parent, failures first', async ({ ui, server }) => {
  await server.withSample();
  await ui.open('runs?status=failed');
  await ui.press('Children of payroll-june');
  const children = ui.page.getByRole('list', { name: 'Child runs' });
  await ui.shows('All children: 1 failed, 49 completed', children);
  assert.match(await children.getByRole('listitem').first().innerText(), /^payout 7\s.*has no email address/s);
  assert.equal(await ui.link(/^payout \d+$/, children).count(), 5);
  assert.equal(await ui.link('child').count(), 0);
  await ui.click(ui.page.getByLabel('Include child runs'));
  await ui.link('child').waitFor();
});

test('an ID is shown whole if it fits, and the search box accepts what is shown or selected', async ({
  ui,
  page,
  server,
}) => {
  const id = await server.submit('keyless');
  /** Returns the characters that fit. An ellipsis covers up to two of them if the ID is truncated. */
  const read = () =>
    page.locator('.run-id').evaluate((element) => {
      const { right } = element.parentElement.getBoundingClientRect();
      const range = document.createRange();
      const drawn = [...element.textContent].filter((_, i) => {
        range.setStart(element.firstChild, i);
        range.setEnd(element.firstChild, i + 1);
        return range.getBoundingClientRect().right <= right + 1;
      });
      getSelection().selectAllChildren(element);
      return { drawn: drawn.join(''), selected: `${getSelection()}` };
    });
  await ui.open('runs?task=keyless');
  assert.deepEqual(await read(), { drawn: id, selected: id });
  await page.setViewportSize({ width: 390, height: 860 });
  const narrow = await read();
  await page.setViewportSize({ width: 1360, height: 860 });
  assert.ok(narrow.drawn.length < id.length && id.startsWith(narrow.drawn), narrow.drawn);
  assert.equal(narrow.selected, id);
  await ui.visit('system');
  await ui.search(narrow.drawn.slice(0, -2));
  await ui.click(ui.link(id));
  await ui.heading('keyless');
  assert.deepEqual(await read(), { drawn: id, selected: id });
});

test('throttled runs are listed by their limit', async ({ ui, server }) => {
  for (const limit of ['smtp', 'sms']) {
    await server.call('set_limit', { limit, running: 1 });
    await server.work(`send-${limit}`, { key: `${limit}-1`, limits: [limit] });
    await server.submit(`send-${limit}`, { key: `${limit}-2`, limits: [limit] });
    assert.deepEqual(await server.claimMany(`send-${limit}`, 1), []);
  }
  await ui.open('queues');
  await ui.click(ui.row('smtp', ui.card('Limits')).getByRole('link'));
  await lists(ui, ['smtp-2']);
  await ui.shows('Held by limit smtp');
});

test('a bulk action changes only the selected runs, or all that match', async ({ ui, page, server }) => {
  const runs = Array.from({ length: 60 }, (_, n) => ({ task: 'digest', queue: 'digest', key: `digest-${n}` }));
  await server.request('runs/batch', { runs });
  const other = await server.submit('not-a-digest');
  await ui.open('runs?task=digest');
  const [first, second] = await ui.listedRuns();
  await ui.click(page.getByLabel(`Select ${first}`, { exact: true }));
  await ui.press('Change priority…');
  await ui.fill('Priority', '9001');
  await ui.submit('Change the priority of 1 run');
  await ui.shows('Invalid priority “9001”. Enter a whole number from 0 to 9,000.', ui.dialog);
  await ui.fill('Priority', '9000');
  await ui.confirm('Change the priority of 1 run');
  assert.deepEqual([(await server.run(first)).priority, (await server.run(second)).priority ?? 0], [9000, 0]);

  await ui.click(ui.link('Next page'));
  await until('the second page is listed', async () => (await ui.listedRuns()).length === 10);
  await ui.click(ui.link('First page'));
  await until('the first page is listed', async () => (await ui.listedRuns()).length === 50);
  await ui.click(page.getByLabel('Select all on this page'));
  await ui.press('Select all 60 matching');
  await ui.press('Cancel…');
  await ui.confirm('Cancel 60 runs');
  assert.equal((await server.request('runs?task=digest&status=cancelled&limit=100')).runs.length, 60);
  assert.equal(await server.status(other), 'queued');
});

test('a bulk action skips a run that stops matching while the dialog is open', async ({ ui, page, server }) => {
  const runs = Array.from({ length: 51 }, () => ({ task: 'relabel', queue: 'relabel' }));
  await server.request('runs/batch', { runs });
  await ui.open('runs?task=relabel&status=queued');
  await ui.click(page.getByLabel('Select all on this page'));
  await ui.press('Select all 51 matching');
  await ui.press('Cancel…');
  await ui.shows('Cancel 51 runs?', ui.dialog);
  const started = await server.claim('relabel');
  await ui.confirm('Cancel 51 runs');
  assert.equal(await server.status(started.id), 'running');
  assert.equal((await server.request('runs?task=relabel&status=cancelled&limit=100')).runs.length, 50);
  await started(complete());
});

test('a bulk retry skips a run that fails again while the dialog is open', async ({ ui, page, server }) => {
  for (const key of ['credit-1', 'credit-2']) await server.work('credit', { key }, fail('declined'));
  await ui.open('runs?task=credit');
  await ui.click(page.getByLabel('Select all on this page'));
  await ui.press('Retry…');
  await ui.shows('Retry 2 runs?', ui.dialog);
  await server.request('runs/credit-1/retry', {});
  const again = await server.claim('credit');
  await again(fail('declined again'));
  await ui.confirm('Retry 2 runs');
  assert.deepEqual([await server.status('credit-1'), await server.status('credit-2')], ['failed', 'queued']);
});

testChangingBrowser('a large bulk action can be stopped and repeated, and ends', async ({ ui, page, server }) => {
  const [task, tags] = ['flood', { batch: 'flood' }];
  const startChild = { type: 'start_child', name: 'part', task: 'flood-part', queue: 'flood-part', tags };
  const listed = async (status) => (await server.request(`runs?task=${task}&status=${status}&limit=1000`)).runs;
  const begin = async (filter, button) => {
    await ui.open(`runs?${filter}`);
    await ui.click(page.getByLabel('Select all on this page'));
    await ui.press(/^Select all .* matching/);
    await ui.press(button);
  };
  const finish = async (button) => {
    await ui.submit(button);
    await ui.dialog.waitFor({ state: 'detached', timeout: 5 * PATIENCE_MS });
  };
  for (const count of [1000, 20])
    await server.request('runs/batch', { runs: Array(count).fill({ task, queue: task, tags }) });

  let [requests, release] = [0, undefined];
  const released = new Promise((resolve) => (release = resolve));
  await page.route('**/cancel', async (route) => (++requests > 5 && (await released), route.continue()));
  await begin(`task=${task}`, 'Cancel…');
  await ui.shows(/1,0\d\d runs match/, ui.dialog);
  await ui.submit('Cancel all matching runs');
  await ui.shows(/Processed [1-5] /, ui.dialog);
  await ui.submit('Stop');
  release();
  await ui.shows(/Cancelled \d runs, and then stopped/);
  await page.unrouteAll({ behavior: 'wait' });

  await begin(`task=${task}`, 'Cancel…');
  await ui.shows('runs match', ui.dialog);
  const { now_ms } = await server.call('server_time_ms');
  await until('the clock has advanced', async () => (await server.call('server_time_ms')).now_ms > now_ms);
  const late = await server.submit(task);
  await finish('Cancel all matching runs');
  assert.deepEqual(
    (await listed('queued')).map((run) => run.id),
    [late],
  );
  await server.request(`runs/${late}/cancel`, {});

  // The parent is on the first page of the retry, and its child is on the second.
  const parent = await server.work('flood-all', { tags });
  for (const count of [1000, 20]) {
    await server.request('runs/batch', { runs: Array(count).fill({ task, queue: task, tags }) });
    await server.finishMany(task, count, fail('no'));
  }
  await parent(startChild);
  const child = await server.claim('flood-part');
  await child(fail('no'));
  await parent(fail('no'));

  // A run on the second page is retried and fails again after the preview, so the action leaves it out.
  const newest = (await listed('failed'))[1].id;
  await begin('tag=batch%3Dflood&status=failed', 'Retry…');
  await ui.shows('runs match', ui.dialog);
  await server.request(`runs/${newest}/retry`, {});
  await (
    await server.claim(task)
  )(fail('again'));
  await finish('Retry all matching runs');
  await ui.shows('Retried 1,020 runs.');
  const statuses = await Promise.all([parent.id, child.id, newest].map(server.status));
  assert.deepEqual(statuses, ['queued', 'failed', 'failed']);
  await (
    await server.claim('flood-all')
  )(complete());
  await server.finishMany(task, 1019, complete());
});

test('a bulk retry handles each family once, and skips runs that need a decision', async ({ ui, page, server }) => {
  const tags = { batch: 'family' };
  const startChild = { type: 'start_child', name: 'pay', task: 'pay', queue: 'pay', tags };
  const parent = await server.work('pay-all', { tags }, startChild);
  const child = await server.claim('pay');
  await child(save('transfer'), failStep('notify'), fail('no'));
  await parent(fail('no'));
  const single = await server.work('pay-one', { tags }, fail('no'));
  const refunded = await server.work('pay-back', { tags }, failStep('ship'), save('refund'), fail('no'));
  const completed = await server.work('pay-done', { tags }, complete());

  await ui.open('runs?tag=batch%3Dfamily');
  await ui.click(page.getByLabel('Select all on this page'));
  assert.equal(await ui.button('Rerun…').count(), 0);
  await ui.press('Retry…');
  await ui.shows('Skips 1 child run', ui.dialog);
  await ui.shows('Skips 1 run: later steps followed the failure', ui.dialog);
  await ui.confirm('Retry 2 runs');
  const statuses = () => Promise.all([parent, child, single, refunded, completed].map(({ id }) => server.status(id)));
  assert.deepEqual(await statuses(), ['queued', 'failed', 'queued', 'failed', 'completed']);

  const [{ step }] = await (await server.claim('pay-all'))(startChild);
  assert.equal(step.child, child.id);
  assert.equal(await server.status(child.id), 'queued');
  assert.deepEqual(
    (await server.steps(child.id)).map(({ name }) => name),
    ['transfer'],
  );
});

test('a link can name a run by its low-level ID, and can omit the #', async ({ ui, page, server }) => {
  const { id } = await server.work('linked', { key: 'linked-1' }, fail('no'));
  await server.submit('linked', { key: 'linked-2', delay: '1h' });
  await ui.open(`runs/${encodeURIComponent(id.replace(/^(\d+)\./, '{fp:$1}:'))}`);
  await ui.heading('linked-1');
  await page.goto(`${server.origin}/runs?task=linked&status=scheduled`);
  await lists(ui, ['linked-2']);
});
