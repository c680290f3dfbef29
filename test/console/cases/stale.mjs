// Every button that changes something, against a double click, and on a stale page after a second operator has acted.
import assert from 'node:assert/strict';
import { test, until } from '../harness.mjs';
import { approvedBy, ask, complete, fail, failStep, suspend } from '../server.mjs';

/**
 * Each function of `action` gets the server and the name of a new subject.
 *
 * - `given` creates the subject, and returns the path of its page.
 * - `button` names the button, with NAME for the subject. If it opens a dialog, `fill` and `confirm` complete that.
 * - `select` ticks the subject's row first. `reveal` runs after the page has opened.
 * - `request` matches the URL that makes the change, and `done` the message after the first click.
 * - `meanwhile` is the second operator. The stale page then `reports` this, and `check` reads the `expected` state.
 */
function testAction(title, action) {
  const { given, select, button, fill = {}, confirm, request, done, meanwhile, reports, check, expected } = action;
  test(title, async ({ ui, page, server }) => {
    const [clicked, stale] = ['twice', 'stale'].map((kind) => `${title.replace(/\W+/g, '-').slice(0, 40)}-${kind}`);
    const finalButton = async (name) => {
      if (select) await ui.click(page.getByLabel(`Select ${name}`));
      const opener = ui.button(new RegExp(`^${button.replace('NAME', name)}`)).first();
      if (!confirm) return opener;
      await opener.click();
      for (const [label, text] of Object.entries(fill)) await ui.fill(new RegExp(`^${label}`), text);
      return ui.button(confirm, ui.dialog);
    };
    const open = async (name) => {
      await ui.open(await given(server, name));
      await action.reveal?.(ui, name);
    };
    await open(stale);
    await ui
      .button(new RegExp(`^${button.replace('NAME', stale)}`))
      .or(page.getByLabel(`Select ${stale}`))
      .first()
      .waitFor();
    await ui.freeze();
    const staleButton = await finalButton(stale);
    await staleButton.click({ trial: true }); // the dialog has loaded
    await meanwhile(server, stale);
    await staleButton.click();
    await page.locator('dialog [role=alert], .toast').filter({ hasText: reports }).waitFor();
    assert.deepEqual(await check(server, stale), expected);

    // The second click arrives after the response, when another button can be under the pointer.
    await open(clicked);
    const changes = [];
    const record = (sent) => request.test(sent.url()) && !/dry_run/.test(sent.postData()) && changes.push(sent);
    page.on('request', record);
    await (await finalButton(clicked)).click();
    await page.locator('.toast').filter({ hasText: done }).waitFor();
    await page.mouse.down({ clickCount: 2 });
    await page.mouse.up({ clickCount: 2 });
    await page.evaluate(() => fetch('healthz')); // a request of the second click would have been sent before this one
    page.off('request', record);
    assert.deepEqual([changes.length, await ui.dialog.count()], [1, 0]);
  });
}

const post =
  (verb, body = {}) =>
  (server, name) =>
    server.request(`runs/${name}/${verb}`, body);
const statusOf = (server, name) => server.status(name);
const start = (server, name) => server.claim(name);
const queued = (options) => async (server, name) => (
  await server.submit(name, { key: name, ...options }),
  `runs/${name}`
);
const worked =
  (...commands) =>
  async (server, name) => (await server.work(name, { key: name }, ...commands), `runs/${name}`);
const retryAnd = (outcome, options) => async (server, name) => {
  await post('retry', options)(server, name);
  const send = await start(server, name);
  await send(outcome);
};

/* ---- runs ---- */

