// The page of one run.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test, until } from '../harness.mjs';
import { ask, complete, fail, failStep, log, save, suspend } from '../server.mjs';

const stepNames = async (server, id) => (await server.steps(id)).map(({ name }) => name);
async function repeatedSteps(ui) {
  await ui.shows(/^Repeats /, ui.dialog);
  const names = await ui.dialog.getByLabel('Repeated steps').getByRole('listitem').allInnerTexts();
  return names.map((name) => name.trim()).sort();
}

test('a rerun names the steps that repeat, clears only those, and keeps their old results', async ({ ui, server }) => {
  // `audit` is saved after `charge` but started concurrently with it, so it does not repeat.
  const steps = Object.entries({ reserve: 0, charge: 1, audit: 1, receipt: 3 });
  const saves = steps.map(([name, started_after]) => save(name, { started_after, value: `first ${name}` }));
  const { id } = await server.work('checkout', {}, ...saves, complete());
  await ui.open(`runs/${id}`);
  await ui.press('Rerun…');
  assert.deepEqual(await repeatedSteps(ui), []);
  await ui.click(ui.dialog.getByLabel('Discard all saved results'));
  await ui.shows('Repeats 4 steps', ui.dialog);
  await ui.confirm('Cancel');
  await ui.click(ui.link(/charge/));
  await ui.press('Rerun from here…');
  assert.deepEqual(await repeatedSteps(ui), ['charge', 'receipt']);
  await ui.shows('side effects, such as a payment, can repeat', ui.dialog);
  assert.deepEqual(await stepNames(server, id), ['audit', 'charge', 'receipt', 'reserve']);
  await ui.confirm('Rerun');
  assert.deepEqual(await stepNames(server, id), ['audit', 'reserve']);

  await (
    await server.claim('checkout')
  )(save('charge', { value: 'second charge' }), complete());
  await ui.shows('second charge');
  await ui.click(ui.page.getByText('before the retry'));
  assert.equal(await ui.value('Earlier output'), '"first charge"');
});

test('a rerun keeps the earlier result with the attempt that produced it', async ({ ui, server }) => {
  const { id } = await server.work('quote', {}, complete('first quote'));
  await ui.open(`runs/${id}?view=run`);
  await ui.press('Rerun…');
  await ui.shows("The current result moves to the run's list of attempts.", ui.dialog);
  await ui.confirm('Rerun');
  const attempt = ui.page.getByLabel('Attempts').locator('summary').filter({ hasText: 'earlier result' });
  await ui.shows('Attempt 1', attempt);
  await (
    await server.claim('quote')
  )(complete('second quote'));
  await ui.shows('second quote');
  await ui.click(attempt);
  assert.equal(await ui.value('Earlier result'), '"first quote"');
  assert.equal(await ui.value('Result'), '"second quote"');
});

test('exposed values are shown as text and follow the run', async ({ ui, server }) => {
  const expose = (name, value) => ({ type: 'expose', name, value });
  const items = [{ name: '<b>tea</b>', cents: 450 }];
  const { id } = await server.work('cart', {}, expose('items', items), expose('total', 0), { type: 'release' });
  await ui.open(`runs/${id}`);
  assert.deepEqual(JSON.parse(await ui.value('Value items')), items);
  const apply = await server.claim('cart');
  await apply(expose('total', 450), { type: 'take_request', name: 'request add', request: 'add' }, { type: 'suspend' });
  await until('the new total', async () => (await ui.value('Value total')) === '450');
  await ui.shows(/waiting for request/i);
});

test('a retry warns if the run continued after the failed step', async ({ ui, server }) => {
  const { id } = await server.work('saga', {}, save('charge'), failStep('ship'), save('refund'), fail('no'));
  await ui.open(`runs/${id}`);
  await ui.press('Retry…');
  assert.deepEqual(await repeatedSteps(ui), ['refund', 'ship']);
  await ui.shows('The run continued after step ship failed', ui.dialog);
  await ui.shows('Step "refund" ran after a failure', ui.dialog);
  await ui.confirm('Retry');
  await ui.shows('If so, use --fresh instead');
  assert.deepEqual(await stepNames(server, id), ['charge']);

  const wrapped = 'flowfabric.errors.StepFailed: sellers[bob]: flowfabric.errors.StepFailed: ship: shop.Declined: no';
  await (
    await server.claim('saga')
  )(fail(wrapped, 'StepFailed'));
  await ui.open(`runs/${id}?view=run`);
  await ui.shows(/^Declined: no \(in sellers\[bob\] › ship\)$/, ui.page.getByLabel('Attempts').locator('summary'));
});

