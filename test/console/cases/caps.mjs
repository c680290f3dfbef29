// No sample poses as the whole. Each list gets one item more than its cap, with the interesting item last.
// These cases leave long lists behind, so they run last.
import assert from 'node:assert/strict';
import { test, until } from '../harness.mjs';
import { approvedBy, ask, complete, fail, log, save, suspend } from '../server.mjs';

const numbered = (prefix, count) => Array.from({ length: count }, (_, n) => `${prefix}${`${n}`.padStart(4, '0')}`);

async function forEach(items, handle) {
  const queue = items.values();
  const work = async () => {
    for (const item of queue) await handle(item);
  };
  await Promise.all(Array.from({ length: 16 }, work));
}

/** Submits and claims up to 1,000 runs, and sends the same commands for each. */
async function workMany(server, task, count, ...commands) {
  await server.request('runs/batch', { runs: Array(count).fill({ task, queue: task }) });
  const runs = [];
  await until('all runs are claimed', async () => runs.push(...(await server.claimMany(task, count))) === count);
  if (commands.length)
    await server.send(runs.flatMap(({ lease }) => commands.map((command) => ({ ...command, lease }))));
  return runs;
}

const findIncident = (ui, button) =>
  until(`the overview has the button ${button}`, async () => {
    if (await ui.button(/^Show \d+ more/).count()) await ui.press(/^Show \d+ more/);
    return ui.button(button).count();
  });

test('a small incident is counted behind a large one, and stays when that is dismissed', async ({ ui, server }) => {
  await workMany(server, 'crm', 40, fail('email', 'KeyError'));
  await workMany(server, 'crm', 700, fail('reset', 'ConnectionError'));
  const [small, large] = ['Dismiss… 40 × KeyError in crm', 'Dismiss… 700 × ConnectionError in crm'];
  await ui.open('');
  for (const incident of [small, large]) await findIncident(ui, incident);
  await ui.press(large);
  await ui.confirm('Dismiss 700 runs');
  await ui
    .button(/ConnectionError in crm/)
    .first()
    .waitFor({ state: 'detached' });
  await findIncident(ui, small);
});

test('all runs of a small incident can be selected behind more failures than a count examines', async (context) => {
  const { ui, page, server } = context;
  await workMany(server, 'erp', 60, fail('bad', 'ValueError'));
  for (const count of [700, 700]) await workMany(server, 'erp', count, fail('email', 'KeyError'));
  await ui.open('runs?task=erp&status=failed&error=ValueError');
  await ui.click(page.getByLabel('Select all on this page'));
  await ui.click(ui.button(/^Select all [56]0\+? matching/));
  await ui.press('Dismiss…');
  await ui.confirm('Dismiss 60 runs');
});

test('an overview that has not checked everything does not say that all is well', async ({ ui, page }) => {
  const overview = {
    incidents: [],
    partial: ['stuck'],
    attention: { approvals: [], approvals_count: 0, full: [], schedules: [] },
    newest: [],
  };
  await page.route('**/v1/changes*', (route) => route.fulfill({ body: `${JSON.stringify({ overview })}\n` }));
  await page.route('**/v1/published*', (route) => route.fulfill({ json: { events: [] } }));
  await ui.open('');
  await ui.shows('Nothing found so far.');
  await ui.shows('Not every run has been checked for being stuck.');
  await page.unrouteAll({ behavior: 'ignoreErrors' });
});

test('a search finds a run behind 520 newer matches, and says what it has searched', async ({ ui, server }) => {
  await server.submit('brew', {
    key: 'teapot-globex',
    tags: { customer: 'Globex GmbH' },
    input: 'oolong',
    delay: '1d',
  });
  await server.request('runs/batch', {
    runs: numbered('teapot-', 520).map((key) => ({ task: 'brew', key, delay: '1d' })),
  });
  await ui.open('runs');
  await ui.search('tag:customer="Globex GmbH" teapot');
  await ui.link('teapot-globex').waitFor();
  await ui.search('oolong');
  await ui.shows(/No matching runs\..* but not inputs and results\..*FF_SEARCH=payloads/);
});