const retry = { given: worked(fail('no')), button: 'Retry…', confirm: 'Retry', request: /\/retry$/, check: statusOf };
testAction('retry a run that has completed since', {
  ...retry,
  done: 'Retry requested',
  meanwhile: retryAnd(complete()),
  reports: /completed|retried/,
  expected: 'completed',
});
testAction('retry a run that has failed again', {
  ...retry,
  done: 'Retry requested',
  meanwhile: retryAnd(fail('again')),
  reports: /retried|again/,
  expected: 'failed',
});
testAction('retry a ticked run', {
  ...retry,
  given: async (server, name) => (await retry.given(server, name), `runs?task=${name}`),
  select: true,
  confirm: 'Retry 1 run',
  done: 'Retried 1 run.',
  meanwhile: retryAnd(complete()),
  reports: /completed|retried/,
  expected: 'completed',
});
testAction('rerun', {
  ...retry,
  given: worked(complete()),
  button: 'Rerun…',
  confirm: 'Rerun',
  done: 'Rerun requested',
  meanwhile: retryAnd(complete(), { rerun: true }),
  reports: /retried|again/,
  expected: 'completed',
});
testAction('dismiss', {
  given: worked(fail('no')),
  button: 'Dismiss…',
  confirm: 'Dismiss 1 run',
  request: /\/dismiss$/,
  done: 'Dismissed 1 run.',
  meanwhile: retryAnd(fail('another error')),
  reports: /retried|again|changed/,
  check: async (server, name) => (await server.run(name)).dismissed,
  expected: undefined,
});
testAction('cancel a run ticked as queued', {
  given: async (server, name) => (await queued()(server, name), `runs?task=${name}&status=queued`),
  select: true,
  button: 'Cancel…',
  confirm: 'Cancel 1 run',
  request: /\/cancel$/,
  done: 'Cancelled 1 run.',
  meanwhile: start,
  reports: /running/,
  check: statusOf,
  expected: 'running',
});
const cancelOnPage = {
  given: queued(),
  button: 'Cancel run…',
  confirm: 'Cancel 1 run',
  request: /\/cancel$/,
  done: 'Cancelled 1 run.',
  meanwhile: start,
  reports: /running/,
  check: statusOf,
  expected: 'running',
};
testAction('cancel a run that starts', cancelOnPage);
testAction('cancel a run that fails', {
  ...cancelOnPage,
  meanwhile: async (server, name) => (await start(server, name))(fail('no')),
  reports: /failed/,
  check: async (server, name) => (await server.run(name)).dismissed,
  expected: undefined,
});
testAction('pause a run', {
  given: queued(),
  button: 'Pause…',
  confirm: 'Pause 1 run',
  request: /pause$/,
  done: 'Paused 1 run.',
  meanwhile: post('cancel'),
  reports: /finished|cancelled/,
  check: statusOf,
  expected: 'cancelled',
});
testAction('unpause a run', {
  given: async (server, name) => (await queued()(server, name), await post('pause')(server, name), `runs/${name}`),
  button: 'Unpause',
  request: /pause$/,
  done: 'The run is unpaused',
  meanwhile: post('unpause'),
  reports: 'The run is unpaused',
  check: statusOf,
  expected: 'queued',
});
test('unpausing selected runs does not end a pause that began after they were selected', async ({ ui, server }) => {
  for (const key of ['held-once', 'held-twice']) {
    await server.submit('ticked', { key });
    await post('pause')(server, key);
  }
  await ui.open('runs?task=ticked');
  await ui.click(ui.page.getByLabel('Select all on this page'));
  await post('unpause')(server, 'held-twice');
  await post('pause', { reason: 'fraud review' })(server, 'held-twice');
  await ui.press('Unpause…');
  await ui.submit('Unpause 2 runs');
  await ui.page.getByText(/Unpaused 1 run.*fraud review/).waitFor();
  assert.deepEqual([await server.status('held-once'), await server.status('held-twice')], ['queued', 'paused']);
});
testAction('change the priority', {
  given: queued(),
  button: 'Change priority…',
  confirm: 'Change the priority of 1 run',
  request: /change_priority$/,
  done: 'Changed the priority of 1 run.',
  meanwhile: start,
  reports: /running|started|waiting/,
  check: async (server, name) => (await server.run(name)).priority ?? 0,
  expected: 0,
});
testAction('retry now', {
  given: worked({ ...failStep('post'), final: false, retries: 3, retry_after_ms: 3_600_000 }, suspend()),
  button: 'Retry now',
  request: /retry-now$/,
  done: 'The next attempt is queued',
  meanwhile: async (server, name) => (await post('retry-now')(server, name), start(server, name)),
  reports: /running|backoff|retry/,
  check: statusOf,
  expected: 'running',
});
const reschedule = {
  given: queued({ delay: '30d' }),
  request: /\/edit$/,
  meanwhile: async (server, name) => (await post('edit', { delay: '0s' })(server, name), start(server, name)),
  reports: /started|running/,
  check: statusOf,
  expected: 'running',
};
testAction('start now', { ...reschedule, button: 'Start now', done: 'The run is queued' });
testAction('start a postponed run', {
  ...reschedule,
  button: 'Start now',
  done: 'The run is queued',
  meanwhile: post('edit', { delay: '30d' }),
  reports: 'start time has been changed',
  expected: 'scheduled',
});
testAction('change the start time', {
  ...reschedule,
  button: 'Change start time…',
  confirm: 'Change start time',
  done: 'Start time changed',
});
testAction('edit the input', {
  given: queued({ input: { city: 'Pari', stamps: 1 } }),
  button: 'Edit input…',
  fill: { Input: '{"city": "Paris", "stamps": 1}' },
  confirm: 'Save input',
  request: /\/edit$/,
  done: 'Input changed',
  meanwhile: post('edit', { input: { city: 'Pari', stamps: 2 } }),
  reports: /input.* (changed|edited)/,
  check: async (server, name) => (await server.run(name)).input,
  expected: { city: 'Pari', stamps: 2 },
});
const approve = { fill: { 'Your name': 'Ann' }, confirm: 'Approve', request: /\/approve$/, done: 'Approved' };
testAction('approve one of a series of questions', {
  ...approve,
  given: worked(ask('Pay invoice 0?', { key: '0' }), suspend()),
  button: 'Approve NAME',
  meanwhile: async (server, name) => {
    await post('approve', { by: 'Bob' })(server, name);
    const send = await start(server, name);
    await send(ask('Pay invoice 1?', { key: '1' }), suspend(1));
  },
  reports: /no longer pending|already/,
  check: statusOf,
  expected: 'awaiting_approval',
});
testAction('send a signal', {
  given: worked({ type: 'wait', name: 'paid', signal: 'paid' }, suspend()),
  button: 'Send signal…',
  confirm: 'Send',
  request: /send_signal$/,
  done: 'Signal sent',
  meanwhile: post('cancel'),
  reports: /finished|cancelled/,
  check: statusOf,
  expected: 'cancelled',
});