test('a rerun with edited input starts a new run, and keeps every digit', async ({ ui, server }) => {
  await server.call('set_limit', { limit: 'db', running: 1 });
  const body = '{"task": "ledger", "queue": "books", "key": "ledger-1", "tags": {"a": "b"}, "limits": ["db"], ';
  await server.request('runs', `${body}"input": {"account": 12345678901234567890, "cents": 1}}`);
  await (
    await server.claim('books')
  )(complete());
  await ui.open('runs/ledger-1');
  assert.equal(await ui.value('Input'), '{"account": 12345678901234567890, "cents": 1}');
  await ui.press('Rerun with edited input…');
  const original = await ui.dialog.getByLabel('Input').inputValue();
  await ui.fill('Input', '{');
  await ui.submit('Start run');
  await ui.shows('The input is not valid JSON', ui.dialog);
  await ui.fill('Input', original.replace('"cents": 1', '"cents": 2'));
  await ui.fill('Run key', 'ledger-1');
  await ui.submit('Start run');
  await ui.shows('already has the key “ledger-1”', ui.dialog);
  await ui.fill('Run key', 'ledger-2');
  await ui.confirm('Start run');
  await ui.heading('ledger-2');
  assert.equal(await ui.value('Input'), '{"account": 12345678901234567890, "cents": 2}');
  const { queue, tags, limits } = await server.run('ledger-2');
  assert.deepEqual([queue, tags, limits, await server.status('ledger-1')], ['books', { a: 'b' }, ['db'], 'completed']);
});

test('the start form names an invalid field', async ({ ui, server }) => {
  await server.withSample();
  await ui.open('tasks/process_order');
  await ui.press('Start run… process_order');
  const steps = [
    ['shipping', null, 'Enter a value for customer.'],
    ['customer', 'x', 'Enter a value for cents.'],
    ['cents', '1.5', 'Invalid value “1.5” for cents. Enter a whole number.'],
    ['cents', '1', 'Enter a value for items.'],
    ['items', '[A-1]', 'Invalid value “[A-1]” for items. Enter JSON'],
  ];
  for (const [field, text, message] of steps) {
    if (text) await ui.fill(field, text);
    await ui.submit('Start run');
    await ui.shows(message, ui.dialog);
  }
  assert.equal(ui.clicks, 6);
});

test('a fan-out of 1,000 children is summarized, failures first', async ({ ui, server }) => {
  const start = (_, n) => ({ type: 'start_child', name: 'shard', key: `${n}`, task: 'shard', queue: 'shard' });
  const parent = await server.work('reindex', {}, ...Array.from({ length: 1000 }, start));
  const children = await server.claimMany('shard', 999);
  await server.send(children.map(({ lease }, n) => ({ ...(n % 400 === 399 ? fail('disk full') : complete()), lease })));
  await ui.open(`runs/${parent.id}`);
  const timeline = ui.card('Timeline');
  await ui.shows('2 failed, 1 in progress, 997 completed', timeline);
  assert.equal(await ui.link(/shard/, timeline).count(), 2);
  await ui.click(ui.link(/^Failed shard/, timeline));
  await ui.shows('disk full');
  await ui.press('Show 50 more');
  await until('more children are listed', async () => (await ui.link(/shard/, timeline).count()) === 52);
  await ui.click(ui.link('View child run'));
  await ui.heading('shard');
});

