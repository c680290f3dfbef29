// The everyday jobs of an on-call engineer. Each starts at the overview, and may take one search and three clicks.
import assert from 'node:assert/strict';
import { Console, test, until } from '../harness.mjs';

function job(name, run) {
  test(name, async (context) => {
    const { ui, server } = context;
    await server.withSample();
    await ui.open('');
    await run(context);
    assert.ok(ui.clicks <= 3 && ui.searches <= 1, `took ${ui.clicks} clicks and ${ui.searches} searches`);
  });
}

job('find a run by the start of its key', async ({ ui, page }) => {
  await ui.search('order-100');
  await until('all seven are listed', async () => (await ui.listedRuns()).length === 7);
  await ui.click(ui.link('order-1004'));
  await ui.heading('order-1004');
  await until('the tab has the key', async () => (await page.title()) === 'order-1004 · FlowFabric');
  await ui.shows(/^Completed in \d/);
  await ui.shows(/queued · .* running/);
  await ui.shows('Retained until');
});

job('see why a run failed, and retry it', async ({ ui, server }) => {
  await ui.findRun('order-1007');
  await ui.shows('Failed in step book-shipment: CarrierError: no pickup slot at BER-2');
  const step = ui.card('Step book-shipment');
  await ui.shows('in book_shipment', step); // the traceback
  assert.doesNotMatch(await step.innerText(), /saved fields/);
  await until('every attempt is listed', async () => (await step.getByText(/^Attempt \d$/).count()) === 3);
  await ui.press('Retry…');
  await ui.shows('Keeps 2 results', ui.dialog);
  await ui.shows('book-shipment', ui.dialog.getByLabel('Repeated steps'));
  assert.equal((await server.run('order-1007')).attempt, 0);
  await ui.confirm('Retry');
  await ui.shows('Retry or rerun requested by console', ui.card('History'));
  await ui.shows('before the retry', step);
});

job('see the children of a run, failures first', async ({ ui, page }) => {
  const incidents = ui.card('Needs attention').getByRole('listitem').filter({ hasText: 'has no email address' });
  await ui.shows('from 1 run of payout', incidents);
  assert.equal(await incidents.count(), 1);
  await ui.findRun('payroll-june');
  await ui.shows('NonRetryable: employee 7 has no email address (in notify)');
  const functionsIn = async (block) => (await ui.value(block)).match(/(?<=, in )\w+/g);
  assert.deepEqual(await functionsIn('In step notify'), ['notify']);
  assert.deepEqual(await functionsIn('In child run payout 7'), ['payout']);
  const timeline = ui.card('Timeline');
  await page.setViewportSize({ width: 1280, height: 860 });
  assert.ok(await timeline.locator('.depth-0 .name').evaluate((label) => label.clientHeight < 30));
  await page.setViewportSize({ width: 1360, height: 860 });
  await ui.shows('1 failed, 49 completed', timeline);
  assert.deepEqual(
    await ui
      .link(/payout/, timeline)
      .locator('.label')
      .allInnerTexts(),
    ['payout 7'],
  );
  await ui.press('Retry…');
  await ui.shows('notify in child run payout 7', ui.dialog.getByLabel('Repeated steps'));
  await ui.shows('transfer in child run payout 7', ui.dialog.getByLabel('Kept results'));
  await ui.shows('payout × 49', ui.dialog.getByLabel('Kept results'));
});

job('go from a child to its parent', async ({ ui, page }) => {
  await ui.search('task:payout status:failed');
  await ui.click(ui.row('has no email address').locator('.run-id'));
  await ui.click(ui.link('payroll-june', page.getByRole('navigation', { name: 'Breadcrumb' })));
  await ui.heading('payroll-june');
});

job("see a step's output, timing, input and logs", async ({ ui }) => {
  await ui.findRun('order-1003');
  await ui.click(ui.link(/charge-card/));
  assert.equal(await ui.value('Output'), '{"charge_id": "ch_4200", "cents": 4200}');
  assert.match(await ui.value('Step input'), /"acme".*4200/s);
  await ui.shows(/\d m?s running · .*\d m?s backoff$/, ui.card('Step charge-card'));
  await ui.shows('charged acme', ui.page.getByRole('group', { name: 'Step logs' }));
});

job('watch live output', async ({ ui }) => {
  await ui.findRun('ticket-311');
  await ui.shows('Order 1007 left the Berlin warehouse this morning', ui.card('Stream'));
  await ui.shows('question: Where is order 1007?', ui.card('Logs'));
  await ui.shows(/^Running on .+:\d+$/);
  await ui.card('Timeline').locator('.depth-1').getByRole('img', { name: 'Running' }).first().waitFor();
});

job('approve', async ({ ui, server }) => {
  await ui.click(ui.link('Review'));
  await ui.shows(/order-1005 · process_order · Asked .* Times out in 7 d/);
  await ui.press(/^Approve order-1005/);
  await ui.fill('Your name', 'Ann');
  await ui.fill('Comment', 'Known customer');
  await ui.confirm('Approve');
  await ui.shows('Known customer', ui.row('order-1005', ui.card('Recently answered')).filter({ hasText: 'Approved' }));
  await until('the order ships', async () => (await server.run('order-1005')).result?.status === 'shipped');
  await ui.open('runs/order-1005');
  await ui.shows(/Approved by token:\w{8} as “Ann” · Known customer/, ui.card('History'));
});