/* ---- flows ---- */

const stepStatuses = async (server, name) =>
  Object.fromEntries(
    (await server.request(`runs?queue=${name}`)).runs.map((run) => [run.tags['flow.step'], run.status]),
  );
const firstStep = async (server, name) =>
  (await server.request(`runs?queue=${name}&tag=flow.step%3Dextract`)).runs[0].id;
const flow = (prepare) => async (server, name) => {
  const id = await server.createFlow(name, ['extract', 'load']);
  await prepare?.(server, name);
  return `flows/${id}`;
};
testAction('approve a step of a flow', {
  ...approve,
  given: flow((server, name) => server.suspend(name, 'waiting_for_approval', approvedBy(1))),
  button: 'Approve extract',
  meanwhile: async (server, name) => {
    await post('approve', { by: 'Bob' })(server, await firstStep(server, name));
    await server.suspend(name, 'waiting_for_approval', approvedBy(1));
  },
  reports: /no longer pending|already/,
  check: stepStatuses,
  expected: { extract: 'awaiting_approval', load: 'awaiting_children' },
});
testAction('retry the failed steps of a flow', {
  given: flow(async (server, name) => (await start(server, name))(fail('bad row'))),
  button: 'Retry failed steps…',
  confirm: 'Retry',
  request: /\/retry$/,
  done: 'Retried 1 failed step',
  meanwhile: async (server, name) => {
    await post('retry')(server, await firstStep(server, name));
    const send = await start(server, name);
    await send(fail('another row'));
  },
  reports: 'Skipped 1 step: already retried.',
  check: async (server, name) => (await stepStatuses(server, name)).extract,
  expected: 'failed',
});
testAction('cancel a flow', {
  given: flow(),
  button: 'Cancel flow…',
  confirm: 'Cancel flow',
  request: /cancel_flow$/,
  done: 'Flow cancelled',
  meanwhile: async (server, name) => {
    for (const _ of ['extract', 'load']) await (await start(server, name))(complete());
  },
  reports: /completed|finished/,
  check: stepStatuses,
  expected: { extract: 'completed', load: 'completed' },
});

/* ---- schedules ---- */