test('logs are live, colored, searchable and complete when downloaded', async ({ ui, page, server }) => {
  const send = await server.work('chatty', {}, log('\x1b[2J\x1b]0;title\x07plain \x1b[31mred\x1b[0m\n'));
  await ui.open(`runs/${send.id}`);
  const lines = page.getByRole('group', { name: 'Log lines' });
  await lines.locator('.ansi-1', { hasText: 'red' }).waitFor();
  assert.match(await lines.innerText(), /^\d\d:\d\d:\d\d\.\d{3}\s+plain red$/);
  const frame = `${'0123456789'.repeat(10)}\n`.repeat(600);
  await send(...Array(50).fill(log(frame)), log('the last line\n'));
  await ui.shows('the last line', lines);
  await ui.shows('Showing and searching the last 2,000 lines');
  await page.getByLabel('Search logs').fill('LAST');
  await ui.shows(/^1 line$/);
  const [download] = await Promise.all([page.waitForEvent('download'), ui.press('Download')]);
  assert.equal(readFileSync(await download.path(), 'utf8').split('\n').length, 30_003);
});

test('the stream is live, and a repeated step replaces its events', async ({ ui, server }) => {
  const emit = (attempt, position, ...values) => ({ type: 'emit', name: 'answer', attempt, position, values });
  const send = await server.work('chat');
  await ui.open(`runs/${send.id}`);
  const events = ui.page.getByRole('group', { name: 'Stream events' });
  await send(emit(0, 0, 'Good', 'bye'));
  await ui.shows('Goodbye', events);
  await send(emit(1, 0, 'Hel'), emit(1, 1, 'lo', { tokens: 2 }));
  await ui.shows('{"tokens":2}', events);
  assert.deepEqual((await events.innerText()).split('\n'), ['answer', 'Hello', '{"tokens":2}']);
});

test('a run follows a signal, a cancellation and a retry without a reload', async ({ ui, server }) => {
  const { id } = await server.work('invoice', {}, { type: 'wait', name: 'paid', signal: 'paid' }, suspend());
  await ui.open(`runs/${id}`);
  await ui.shows('Awaiting signal');
  await ui.press('Send signal…');
  await ui.fill('Payload', '{"cents": 5}');
  await ui.fill('Your name', 'Ann');
  await ui.confirm('Send');
  await ui.shows(/waiting for a worker/);
  await ui.shows(/Signal paid received by token:\w{8} as “Ann”/, ui.card('History'));
  await ui.press('Cancel run…');
  await ui.fill('Reason', 'sold out');
  await ui.confirm('Cancel 1 run');
  await ui.shows('Cancelled: sold out');
  await server.request(`runs/${id}/retry`, { force: true });
  await ui.shows(/waiting for a worker/);
});

const historyOf = async (ui) =>
  (await ui.card('History').locator('li > span').allInnerTexts()).map((text) => text.trim().replace(/ on test$/, ''));

test('the history explains the backoff of a step, also after a retry has cleared the step', async ({ ui, server }) => {
  const backoff = { ...failStep('post'), final: false, attempt: 0, retries: 1, retry_after_ms: 3_600_000 };
  const { id } = await server.work('flaky', {}, backoff, suspend());
  await ui.open(`runs/${id}`);
  await ui.shows('Step post failed waiting to retry', ui.card('History'));
  await server.request(`runs/${id}/retry-now`, {});
  await (
    await server.claim('flaky')
  )({ ...failStep('post'), attempt: 1 }, fail('no'));
  const expected = ['Created', 'Started', 'Step post failed waiting to retry', 'Retrying step post', 'Failed'];
  await ui.shows(/^Failed/, ui.card('History'));
  assert.deepEqual(await historyOf(ui), expected);
  await server.request(`runs/${id}/retry`, {});
  await (
    await server.claim('flaky')
  )(save('post'), complete());
  await ui.visit(`runs/${id}`);
  await ui.shows('Retrying step post', ui.card('History'));
  assert.deepEqual((await historyOf(ui)).slice(0, 5), expected);
});