test('a limit that holds runs comes first, and any limit can be found and edited', async ({ ui, page, server }) => {
  await forEach(numbered('tenant-', 1001), (limit) => server.call('set_limit', { limit, running: 1 }));
  const limits = ['tenant-1000'];
  await server.work('tenant-job', { limits });
  await server.submit('tenant-job', { limits });
  assert.deepEqual(await server.claimMany('tenant-job', 1), []);
  await ui.open('queues');
  await ui.shows('Full', ui.row('tenant-1000'));
  await page.getByLabel('Limit or tenant').fill('tenant-0999');
  await ui.press('Filter');
  await ui.press('Edit… tenant-0999');
  await ui.fill(/^Running/, '4');
  await ui.confirm('Save');
  await ui.shows('0 of 4 running', ui.row('tenant-0999'));
  await ui.visit('');
  await findIncident(ui, 'Raise limit… tenant-1000');
  await ui.press('Raise limit… tenant-1000');
  await ui.fill(/^Running/, '2');
  await ui.confirm('Save');
  await server.claim('tenant-job');
});

test('a failing schedule comes first, and every page has the last outcomes', async ({ ui, server }) => {
  const names = numbered('sync-', 101);
  const definition = { expression: '0 2 29 2 *', lane_id: 'syncs', execution_kind: 'syncs' };
  await forEach(names, (name) => server.call('put_schedule', { name, ...definition }));
  for (const [name, outcome] of [
    [names[99], complete()],
    [names[100], fail('no')],
  ]) {
    await server.call('run_schedule', { name });
    const send = await server.claim('syncs');
    await send(outcome);
  }
  await ui.open('schedules');
  await ui.shows('Failed', ui.row('sync-0100'));
  await ui.click(ui.link('Failing'));
  await ui.row('sync-0000').waitFor({ state: 'detached' });
  await ui.row('sync-0100').waitFor();
  await ui.visit('schedules?name=sync-');
  await ui.shows('Completed', ui.row('sync-0099'));
  await ui.click(ui.link('Next page'));
  await ui.shows('Failed', ui.row('sync-0100'));
});

test('a failure and an approval beyond the 200th step of a flow come first', async ({ ui, page, server }) => {
  const flow = await server.createFlow('long-flow', numbered('step-', 203));
  for (let n = 0; n < 201; n++) await (await server.claim('long-flow'))(complete());
  await server.suspend('long-flow', 'waiting_for_approval', approvedBy(1));
  await ui.open(`flows/${flow}`);
  await ui.shows('Showing 200 of 203.');
  await ui.press(/^Approve step-0201/);
  await ui.fill('Your name', 'Ann');
  await ui.confirm('Approve');
  await (
    await server.claim('long-flow')
  )(fail('disk full'));
  await ui.shows('disk full', ui.row('step-0201'));
  await page.getByLabel('Filter steps').fill('skipped');
  await until('only the last step is listed', async () => (await ui.listedRuns()).join() === 'step-0202');
});

test('every pending approval can be reached, and older answers are mentioned', async ({ ui, server }) => {
  const earlier = await workMany(server, 'expense', 100, ask('Pay?'), suspend());
  await server.work('expense', { key: 'expense-last' }, ask('Pay the last?'), suspend());
  await ui.open('approvals');
  await ui.click(ui.link('Next page'));
  await ui.press(/^Approve expense-last/);
  await ui.fill('Your name', 'Ann');
  await ui.confirm('Approve');
  assert.equal(await server.status('expense-last'), 'queued');
  await forEach(earlier, ({ id }) => server.request(`runs/${id}/approve`, { by: 'Bob' }));
  await ui.shows('Older answers are in the history of each run');
});

test('the overview says that it checks only the newest events for loops', async ({ ui, server }) => {
  await forEach(numbered('tick-', 101), (subject) => server.request('publish', { name: 'ticked', subject }));
  await ui.open('');
  await ui.shows('Only the newest 100 events were checked for loops.');
});

test('a run with 5,001 steps does not deny that it has the last one', async ({ ui, server }) => {
  const send = await server.work('many-steps', {}, save('first'));
  for (const part of numbered('', 5)) await send(...numbered(part, 1000).map((key) => save('row', { key })));
  await send(complete());
  await ui.open(`runs/${send.id}?step=row&key=00040999`);
  await ui.shows('The loaded steps include no step “row 00040999”');
  await ui.shows('Showing the first 5,000 steps');
});

test("a step's logs and a very long line say that they are cut", async ({ ui, server }) => {
  const lines = [log('first\n'), save('talk'), log('more\n'.repeat(2000)), log(`${'x'.repeat(8001)}\n`)];
  const { id } = await server.work('long-log', {}, ...lines, complete());
  await ui.open(`runs/${id}?step=talk`);
  await ui.shows('download the log for the whole line');
  await ui.shows("Only the end of the run's log is loaded.", ui.card('Step talk'));
});

