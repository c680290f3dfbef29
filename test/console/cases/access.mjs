// Sign-in through nginx and oauth2-proxy, approvers, the audit log and encrypted values.
import assert from 'node:assert/strict';
import { audit } from '../audit.mjs';
import { Console, test, testChangingBrowser } from '../harness.mjs';
import { withSignIn } from '../proxy.mjs';
import { ask, fail, log, save, suspend } from '../server.mjs';

const testBehindProxy = (name, run) =>
  testChangingBrowser(name, ({ page }) =>
    withSignIn(async ({ server, origin }) => {
      const ui = new Console(page, { origin });
      const signIn = async (user) => {
        await page.goto('about:blank');
        await page.context().clearCookies();
        await page.goto(origin);
        await ui.click(ui.link(`Sign in as ${user}`));
        await ui.loaded();
      };
      await run({ ui, page, server, origin, signIn });
    }),
  );

const askFinance = (server, key) =>
  server.work('billing.payout', { key }, ask('Pay 900 EUR?', { approvers: ['group:finance'] }), suspend());

testBehindProxy('sign-in: a limited user can use every page in the menu', async ({ ui, page, server, signIn }) => {
  await askFinance(server, 'payout-1');
  await server.work('billing.invoice', { key: 'invoice-1' }, save('render'), log('sending\n'), fail('no address'));
  await server.work('hr.offer', { key: 'hr.offer-1' }, ask('Send hr.offer?'), suspend());
  const denied = [];
  page.on('response', (response) => response.status() === 403 && denied.push(response.url()));
  await signIn('ada');
  await ui.shows('ada@example.com', page.getByRole('contentinfo'));
  await ui.shows('Role: operator (limited)');
  assert.equal(await ui.button('Log out').count(), 0);

  const links = page.getByRole('navigation', { name: 'Main' }).getByRole('link');
  const menu = await links.evaluateAll((all) => all.map(({ hash }) => hash.slice(2)));
  assert.deepEqual(menu, ['', 'runs', 'tasks', 'approvals', 'events', 'schedules', 'queues', 'workers']);
  for (const path of [...menu, 'tasks/billing.payout', 'runs/payout-1', 'runs/invoice-1']) {
    await ui.visit(path);
    assert.deepEqual(await page.getByRole('alert').allInnerTexts(), [], path);
    assert.doesNotMatch(await page.locator('main').innerText(), /hr\.offer/, path);
  }
  await ui.press('Retry…');
  await ui.confirm(/^Retry/);
  assert.equal(await server.status('invoice-1'), 'queued');
  await ui.findRun('payout-1');
  await ui.visit('events');
  await ui.shows('No events that you may read');
  await ui.visit('audit');
  await ui.heading('No access');
  await ui.visit('');
  await server.submit('billing.invoice', { key: 'invoice-2' });
  await ui.shows('invoice-2', ui.card('Recent runs')); // the stream of changes passes nginx
  assert.deepEqual(denied, []);
});

testBehindProxy('sign-in: an approver answers, and the audit log shows it', async ({ ui, page, server, signIn }) => {
  await askFinance(server, 'payout-1');
  await signIn('ada');
  await ui.navigate('Approvals');
  await ui.shows('Approvers: group:finance');
  await ui.press(/^Approve payout-1/);
  await ui.fill('Comment', 'Checked');
  assert.equal(await ui.dialog.getByLabel('Your name').count(), 0);
  await ui.confirm('Approve');
  await ui.shows('user:ada@example.com', ui.card('Recently answered'));

  await server.request('runs/payout-1/cancel', {});
  await askFinance(server, 'payout-2');
  await server.call('set_limit', { limit: 'smtp', running: 3 });
  await signIn('pat');
  await ui.visit('runs/payout-2');
  await ui.shows('You are not an approver');
  await ui.press(/^Send signal/);
  await ui.fill('Signal name', 'ship');
  await ui.submit('Send');
  await ui.shows('user:pat@example.com may not answer', ui.dialog);
  await page.keyboard.press('Escape');

  await ui.visit('runs/payout-1');
  await ui.shows('Approved by user:ada@example.com · Checked', ui.card('History'));
  await ui.click(ui.link('View in audit log'));
  await ui.shows('token:deploy', ui.row('Cancel run'));
  assert.equal(await ui.row('smtp').count(), 0);
  await ui.navigate('Audit log');
  await ui.shows('running: 3', ui.row('smtp'));
  assert.deepEqual(await audit(page, 'audit'), []);
  await ui.click(ui.link('user:ada@example.com'));
  await ui.row('smtp').waitFor({ state: 'detached' });
  await ui.shows('name: ship', ui.row('Approve'));
});

testBehindProxy('sign-in: no group, headers from the browser, and an ended session', async (context) => {
  const { ui, page, origin, signIn } = context;
  await page.setExtraHTTPHeaders({ 'X-Forwarded-Email': 'pat@example.com', 'X-Forwarded-Groups': 'platform' });
  await signIn('guest');
  await ui.shows('Access denied');
  await signIn('ada');
  await ui.shows('ada@example.com');
  const submit = async (Origin) =>
    (await page.request.post(`${origin}/v1/runs`, { headers: { Origin }, data: { task: 'billing.a' } })).status();
  assert.deepEqual([await submit(origin), await submit('null')], [200, 403]);

  await page.request.get(`${origin}/oauth2/sign_out`, { maxRedirects: 0 });
  await page.evaluate(() => void (location.hash = '/workers'));
  await ui.shows('Your session has expired');
  assert.equal(await page.getByLabel('API token').count(), 0);
  await ui.press('Reload');
  await ui.link('Sign in as ada').waitFor();
});

test('encrypted values show the ID of their key', async ({ ui, page, server }) => {
  const header = Buffer.from('{"alg":"dir","enc":"A256GCM","kid":"k2"}').toString('base64url');
  const value = { $jwe: `${header}..${'A'.repeat(16)}.${'A'.repeat(9000)}.${'A'.repeat(22)}` };
  const text = JSON.stringify(value);
  const output = [log(`${text}\n`), { type: 'emit', values: [value] }, { type: 'expose', name: 'state', value }];
  await server.work('sealed', { key: 'sealed-1', input: value }, ...output, fail(text, 'Declined'));
  await server.submit('sealed', { key: 'sealed-2', input: [value, text, { $jwe: 'not.encrypted' }] });
  await ui.open('runs/sealed-1');
  assert.equal(await ui.value('Input'), 'Encrypted (k2)');
  await ui.shows('Declined: Encrypted (k2)');
  for (const card of ['Logs', 'Stream']) await ui.shows('Encrypted (k2)', ui.card(card));
  assert.doesNotMatch(await page.locator('main').innerText(), /\$jwe/);
  await ui.visit('runs?task=sealed');
  await ui.shows('Declined', ui.row('sealed-1'));
  assert.doesNotMatch(await page.locator('main').innerText(), /\$jwe/);
  await ui.visit('runs/sealed-2');
  assert.match(await ui.value('Input'), /Encrypted \(k2\),\s+"Encrypted \(k2\)",\s+{"\$jwe": "not.encrypted"}/);
});