test('the history says what a run waited for, and who changed its priority', async ({ ui, server }) => {
  const waits = [
    [{ type: 'wait', name: 'trial', duration_ms: 3_600_000 }, 'Sleeping in step trial'],
    [{ type: 'wait', name: 'paid', signal: 'paid' }, 'Awaiting signal paid'],
    [ask('Ship it?'), 'Awaiting approval'],
    [{ type: 'start_child', name: 'part', task: 'part', queue: 'part' }, 'Waiting for child runs'],
  ];
  const shown = [];
  await ui.open('system');
  for (const [command] of waits) {
    const { id } = await server.work('patient', {}, command, suspend());
    await ui.visit(`runs/${id}`);
    shown.push((await historyOf(ui)).at(-1));
    await server.request(`runs/${id}/cancel`, {});
  }
  assert.deepEqual(
    shown,
    waits.map(([, text]) => text),
  );

  const id = await server.submit('urgent');
  await server.call('change_priority', { execution_id: id, new_priority: 7, source_identity: 'Eve' });
  await ui.visit(`runs/${id}`);
  await ui.shows('Priority changed from 0 to 7 · by Eve', ui.card('History'));
  await ui.press('Change priority…');
  await ui.confirm('Change the priority of 1 run');
  await ui.shows(/^Priority changed from 7 to 100 · by \w+$/, ui.card('History'));
});

test('an answer with a misspelled name does not look like an approval', async ({ ui, server }) => {
  const { id } = await server.work('misspelled', {}, ask('Ship it?'), suspend());
  await server.request(`runs/${id}/approve`, { name: 'shpi' });
  await ui.open(`runs/${id}`);
  await ui.shows('The run received “shpi”, but no step is waiting for that name.');
  await ui.press('Send signal…');
  await ui.fill('Signal name', 'sip');
  await ui.shows(/No step is waiting for “sip”.* The run is waiting for: ship\./, ui.dialog);
  await ui.confirm('Store for later');
  await ui.shows('No step is waiting for “sip”, so the signal was only stored.');
  await ui.shows('The run received “shpi” and 1 more');
  assert.equal(await server.status(id), 'awaiting_approval');
});

test('idle time is not running time, also after the events are deleted', async ({ ui, page, server }) => {
  const { id } = await server.work('idle', {}, save('charge'), complete());
  // The run starts after 2 s, works for 100 ms, waits for 11 min and works for another 29 ms.
  const { created_at } = await server.run(id);
  const [start, pause, resume, end] = [2000, 2100, 662_100, 662_129].map((ms) => created_at + ms);
  const event = (at, lease_event, lease_epoch) => ({ at, lease_event, lease_epoch });
  let events = [
    event(start, 'acquired', 1),
    event(pause, 'released', 1),
    event(resume, 'acquired', 2),
    event(end, 'released', 2),
  ];
  const edit = (url, change) =>
    page.route(url, async (route) => {
      const json = await (await route.fetch()).json();
      change(json);
      await route.fulfill({ json });
    });
  try {
    await edit(`**/v1/runs/${id}`, (run) => Object.assign(run, { started_at: start, finished_at: end }));
    await edit('**/steps?*', ({ steps }) => Object.assign(steps[0], { started_at: start + 10, finished_at: pause }));
    await edit('**/list_attempts', ({ attempts }) =>
      Object.assign(attempts[0], { started_at: start, resumed_at: resume, ended_at: end }),
    );
    await edit('**/list_events', (json) => (json.events = events.map((one) => ({ ...json.events[0], ...one }))));
    await ui.open(`runs/${id}`);
    await ui.shows('Completed in 11 min (129 ms running)');
    await ui.shows('2.0 s queued · 129 ms running · 11 min waiting');
    events = events.slice(2);
    await ui.open(`runs/${id}`);
    await ui.shows('2.0 s queued · at least 119 ms running · up to 11 min waiting');
  } finally {
    await page.unrouteAll({ behavior: 'ignoreErrors' });
  }
});

test('a signal wakes a run that is suspended at a waitpoint', async ({ ui, server }) => {
  const id = await server.submit('callback');
  await server.suspend('callback', 'waiting_for_callback', {
    Single: { waitpoint_key: 'w', matcher: { ByName: 'paid' } },
  });
  await ui.open(`runs/${id}`);
  const send = async (name) => {
    await ui.press('Send signal…');
    await ui.fill('Signal name', name);
    await ui.confirm('Send');
  };
  await send('payed');
  await ui.shows('The run is waiting for a different signal');
  await send('paid');
  assert.equal(await server.status(id), 'queued');
});