const [START_AT, END_AT] = [Date.UTC(2090, 0, 1, 0, 0, 30), Date.UTC(2099, 0, 1)];
const schedule = (isPaused) => async (server, name) => {
  const dates = { start_at: START_AT, end_at: END_AT };
  await server.call('put_schedule', { name, expression: '0 2 * * *', lane_id: name, execution_kind: name, ...dates });
  if (isPaused) await server.call('pause_schedule', { name });
  return `schedules?name=${name}`;
};
const deleted = {
  meanwhile: (server, name) => server.call('delete_schedule', { name }),
  reports: /schedule/,
  check: async (server, name) => (await server.call('list_schedules', { task: name })).schedules,
  expected: [],
};
const editSchedule = {
  given: schedule(),
  button: 'Edit… NAME',
  fill: { Expression: '0 3 * * *' },
  confirm: 'Save',
  request: /edit_schedule$/,
  done: 'Saved',
  meanwhile: (server, name) => server.call('edit_schedule', { name, zone: 'Asia/Tokyo' }),
  reports: 'Saved',
  check: async (server, name) => {
    const { schedule, start_at, end_at } = await server.call('get_schedule', { name });
    return [schedule.expression, schedule.zone, start_at, end_at];
  },
  expected: ['0 3 * * *', 'Asia/Tokyo', START_AT, END_AT],
};
testAction('edit a schedule', editSchedule);
testAction('edit the same field of a schedule', {
  ...editSchedule,
  meanwhile: (server, name) => server.call('edit_schedule', { name, expression: '0 4 * * *', zone: 'Asia/Tokyo' }),
  reports: 'expression is now 0 4 * * *',
  expected: ['0 4 * * *', 'Asia/Tokyo', START_AT, END_AT],
});
testAction('run a schedule now', {
  ...deleted,
  given: schedule(),
  button: 'Run now NAME',
  request: /run_schedule$/,
  done: 'Submitted a run',
});
const pausesSchedule = /(pause|resume)_schedule$/;
testAction('pause a schedule', {
  ...deleted,
  given: schedule(),
  button: 'Pause… NAME',
  confirm: 'Pause schedule',
  request: pausesSchedule,
  done: 'Paused',
});
testAction('pause a paused schedule', {
  given: schedule(),
  button: 'Pause… NAME',
  fill: { Reason: 'holidays' },
  confirm: 'Pause schedule',
  request: pausesSchedule,
  done: 'Paused',
  meanwhile: (server, name) => server.call('pause_schedule', { name, note: 'fraud review' }),
  reports: 'was already paused',
  check: async (server, name) => (await server.call('get_schedule', { name })).schedule.note,
  expected: 'fraud review',
});
testAction('resume a schedule', {
  ...deleted,
  given: schedule(true),
  button: 'Resume NAME',
  request: pausesSchedule,
  done: 'Resumed',
});
testAction('resume a schedule that was paused again', {
  given: schedule(true),
  button: 'Resume NAME',
  request: pausesSchedule,
  done: 'Resumed',
  meanwhile: async (server, name) => {
    await server.call('resume_schedule', { name });
    await server.call('pause_schedule', { name, note: 'fraud review' });
  },
  reports: 'fraud review',
  check: async (server, name) => (await server.call('get_schedule', { name })).schedule.paused_at > 0,
  expected: true,
});

test('a slow double click on Run now starts one run', async ({ ui, page, server }) => {
  await ui.open(await schedule()(server, 'impatient'));
  await page.evaluate(() => (performance.now = () => 1)); // however slow this machine is
  for (const _ of [1, 2]) {
    await ui.press('Run now impatient');
    await ui.press('Dismiss message');
  }
  assert.equal((await server.request('runs?task=impatient')).runs.length, 1);
  await page.evaluate(() => (performance.now = () => 60_000));
  await ui.press('Run now impatient');
  await ui.shows('Submitted a run of impatient');
  assert.equal((await server.request('runs?task=impatient')).runs.length, 2);
  await page.goto('about:blank');
});

/* ---- tasks, queues, limits and budgets ---- */

const task = async (server, name) => {
  await server.call('register_tasks', { worker_instance_id: name, liveness_ttl_ms: 600_000, tasks: [{ name }] });
  return `tasks/${name}`;
};
testAction('pause a task', {
  given: task,
  button: 'Pause NAME',
  request: /\/(pause|resume)$/,
  done: 'Paused',
  meanwhile: (server, name) => server.request(`tasks/${name}/pause`, {}),
  reports: 'Paused',
  check: async (server, name) => (await server.request(`tasks/${name}`)).paused,
  expected: true,
});

