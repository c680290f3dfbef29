// A form sends what its user meant, or says plainly why it can't.
import assert from 'node:assert/strict';
import { test } from '../harness.mjs';
import { approvedBy, ask, fail, suspend } from '../server.mjs';

const PROPERTIES = {
  everything: { type: 'boolean' },
  stage: { enum: ['production', 'staging'] },
  before: { type: 'string', format: 'date' },
  token: { type: 'string', contentEncoding: 'base64' },
};

function registerPurge(server, name) {
  const input_schema = {
    type: 'object',
    properties: PROPERTIES,
    required: Object.keys(PROPERTIES),
    additionalProperties: false,
  };
  return server.call('register_tasks', {
    worker_instance_id: name,
    liveness_ttl_ms: 600_000,
    tasks: [{ name, input_schema }],
  });
}

async function expectRejection(ui, button, message) {
  await ui.submit(button);
  await ui.dialog.getByRole('alert').filter({ hasText: message }).waitFor();
}

test('required choices start empty, and an impossible date starts no run', async ({ ui, server }) => {
  await registerPurge(server, 'purge');
  await ui.open('tasks/purge');
  await ui.press('Start run… purge');
  await ui.shows(/^token base64$/, ui.dialog);
  await expectRejection(ui, 'Start run', 'Enter a value for everything.');
  await ui.dialog.getByLabel('everything').selectOption('false');
  await expectRejection(ui, 'Start run', 'Enter a value for stage.');
  await ui.dialog.getByLabel(/^stage/).selectOption('staging');
  await ui.fill('token', 'aGk=');
  await ui.fill('before', '2030-02-31');
  await expectRejection(ui, 'Start run', /before.*2030-02-31/);
  assert.deepEqual((await server.request('runs?task=purge')).runs, []);
  await ui.fill('before', '2030-02-28');
  await ui.fill('Run key', 'purge-1');
  await ui.confirm('Start run');
  const input = { everything: false, stage: 'staging', before: '2030-02-28', token: 'aGk=' };
  assert.deepEqual((await server.run('purge-1')).input, input);

  await ui.press('Edit input…');
  await ui.fill('Input', JSON.stringify({ ...input, evrything: true }));
  await expectRejection(ui, 'Save input', 'evrything');
  assert.deepEqual((await server.run('purge-1')).input, input);
});

test('a signal with malformed JSON is sent only as plain text', async ({ ui, server }) => {
  const { id } = await server.work('gate', {}, { type: 'wait', name: 'open', signal: 'open' }, suspend());
  await ui.open(`runs/${id}?step=open`);
  await ui.press('Send signal…');
  await ui.fill('Payload', '{"approved": false,}');
  await expectRejection(ui, 'Send', 'The payload is not valid JSON.');
  assert.equal(await server.status(id), 'awaiting_signal');
  await ui.fill('Payload', 'good morning');
  await ui.dialog.getByLabel('Send as plain text').check();
  await ui.confirm('Send');
  assert.equal(await ui.value('Output'), 'good morning');
});

test('0 never means unlimited, and an empty field does', async ({ ui, server }) => {
  await server.call('set_limit', { limit: 'zero', running: 2, open: 5 });
  await server.createBudget('zero');
  await ui.open('queues');
  await ui.press('Edit… team zero');
  await ui.fill('tokens', '0');
  await expectRejection(ui, 'Save', 'Enter a whole number from 1 to');
  await ui.confirm('Cancel');
  await ui.press('Edit… zero');
  await ui.fill(/^Running/, '0');
  await expectRejection(ui, 'Save', 'Enter a whole number from 1 to');
  await ui.fill(/^Running/, '');
  await ui.confirm('Save');
  await ui.shows('Changed zero from 2 running, 5 in progress to 5 in progress');
  await ui.press('Edit… zero');
  await ui.fill(/^In progress/, '');
  await ui.confirm('Save');
  await ui.shows('Changed zero from 5 in progress to unlimited');
});

test("a schedule's dates are shown and can be edited, and its next run includes its jitter", async (context) => {
  const { ui, page, server } = context;
  const definition = { name: 'campaign', expression: 'every 1h', lane_id: 'campaign', execution_kind: 'campaign' };
  const [start_at, end_at] = [Date.UTC(2090, 5, 15), Date.UTC(2099, 5, 15)];
  await server.call('put_schedule', { ...definition, start_at, end_at, jitter_ms: 1_800_000 });
  const edit = async (label, text) => {
    await ui.press('Edit… campaign');
    await ui.fill(label, text);
    await ui.confirm('Save');
  };
  await ui.open('schedules?name=campaign');
  await edit('Expression', 'every 1m');
  await edit('Expression', 'every 1h');
  await ui.press('every 1h');
  for (const fact of [/^Starts.*2090/, /^Ends.*2099/, /^Jitter\s*Up to 30 min/]) await ui.shows(fact, ui.dialog);
  await ui.confirm('Close');
  await edit('Ends', '');
  const { schedule, ...details } = await server.call('get_schedule', { name: 'campaign' });
  assert.deepEqual([details.start_at, details.end_at], [start_at, undefined]);
  const second = new Date(schedule.next_at).toISOString().slice(17, 19);
  await page.getByTitle(new RegExp(`2090, \\d\\d:\\d\\d:${second}`)).waitFor();
});

test('errors are plain sentences', async ({ ui, server }) => {
  await server.work('wordy', { key: 'wordy-1' }, ask('Ship?'), suspend());
  await server.call('register_tasks', {
    worker_instance_id: 'wordy',
    liveness_ttl_ms: 600_000,
    tasks: [{ name: 'wordy' }],
  });
  await ui.open('runs/wordy-1');
  await ui.press(/^Approve/);
  await ui.fill('Your name', 'Ann');
  await ui.fill('Comment', 'x'.repeat(5000));
  await expectRejection(ui, 'Approve', /^comment must be at most 1024 bytes, got 5000/i);
  await server.call('set_lane_state', { lane_id: 'wordy', state: 'draining' });
  await ui.open('tasks/wordy');
  await ui.shows('Queue draining');
  await ui.press('Start run… wordy');
  await expectRejection(ui, 'Start run', /^(?!lane_id).*wordy.* draining/);
  await server.request('runs/wordy-1/cancel', {});
});

test('a key works wherever an ID does', async ({ ui, page, server }) => {
  const child = { type: 'start_child', name: 'part', task: 'keyed-part', queue: 'keyed-part' };
  await server.work('keyed', { key: 'keyed-1' }, child, fail('no'));
  await server.request('runs/keyed-1/dismiss', {});
  await ui.open('audit');
  await page.getByLabel('Run ID or key').fill('keyed-1');
  await ui.press('Filter');
  await ui.shows('audit --run keyed-1');
  await ui.row('Dismiss').waitFor();
  await ui.search('parent:keyed-1');
  await ui.row('keyed-part').waitFor();
});

test("the audit log shows the rejection of a flow's approval as one", async ({ ui, server }) => {
  await server.createFlow('vetoed', ['veto']);
  await server.suspend('vetoed', 'waiting_for_approval', approvedBy(1));
  const [{ id }] = (await server.request('runs?queue=vetoed')).runs;
  await ui.open('approvals');
  await ui.press(/^Reject veto/);
  await ui.fill('Your name', 'Ann');
  await ui.confirm('Reject');
  await ui.visit(`audit?run=${id}`);
  await ui.row(/^Reject/).waitFor();
  await server.request(`runs/${id}/cancel`, {});
});