test('a run shows its cost, its unused steps and a sleep beyond all calendars', async ({ ui, server }) => {
  const budget_id = await server.createBudget('billing');
  const id = await server.submit('metered');
  const handle = await server.claimHandle('metered');
  await server.call('report_usage', { handle, budget_id, custom: [{ dimension: 'tokens', amount: 7 }] });
  await server.call('save_step', { handle, name: 'old' });
  await server.call('save_step', { handle, name: 'old', unused: true });
  await server.call('complete', { handle });
  await ui.open(`runs/${id}?step=old`);
  await ui.shows(/Cost \(team billing\)\s*7 tokens/);
  await ui.shows('The task finished without using this step.');

  const sleeper = await server.submit('sleeper');
  await server.call('await_step', { handle: await server.claimHandle('sleeper'), name: 'rest', wait_ms: 9e15 });
  await ui.open(`runs/${sleeper}?step=rest`);
  await ui.shows(/^Wakes\s*in \d+ d/, ui.card('Step rest'));
  await ui.page.getByLabel('Time format').selectOption('utc');
  await ui.shows(/^Created\s*\w+ \d+, \d\d:\d\d:\d\d$/);
  await ui.page.getByLabel('Time format').selectOption('relative');
});

test('a retried step shows its running time apart from its backoff', async ({ ui, server }) => {
  const failure = { ...failStep('post'), final: false, retries: 3, retry_after_ms: 3_600_000, took_ms: 36_000_000 };
  const { id } = await server.work('flaky_hook', {}, failure, suspend());
  await ui.open(`runs/${id}?step=post`);
  await ui.shows(/^10 h running · \d[^h]* backoff$/, ui.card('Step post'));
  await server.call('retry_now', { execution_id: id });
  const send = await server.claim('flaky_hook');
  await send(save('post'), complete());
  await ui.shows('2 attempts', ui.card('Timeline'));
  await ui.shows(/^10 h running · \d[^h]* backoff$/, ui.card('Timeline'));
});

test('a long line of a traceback scrolls instead of wrapping', async ({ ui, page, server }) => {
  const code = `total = ${'price + '.repeat(40)}order['tax']`;
  const { id } = await server.work('long_line', {}, fail(`KeyError: 'tax'\n${code}\n${'^^^^^'.padStart(code.length)}`));
  await ui.open(`runs/${id}`);
  const overflows = (element) => element.scrollWidth > element.clientWidth;
  assert.equal(await page.getByRole('group', { name: 'Full error' }).locator('pre').evaluate(overflows), true);
  assert.equal(await page.locator('html').evaluate(overflows), false);
});

test('a step is shown as running, and as interrupted after its worker crashed', async ({ ui, server }) => {
  const worker = 'crashing';
  const id = await server.submit('transfer');
  const claim = { worker, request_id: id, lease_ms: 3_600_000, queues: ['transfer'] };
  const [{ lease }] = (await server.request('worker/claim', claim)).runs;
  await server.request('worker/heartbeat', { worker, running: [{ lease, name: 'debit', attempt: 0, took_ms: 0 }] });
  await ui.open(`runs/${id}`);
  const timeline = ui.card('Timeline');
  await ui.link(/^Running debit/, timeline).waitFor();
  assert.equal(await timeline.getByText('In progress').count(), 0);

  await server.request('worker/leave', { worker, crashed: true });
  await ui.click(ui.link(/^Interrupted debit/, timeline));
  await ui.shows('Its side effects may have happened', ui.card('Step debit'));
  await timeline.getByText('In progress').waitFor({ state: 'detached' });
  await server.request(`runs/${id}/cancel`, {});
  await ui.press('Retry…');
  assert.deepEqual(await repeatedSteps(ui), ['debit interrupted']);
  await ui.shows('Interrupted steps will run again', ui.dialog);
  await ui.shows('a step that had just started may repeat', ui.dialog);
});