const setTask = (state) => (server, name) => server.call('set_task_state', { name, state });
const pauseAgain = (setState) => async (server, name) => {
  await setState('active')(server, name);
  await setState('paused')(server, name);
};
const resumeTask = {
  given: async (server, name) => (await task(server, name), await setTask('paused')(server, name), `tasks/${name}`),
  button: 'Resume NAME',
  request: /\/(pause|resume)$/,
  done: 'Resumed',
  meanwhile: pauseAgain(setTask),
  reports: 'paused again',
  check: async (server, name) => (await server.request(`tasks/${name}`)).paused,
  expected: true,
};
/** The same action in the overview's list of incidents. */
const inOverview = (action, kind) => ({
  ...action,
  given: async (server, name) => (await action.given(server, name), ''),
  button: `Resume ${kind} NAME`,
  reveal: (ui, name) =>
    until(`the overview shows ${name}`, async () => {
      if (await ui.button(/^Show \d+ more/).count()) await ui.press(/^Show \d+ more/);
      return ui.button(`Resume ${kind} ${name}`).count();
    }),
});
testAction('resume a task that was paused again', resumeTask);
testAction('overview: resume a task that was paused again', inOverview(resumeTask, 'task'));

const setQueue = (state) => (server, lane_id) => server.call('set_lane_state', { lane_id, state });
const queue = (state, stateMeanwhile) => ({
  given: async (server, name) => (await server.submit(name), await setQueue(state)(server, name), 'queues'),
  request: /set_lane_state$/,
  meanwhile: setQueue(stateMeanwhile),
  reports: new RegExp(`is .*${stateMeanwhile}`),
  check: async (server, name) =>
    (await server.call('list_lanes', { limit: 1000 })).lanes.find(({ lane_id }) => lane_id === name).state,
  expected: stateMeanwhile,
});
testAction('pause a queue', { ...queue('active', 'draining'), button: 'Pause NAME', done: 'Paused queue' });
testAction('resume a queue', { ...queue('paused', 'draining'), button: 'Resume NAME', done: 'Resumed queue' });
const resumeQueue = {
  ...queue('paused', 'paused'),
  button: 'Resume NAME',
  done: 'Resumed queue',
  meanwhile: pauseAgain(setQueue),
  reports: 'paused again',
};
testAction('resume a queue that was paused again', resumeQueue);
testAction('overview: resume a queue that was paused again', inOverview(resumeQueue, 'queue'));
testAction('drain a queue', {
  ...queue('active', 'paused'),
  button: 'Drain… NAME',
  confirm: 'Drain queue',
  done: 'is draining',
});

const boundsOf = async (server, name) => {
  const found = (await server.call('list_limits', { name })).limits.find(({ limit }) => limit === name);
  return [found.max_running, found.max_open];
};
const editLimit = {
  given: async (server, limit) => (await server.call('set_limit', { limit, running: 2, open: 10 }), 'queues'),
  button: 'Edit… NAME',
  fill: { Running: '3' },
  confirm: 'Save',
  request: /edit_limit$/,
  done: 'Changed',
  meanwhile: (server, limit) => server.call('set_limit', { limit, running: 2, open: 20 }),
  reports: 'from 2 running, 20 in progress to 3 running, 20 in progress',
  check: boundsOf,
  expected: [3, 20],
};
testAction('edit a limit', editLimit);
testAction('edit the same bound of a limit', {
  ...editLimit,
  meanwhile: (server, limit) => server.call('edit_limit', { limit, running: 50 }),
  reports: 'running is now 50',
  expected: [50, 10],
});
testAction('define a limit', {
  ...editLimit,
  given: async (server, name) => {
    await server.submit(name, { limits: [name] });
    await server.claimMany(name, 1); // finds that the limit is missing
    return 'queues';
  },
  button: '(Define|Edit)… NAME',
  done: 'Defined',
  meanwhile: (server, limit) => server.call('set_limit', { limit, open: 20 }),
  reports: 'to 3 running, 20 in progress',
});
testAction('remove an override', {
  given: async (server, name) => {
    await server.call('set_limit', { limit: `${name}:*`, running: 2 });
    await server.call('set_limit', { limit: `${name}:eu`, running: 5 });
    return 'queues';
  },
  button: 'Remove override… NAME',
  confirm: 'Remove override',
  request: /edit_limit$/,
  done: 'follows',
  meanwhile: (server, name) => server.call('edit_limit', { limit: `${name}:eu`, running: 1 }),
  reports: 'running is now 1',
  check: (server, name) => boundsOf(server, `${name}:eu`),
  expected: [1, 0],
});

