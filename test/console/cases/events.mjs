// Published events, the runs that they reach, and loops.
import assert from 'node:assert/strict';
import { audit } from '../audit.mjs';
import { test, testChangingBrowser } from '../harness.mjs';
import { complete, suspend } from '../server.mjs';

/** Subscriptions outlast their worker. */
async function subscribe(server, tasks) {
  await server.request('worker/register', { protocol: 1, worker: 'subscriber', lease_ms: 3_600_000, tasks });
  await server.request('worker/leave', { worker: 'subscriber' });
}

async function claimTask(server, task) {
  const claim = { worker: 'test', lease_ms: 3_600_000, queues: [task], tasks: [task], wait_ms: 30_000 };
  return (await server.request('worker/claim', { ...claim, request_id: crypto.randomUUID() })).runs[0];
}

test('a published event shows the runs that it started, woke and cancelled', async ({ ui, page, server }) => {
  const [name, subject] = ['order.placed', '<b>user&7</b>'];
  await subscribe(server, [
    { name: 'fulfil', on: [name] },
    { name: 'remind', cancel_on: [name] },
  ]);
  const listen = { type: 'wait', name: `event ${name}`, event: name };
  const listener = await server.work('onboard', { subject }, listen, suspend());
  await server.submit('remind', { subject });
  await server.request('publish', `{"name": "${name}", "subject": "${subject}", "value": {"id": 9007199254740993}}`);
  await server.request('publish', { name, subject: 'another-user' });

  await ui.open('');
  await ui.navigate('Events');
  await ui.shows('another-user');
  await page.getByRole('searchbox', { name: 'Subject' }).fill(subject);
  await ui.press('Filter');
  await page.getByText('another-user').waitFor({ state: 'detached' });
  await ui.click(ui.link(name, ui.row(subject)));
  for (const [task, effect] of Object.entries({ fulfil: 'Started', onboard: 'Woken', remind: 'Asked to cancel' }))
    await ui.shows(effect, ui.row(task, ui.card('Runs')));
  assert.match(await ui.value('Value'), /9007199254740993/);

  await ui.click(ui.link(listener.id));
  await ui.shows(`Event ${name} received`);
  await ui.click(ui.link('View event', ui.card('Summary')));
  await ui.heading(name);
  await ui.visit('events/nonsense');
  await page.getByRole('alert').waitFor();
});

testChangingBrowser('a loop of published events needs attention, and can be paused', async ({ ui, page, server }) => {
  await subscribe(server, [
    { name: 'export_contact', on: ['user.updated'] },
    { name: 'import_contact', on: ['contact.updated'] },
  ]);
  await server.request('publish', { name: 'user.updated', subject: 'user-9' });
  for (let round = 0; round < 3; round++)
    for (const [task, name] of Object.entries({ export_contact: 'contact.updated', import_contact: 'user.updated' })) {
      const { run, lease } = await claimTask(server, task);
      await server.request('publish', { name, subject: 'user-9', run });
      await server.send([{ ...complete(), lease }]);
    }
  const loop = 'export_contact → import_contact → export_contact';
  await ui.open('');
  await ui.press('Pause first task export_contact');
  await ui.shows('Paused export_contact');
  assert.ok((await server.request('tasks/export_contact')).paused);
  await server.request('tasks/export_contact/resume', {});
  await ui.link(loop, ui.card('Needs attention')).click();
  await ui.shows(`in a loop: ${loop}. 6 events led to this one`);
  assert.equal(await ui.row('user-9', ui.card('Events that led to this one')).count(), 6);
  assert.deepEqual(await audit(page, 'an event'), []);
  await ui.visit('events?subject=user-9');
  assert.equal(await ui.row('Loop').count(), 5);
  assert.deepEqual(await audit(page, 'events'), []);
});