test('a failed run and its failure handler link to each other', async ({ ui, server }) => {
  const tasks = [{ name: 'booking', after_failure: true }, { name: 'booking.after_failure' }];
  await server.request('worker/register', { worker: 'bookings', protocol: 1, lease_ms: 3_600_000, tasks });
  await server.work('booking', { key: 'booking-7' }, fail('sold out'));
  await ui.open('runs/booking-7');
  await ui.click(ui.link('booking.after_failure', ui.card('Summary')));
  await ui.heading('booking.after_failure');
  await ui.click(ui.link('booking-7', ui.card('Summary')));
  await ui.heading('booking-7');
  await ui.visit('queues');
  await ui.shows(/^[\d.]+ (ms|s|min)/, ui.row('booking.after_failure')); // although the handler names no queue
  const send = await server.claim('booking.after_failure');
  await send(fail('no refund'));
  await ui.visit('');
  await until('the handler has its own incident', async () => {
    if (await ui.button(/^Show \d+ more/).count()) await ui.press(/^Show \d+ more/);
    return ui.button(/^Retry.* in booking\.after_failure/).count();
  });
  await server.request('worker/leave', { worker: 'bookings' });
});

test('the open page of a failed run follows the undo of its handler', async ({ ui, server }) => {
  const tasks = [{ name: 'rental', after_failure: true }, { name: 'rental.after_failure' }];
  await server.request('worker/register', { worker: 'rentals', protocol: 1, lease_ms: 3_600_000, tasks });
  const { id } = await server.work('rental', {}, save('charge'), fail('no car'));
  const handler = await server.claim('rental.after_failure');
  await ui.open(`runs/${id}`);
  await handler({ type: 'start_step', name: 'refund', undoes: ['charge'], after: 1 });
  await ui.shows('undo started', ui.card('Timeline'));
  await handler(save('refund'), complete());
  await ui.shows('undone', ui.card('Timeline'));
  await server.request('worker/leave', { worker: 'rentals' });
});

test("the details of a run's error and of a step's error keep every digit", async ({ ui, server }) => {
  const error = { type: 'Declined', message: 'no', details: { account: JSON.rawJSON('9007199254740993123') } };
  const { id } = await server.work('exact', {}, { ...failStep('charge'), error }, { ...fail('no'), error });
  for (const view of ['view=run', 'step=charge']) {
    await ui.open(`runs/${id}?${view}`);
    assert.equal(await ui.value('Error details'), '{"account": 9007199254740993123}', view);
  }
});

test("an agent's timeline names its calls and folds its bookkeeping", async ({ ui, server }) => {
  const name = 'agent.refund:1.1.call_8f';
  const steps = [
    save('agent.model', { key: '1.1' }),
    save('agent.tool.find', { key: '1.1.call_7e' }),
    save('agent.check.refund', { key: '1.1.call_8f' }),
  ];
  const { id } = await server.work('support', {}, ...steps, ask('Refund?', { name, signal: name }), suspend(3));
  await ui.open(`runs/${id}`);
  for (const label of [/Model call 1/, /Tool find/, /Approval for refund/]) await ui.link(label).waitFor();
  await ui.press('Show 1 bookkeeping step');
  await ui.link(/Approval check for refund/).waitFor();
});

test('the steps of handoffs and nested agents have the same labels', async ({ ui, server }) => {
  const name = 'Billing desk.refund:1.2.call_8f';
  const steps = [
    save('Triage.model', { key: '1.1' }),
    save('research.model', { key: '1.2.tools.0/1.1#2' }),
    save('research.tool.find', { key: '1.2.tools.0/1.1.call_7e' }),
    save('Billing desk.model', { key: '1.2' }),
    save('charge tokens', { key: 'Billing desk.model:1.2' }),
  ];
  const { id } = await server.work('handoff', {}, ...steps, ask('Refund?', { name, signal: name }), suspend(5));
  await ui.open(`runs/${id}`);
  for (const label of ['Model call 1 (research)', 'Tool find (research)', 'Approval for refund (Billing desk)'])
    await ui.shows(label);
  await ui.press('Show 1 bookkeeping step');
});

test("a killed worker's attempt is described in words", async ({ ui, page, server }) => {
  const id = await server.submit('killed-job');
  await server.claimMany('killed-job', 1);
  await server.call('revoke_lease', { execution_id: id });
  await until('the run is claimed again', async () => (await server.claimMany('killed-job', 1)).length);
  await server.request(`runs/${id}/cancel`, {});
  await ui.open(`runs/${id}`);
  await ui.shows('worker exited or its lease was revoked');
  assert.doesNotMatch(await page.textContent('body'), /lease_revoked|operator_override/);
});