job('pause a queue', async ({ ui, server }) => {
  await ui.navigate('Queues & limits');
  await ui.press('Pause trial_reminder');
  await ui.button('Resume trial_reminder').waitFor();
  await server.request('runs', { task: 'trial_reminder', key: 'trial-bob', input: { user: 'bob' } }); // names no queue
  assert.equal(await server.status('trial-bob'), 'paused');
  await ui.open('');
  await ui.shows('Queue trial_reminder is paused');
  await ui.press('Resume queue trial_reminder');
  await until('the run starts', async () => (await server.status('trial-bob')) === 'sleeping');
});

job('change a limit', async ({ ui, server }) => {
  await ui.shows(/2 runs held by tenant:acme\s+2 of 2 in progress/);
  await ui.press('Raise limit… tenant:acme');
  await ui.fill(/^In progress/, '3');
  await ui.confirm('Save');
  await ui.shows('Changed tenant:acme from 2 in progress to 3 in progress');
  const throttled = async () => (await server.request('runs?task=export_report&status=throttled')).runs.length;
  await until('one more run starts', async () => (await throttled()) === 1);
});

job('start a run', async ({ ui, server }) => {
  await ui.navigate('Tasks');
  await ui.press('Start run… process_order');
  await ui.dialog.getByLabel('customer').waitFor();
  await ui.page.keyboard.type('wayne'); // the first field has the focus
  await ui.fill('cents', '500');
  await ui.fill('items', '[{"sku": "B-2", "quantity": 1}]');
  await ui.dialog.getByLabel('shipping').selectOption('express');
  await ui.fill('Run key', 'manual-1');
  await ui.confirm('Start run');
  await ui.heading('manual-1');
  await ui.shows(/^Completed in/);
  assert.equal((await server.run('manual-1')).result.shipping, 'express');
});

job('retry all failures with one cause', async ({ ui, server }) => {
  await ui.shows('3 × ConnectionError in sync_crm');
  await ui.press('Retry… 10 × KeyError in sync_crm');
  await ui.confirm('Retry 10 runs');
  await ui.shows('Retried 10 runs.');
  const retries = async (n) =>
    (await server.call('describe_execution', { execution_id: (await server.run(`account-${n}`)).id })).execution
      .replay_count;
  const accounts = Array.from({ length: 13 }, (_, i) => i + 1);
  assert.equal((await Promise.all(accounts.map(retries))).join(''), '1110111011101');
});

job('see failure rates and latencies', async ({ ui }) => {
  await ui.navigate('Tasks');
  await ui.shows(/^2%$/, ui.row(/^payout/));
  await ui.button('Sort by Finished').press('Enter');
  await until('the busiest task is first', async () => (await ui.listedRuns())[0] === 'payout');
  await ui.click(ui.link('payout'));
  await ui.shows(/^Duration p95\s*\d/, ui.card('Throughput'));
  await ui.shows(/^\d.* to \d/, ui.card('Duration'));
  await ui.click(ui.link(/: \d+ completed, 1 failed$/));
  await ui.shows('Failed 1', ui.page.getByRole('navigation', { name: 'Status' }));
});

job('share a link to a step', async ({ ui, page, server }) => {
  await ui.findRun('order-1004');
  await ui.click(ui.link(/reserve-stock/));
  await ui.card('Step reserve-stock').waitFor();
  const url = await ui.copy('Copy link');
  const otherTab = new Console(await page.context().newPage(), server);
  await otherTab.page.goto(url);
  await otherTab.shows('BER-2', otherTab.card('Step reserve-stock'));
  await otherTab.page.close();
});

job('retry now during a backoff', async ({ ui }) => {
  await ui.shows('2 × ConnectionRefusedError in deliver_webhook');
  await ui.findRun('event-88');
  await ui.shows(/Attempt 1 of 11 failed in step post\. Next attempt in \d+ min/);
  await ui.press('Retry now');
  await ui.shows(/Attempt 2 of 11 failed in step post/);
});

job('see the workers', async ({ ui, server }) => {
  await ui.navigate('Workers');
  const worker = ui.row(`:${server.sample.pid}`);
  await ui.shows('process_order', worker);
  await ui.shows('1 of 16 slots', worker);
  await ui.shows('ticket-311', ui.card('Running now'));
});

job('pause and resume a task', async ({ ui, server }) => {
  await ui.navigate('Tasks');
  await ui.press('Pause nightly_backup');
  await ui.shows('Paused', ui.row('nightly_backup'));
  const id = await server.submit('nightly_backup', { input: {} });
  assert.equal(await server.status(id), 'paused');
  await ui.press('Resume nightly_backup');
  await until('the run completes', async () => (await server.status(id)) === 'completed');
});