const budgets = new Map();
const spend = async (server, name, amount) => {
  await server.submit(name);
  const custom = [{ dimension: 'tokens', amount }];
  await server.call('report_usage', { handle: await server.claimHandle(name), budget_id: budgets.get(name), custom });
};
const setCalls = (server, name, hard_limit) =>
  server.call('update_budget_limits', { budget_id: budgets.get(name), limits: [{ dimension: 'calls', hard_limit }] });
const budget = async (server, name) => {
  budgets.set(name, await server.createBudget(name));
  await setCalls(server, name, 10);
  await spend(server, name, 50);
  return 'queues';
};
const readBudget = async (server, name) =>
  (await server.call('list_budgets', { limit: 1000 })).budgets.find(({ scope_id }) => scope_id === name);
const editBudget = {
  given: budget,
  button: 'Edit… team NAME',
  fill: { tokens: '250' },
  confirm: 'Save',
  request: /update_budget_limits$/,
  done: 'Budget saved',
  meanwhile: (server, name) => setCalls(server, name, 20),
  reports: 'Budget saved',
  check: async (server, name) =>
    Object.fromEntries((await readBudget(server, name)).limits.map((one) => [one.dimension, one.hard_limit])),
  expected: { calls: 20, tokens: 250 },
};
testAction('edit a budget', editBudget);
testAction('edit the same limit of a budget', {
  ...editBudget,
  fill: { calls: '15' },
  reports: 'calls is now 20',
  check: async (server, name) => (await editBudget.check(server, name)).calls,
  expected: 20,
});
testAction('edit a budget whose soft limit has changed', {
  ...editBudget,
  fill: { calls: '15' },
  meanwhile: (server, name) =>
    server.call('update_budget_limits', {
      budget_id: budgets.get(name),
      limits: [{ dimension: 'calls', hard_limit: 10, soft_limit: 8 }],
    }),
  reports: 'soft_limit.calls is now 8',
  check: async (server, name) => (await editBudget.check(server, name)).calls,
  expected: 10,
});
testAction('reset a budget', {
  given: budget,
  button: 'Reset… team NAME',
  confirm: 'Reset budget',
  request: /reset_budget$/,
  done: 'Budget reset',
  meanwhile: async (server, name) => {
    await server.call('reset_budget', { budget_id: budgets.get(name) });
    await spend(server, name, 7);
  },
  reports: 'already been reset',
  check: async (server, name) =>
    (await readBudget(server, name)).usage.find((one) => one.dimension === 'tokens').amount,
  expected: 7,
});

/* ---- lost responses ---- */

/** The server applies the next request to `url`, but its response doesn't arrive. */
const loseResponse = (page, url) =>
  page.route(url, async (route) => (await route.fetch(), route.abort()), { times: 1 });

test('repeating a start or a signal after a lost response creates nothing more', async ({ ui, page, server }) => {
  await ui.open(await task(server, 'lossy'));
  await loseResponse(page, '**/v1/runs');
  await ui.press('Start run… lossy');
  await ui.fill('Run key', 'lossy-1');
  await ui.submit('Start run');
  await ui.shows('The action may have been applied', ui.dialog);
  await ui.confirm('Start run');
  await ui.heading('lossy-1');
  assert.equal((await server.request('runs?task=lossy')).runs.length, 1);

  await loseResponse(page, '**/send_signal');
  await ui.press('Send signal…');
  await ui.fill('Signal name', 'paid');
  await ui.submit('Store for later');
  await ui.shows('The action may have been applied', ui.dialog);
  await ui.confirm('Store for later');
  await post('cancel')(server, 'lossy-1');
  assert.equal((await server.run('lossy-1')).unread_signals.count, 1);
});

test('a bulk action that loses the network shows what remains, and can be repeated', async ({ ui, page, server }) => {
  await server.request('runs/batch', { runs: Array(20).fill({ task: 'cut-off', queue: 'cut-off' }) });
  let requests = 0;
  await page.route('**/cancel', (route) => (++requests > 11 ? route.abort() : route.continue()));
  await ui.open('runs?task=cut-off');
  await ui.click(page.getByLabel('Select all on this page'));
  await ui.press('Cancel…');
  await ui.submit('Cancel 20 runs');
  await ui.shows('Cancelled 11 runs. The server is unreachable.', ui.dialog.getByRole('alert'));
  assert(requests <= 11 + 4, `${requests} requests: only those in flight may follow the first error`);
  await page.unrouteAll({ behavior: 'wait' });
  await ui.confirm('Cancel 9 runs');
  assert.equal((await server.request('runs?task=cut-off&status=cancelled')).runs.length, 20);
});