test('the logs of attempts before the last 20 are mentioned', async ({ ui, server }) => {
  const { id } = await server.work('persistent', {}, log('only the first attempt logs\n'), fail('no'));
  for (let n = 0; n < 20; n++) {
    await server.request(`runs/${id}/retry`, { force: true });
    const send = await server.claim('persistent');
    await send(fail('no'));
  }
  await ui.open(`runs/${id}`);
  await ui.shows('Download the log for all of it.', ui.card('Logs'));
});

test('a long history and a long stream say that they are cut', async ({ ui, server }) => {
  const send = await server.work('eventful');
  for (let position = 0; position <= 5000; position += 500)
    await send({ type: 'emit', name: 'count', attempt: 0, position, values: Array(position < 5000 ? 500 : 1).fill(7) });
  await send({ type: 'release' });
  await forEach([...Array(1000).keys()], (n) =>
    server.call('change_priority', { execution_id: send.id, new_priority: n + 1 }),
  );
  await ui.open(`runs/${send.id}`);
  await ui.shows('Showing the first 1,000 events.', ui.card('History'));
  await ui.shows('Showing the last 5,000 events.', ui.card('Stream'));
});

test('101 failed children keep their own incident, and a retry says that its preview is partial', async (context) => {
  const { ui, server } = context;
  const start = (key) => ({ type: 'start_child', name: 'part', key, task: 'wide-part', queue: 'wide-part' });
  const parent = await server.work('wide-parent', {}, ...numbered('', 101).map(start));
  await forEach(await server.claimMany('wide-part', 101), (send) => send(fail('no', 'WideError')));
  await parent(fail('no', 'WideError'));
  await ui.open(`runs/${parent.id}`);
  await ui.press('Retry…');
  await ui.shows('There are too many child runs to list', ui.dialog);
  await ui.open('');
  await findIncident(ui, 'Show the error of 101 × WideError in wide-part');
});

test('the 51st approval of a flow links to its run', async ({ ui, server }) => {
  const flow = await server.createFlow('many-gates', numbered('gate-', 51), []);
  for (let n = 0; n < 51; n++) await server.suspend('many-gates', 'waiting_for_approval', approvedBy(1));
  await ui.open(`flows/${flow}`);
  assert.equal(await ui.button(/^Approve gate-/).count(), 50);
  await ui.click(ui.link('Review'));
  await ui.heading('gate-0050');
  await ui.button(/^Approve gate-0050/).waitFor();
});

test('the list of crashed workers says that it has only the last 20', async ({ ui, server }) => {
  for (const worker_instance_id of numbered('flaky-', 21)) {
    await server.call('register_tasks', { worker_instance_id, liveness_ttl_ms: 600_000, tasks: [{ name: 'flaky' }] });
    await server.call('retire_worker', { worker_instance_id, crashed: true });
  }
  await ui.open('workers');
  await ui.shows('Showing the last 20 crashes.');
});

test('the running runs of a worker are a lower bound above 1,000', async ({ ui, server }) => {
  await server.request('worker/register', {
    worker: 'test',
    protocol: 1,
    lease_ms: 3_600_000,
    tasks: [{ name: 'wide' }],
  });
  const runs = [...(await workMany(server, 'wide', 1000)), ...(await workMany(server, 'wide', 1))];
  await ui.open('workers');
  await ui.link(/^[\d,]+\+$/, ui.row(/^test/)).waitFor();
  await ui.shows('Showing the newest 20.', ui.card('Running now'));
  await forEach(runs, (send) => send(complete()));
});

test('unpausing more than 1,000 runs does not end a pause that began after the preview', async ({ ui, server }) => {
  const fraud = await server.submit('held', { key: 'fraud' });
  const hold = async () => server.request(`runs/${await server.submit('held')}/pause`, {});
  await forEach(numbered('', 1001), hold);
  await ui.open('runs?task=held&status=paused');
  await ui.click(ui.page.getByLabel('Select all on this page'));
  await ui.press(/^Select all/);
  await ui.press('Unpause…');
  await ui.button('Unpause all matching runs', ui.dialog).waitFor();
  await server.request('runs/fraud/pause', { reason: 'fraud review' });
  const response = ui.page.waitForResponse(`**/${fraud}/unpause`); // the oldest run comes first
  await ui.submit('Unpause all matching runs');
  await response;
  await ui.confirm('Stop');
  assert.equal(await server.status('fraud'), 'paused');
});

test('cancelling more than 1,000 runs skips a run that was retried after the preview', async ({ ui, server }) => {
  const failedRun = async () => (await server.work('glut', {}, fail('no'))).id;
  const [late, early] = [await failedRun(), await failedRun()];
  await server.request(`runs/${early}/retry`, {});
  await server.request('runs/batch', { runs: Array(1000).fill({ task: 'glut', queue: 'glut' }) });
  await ui.open('runs?task=glut');
  await ui.click(ui.page.getByLabel('Select all on this page'));
  await ui.press(/^Select all/);
  await ui.press('Cancel…');
  await ui.button('Cancel all matching runs', ui.dialog).waitFor();
  await server.request(`runs/${late}/retry`, {});
  await server.request(`runs/${early}/pause`, {}); // a later change that is not a retry
  const response = ui.page.waitForResponse(`**/${early}/cancel`); // the oldest runs come first
  await ui.submit('Cancel all matching runs');
  await response;
  await ui.confirm('Stop');
  assert.deepEqual([await server.status(late), await server.status(early)], ['queued', 'cancelled']);
  await ui.page.getByText('Skipped 1 run: retried after the preview').waitFor();
});

test('cancelling all matching runs skips failure handlers and their children', async ({ ui, server }) => {
  await server.submit('sale.after_failure', { key: 'refund', queue: 'sales' });
  await server.work('lease.after_failure', {}, { type: 'start_child', name: 'repay', task: 'repay', queue: 'sales' });
  await forEach(numbered('sale-', 60), (key) => server.submit('sale', { key, queue: 'sales' }));
  await ui.open('runs?queue=sales&status=queued');
  await ui.click(ui.page.getByLabel('Select all on this page'));
  await ui.press(/^Select all/);
  await ui.press('Cancel…');
  await ui.submit(/^Cancel \d+/);
  await ui.page.getByText('Skipped 2 runs: part of a failure handler').waitFor();
  assert.equal((await server.request('runs?queue=sales&status=queued')).runs.length, 2);
});

test('the 1,001st queue, budget, quota and worker are on the next page', async ({ ui, page, server }) => {
  const names = numbered('zone-', 1001);
  const ids = numbered('ffffffff-ffff-4fff-8fff-ffffffff', 1001);
  const policy = { enforcement_mode: 'hard', on_hard_limit: 'block', on_soft_limit: 'warn' };
  const limits = [{ dimension: 'tokens', hard_limit: 100 }];
  await forEach([...names.entries()], async ([i, name]) => {
    await server.submit('zoned', { queue: name, delay: '1d' });
    await server.call('create_budget', { budget_id: ids[i], scope_type: 'team', scope_id: name, limits, ...policy });
    await server.call('create_quota_policy', {
      quota_policy_id: ids[i],
      window_seconds: 60,
      max_requests_per_window: 1,
    });
  });
  // Concurrent registrations of one task conflict in PostgreSQL.
  for (const name of names)
    await server.call('register_tasks', {
      worker_instance_id: name,
      liveness_ttl_ms: 600_000,
      tasks: [{ name: 'zoned' }],
    });
  const lastOf = async (operation, items) => {
    const { next_cursor: cursor } = await server.call(operation, { limit: 1000 });
    return (await server.call(operation, { limit: 1000, cursor }))[items].at(-1);
  };
  const lastRows = {
    Queues: names.at(-1),
    Budgets: (await lastOf('list_budgets', 'budgets')).scope_id,
    Quotas: (await lastOf('list_quota_policies', 'quota_policies')).quota_policy_id,
  };
  await ui.open('queues');
  for (const [card, last] of Object.entries(lastRows)) {
    await ui.shows('Showing 200 of 1,000.', ui.card(card));
    await ui.click(ui.link('Next page', ui.card(card)));
    await ui.card(card).getByText('Showing 200 of 1,000.').waitFor({ state: 'detached' });
    const [row, more] = [ui.row(last, ui.card(card)), ui.button('Show more', ui.card(card))];
    await row.or(more).first().waitFor();
    if (!(await row.count())) await ui.click(more); // the other cases have left more than 200 queues
    await row.waitFor();
  }
  await ui.visit('workers');
  await ui.press('Show more');
  await ui.shows('Showing 400 of 1,000.');
  await ui.click(ui.link('Next page'));
  await ui.row(names.at(-1), page.getByRole('table', { name: 'Workers', exact: true })).waitFor();
});
