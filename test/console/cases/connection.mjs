// Sessions, roles, proxies, outages and the load that a tab causes.
import assert from 'node:assert/strict';
import { execFileSync, spawn } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempDisposableSync } from 'node:fs';
import { createServer, request as forward } from 'node:http';
import { tmpdir } from 'node:os';
import { dirname } from 'node:path';
import { Console, test, testChangingBrowser, until } from '../harness.mjs';
import { approvedBy, ask, fail, log, stopProcess, suspend } from '../server.mjs';

testChangingBrowser(
  'a login holds for all tabs, until it expires or any tab logs out',
  async ({ ui, page, server }) => {
    await ui.open('workers');
    await ui.press('Log out');
    await ui.logIn('wrong');
    await ui.shows('Invalid token.');
    await ui.logIn('viewer');
    await ui.heading('Workers');
    const otherTab = new Console(await page.context().newPage(), server);
    await otherTab.open('system');
    await otherTab.heading('System');
    await otherTab.press('Log out');
    await ui.logIn('viewer');
    await otherTab.heading('System');

    await page.clock.setFixedTime(Date.now() + 12 * 3_600_000 + 60_000);
    await page.reload();
    await ui.shows('Your session has expired after 12 hours.');
  },
);

testChangingBrowser(
  'an answer cannot be cancelled while it is sent, and a logout forgets its name',
  async (context) => {
    const { ui, page, server } = context;
    for (const key of ['shift-1', 'shift-2']) await server.work('shift', { key }, ask('Swap?'), suspend());
    const held = Promise.withResolvers();
    await page.route('**/approve', held.resolve, { times: 1 });
    await ui.open('runs/shift-1');
    await ui.press(/^Approve/);
    await ui.fill('Your name', 'Ann');
    await ui.submit('Approve');
    const request = await held.promise;
    await page.keyboard.press('Escape');
    assert.ok(await ui.button('Cancel', ui.dialog).isDisabled());
    await request.continue();
    await ui.shows('Approved shift-1');

    await ui.press('Log out');
    assert.equal(await page.getByRole('alert').count(), 0);
    await ui.logIn('operator');
    await ui.heading('shift-1');
    assert.equal(await page.getByText('Approved shift-1').count(), 0);
    await ui.visit('runs/shift-2');
    await ui.press(/^Approve/);
    assert.equal(await ui.dialog.getByLabel('Your name').inputValue(), '');
  },
);

test('a frozen server is announced, and a click reports that it got no response', async ({ ui, page, server }) => {
  await server.submit('frozen');
  await ui.open('queues');
  server.child.kill('SIGSTOP');
  try {
    await ui.press('Pause frozen');
    await ui.shows('Connection lost. Reconnecting…');
    await ui.shows('The server is unreachable. The action may have been applied.');
  } finally {
    server.child.kill('SIGCONT');
  }
  await page.getByText('Connection lost').waitFor({ state: 'detached' });
});

testChangingBrowser('each role is offered only what it may do', async ({ ui, server }) => {
  await server.call('set_limit', { limit: 'roles', running: 1 });
  await server.work('roles', { key: 'roles-failed' }, fail('no'));
  await server.submit('roles', { key: 'roles-gate', text: 'Open the gate?' });
  await server.suspend('roles', 'waiting_for_approval', approvedBy(1));
  const actions = [
    ['runs/roles-gate', 'Cancel run…'],
    ['runs/roles-failed', 'Retry…'],
    ['runs/roles-gate', /^Approve/],
    ['queues', 'Edit… roles'],
  ];
  const offered = {};
  await ui.open('system');
  const labels = {
    viewer: 'Role: viewer',
    'read+submit': 'Scopes: read, submit',
    administrator: 'Role: administrator',
    operator: 'Role: operator',
  };
  for (const [token, label] of Object.entries(labels)) {
    await ui.press('Log out');
    await ui.logIn(token);
    await ui.shows(label);
    offered[token] = [];
    for (const [path, name] of actions) {
      await ui.visit(path);
      offered[token].push(await ui.button(name).count());
    }
  }
  assert.deepEqual(offered, {
    viewer: [0, 0, 0, 0],
    'read+submit': [1, 0, 0, 0],
    operator: [1, 1, 1, 0],
    administrator: [1, 1, 1, 1],
  });
  await ui.visit('runs/roles-failed');
  await ui.press('Retry…');
  await ui.confirm('Retry');
  assert.equal(await server.status('roles-failed'), 'queued');

  await ui.navigate('Overview');
  await ui.card('Needs attention').waitFor();
  await ui.press('Log out');
  await ui.logIn('admin');
  await ui.shows(/needs the scope read, and this token has only admin.*viewer, operator or administrator/);
  assert.equal(await ui.card('Needs attention').count(), 0);
});

testChangingBrowser('a tab holds one connection, and a hidden tab sends nothing', async ({ ui, page, server }) => {
  const { id } = await server.work('quiet', {}, log('hello\n'));
  await page.goto('about:blank');
  const open = new Set();
  page.on('request', (request) => open.add(request));
  for (const event of ['requestfinished', 'requestfailed']) page.on(event, (request) => open.delete(request));
  await ui.open(`runs/${id}`);
  await ui.shows('hello');
  await until(
    'only the changes are followed',
    () => [...open].map((request) => request.url()).join() === `${server.origin}/v1/changes?failed=false`,
  );
  await page.evaluate(() => {
    Object.defineProperty(document, 'hidden', { get: () => true });
    document.dispatchEvent(new Event('visibilitychange'));
  });
  await until('no request is open', () => open.size === 0);
});

test('a slow response is not abandoned while the store keeps changing', async ({ ui, page, server }) => {
  const held = [];
  await page.route('**/v1/runs?task=busy*', (route) => held.push(route));
  await server.submit('busy', { key: 'busy-0' });
  await page.goto('about:blank');
  await page.goto(`${server.origin}/#/runs?task=busy`);
  await ui.link('All 1').waitFor();
  await server.submit('busy', { key: 'busy-1' });
  await ui.link('All 2').waitFor(); // the page has seen the change
  assert.equal(held.length, 1);
  await held[0].continue();
  await ui.shows('busy-0');
  await page.unrouteAll({ behavior: 'ignoreErrors' });
});

test('the console works below a path, with and without the trailing slash', async ({ ui, page, server }) => {
  await server.submit('proxied', { key: 'proxied-1' });
  const proxy = createServer((request, response) => {
    if (!/^\/ops\/ff($|\/)/.test(request.url)) return response.writeHead(404).end();
    const { method, headers } = request;
    const upstream = forward(
      server.origin + (request.url.slice('/ops/ff'.length) || '/'),
      { method, headers },
      (reply) => reply.pipe(response.writeHead(reply.statusCode, reply.headers)),
    );
    upstream.on('error', () => response.destroy());
    response.on('close', () => upstream.destroy());
    request.pipe(upstream);
  }).listen(0, '127.0.0.1');
  await once(proxy, 'listening');
  const base = `http://127.0.0.1:${proxy.address().port}/ops/ff`;
  try {
    await page.goto(`${base}/#/runs/proxied-1`);
    await ui.logIn('viewer');
    await ui.shows(`ff --url ${base} get `);
    await server.stop();
    await server.start({ FF_BASE_PATH: '/ops/ff' });
    for (const url of [`${base}#/runs/proxied-1`, `${base}/runs/proxied-1`]) {
      await page.goto('about:blank');
      await page.goto(url);
      await ui.heading('proxied-1');
    }
  } finally {
    proxy.closeAllConnections();
    proxy.close();
    await server.stop();
    await server.start();
  }
});

testChangingBrowser(
  'an outage is announced, the page reconnects, and a revoked token is asked for again',
  async ({ ui, page, server }) => {
    await server.submit('outage', { key: 'before' });
    await ui.open('runs?task=outage');
    await server.stop('SIGKILL');
    await ui.shows('Connection lost. Reconnecting…');
    await ui.link('before').waitFor();
    await server.start();
    await server.submit('outage', { key: 'after' });
    await ui.link('after').waitFor();
    assert.equal(await page.getByText('Connection lost').count(), 0);

    await server.stop();
    await server.start({ FF_API_TOKEN_HASHES: `read:${createHash('sha256').update('c0ffee').digest('hex')}` });
    try {
      await ui.shows('The server no longer accepts your token.');
      await page.goto('about:blank');
      await page.goto(`${server.origin}/#token=c0ffee&to=/runs/after`); // as an embedded server prints it
      await ui.heading('after');
      assert.equal(page.url(), `${server.origin}/#/runs/after`);
    } finally {
      await server.stop();
      await server.start();
    }
  },
);

/** The arguments with which an SDK starts its server. With a database, the server listens as it does for `memory:`. */
const EMBEDDED_SERVERS = {
  'a file': (folder) => ['--store-url', `sqlite:${folder}/shop.db`, '--listen', 'none'],
  'another store': (folder) => ['--store-url', 'memory:', '--listen', `unix:${folder}/shop.db.sock`],
};

const requestConsoleUrl = (socketPath) =>
  new Promise((resolve) =>
    forward({ socketPath, method: 'POST', path: '/v1/console' }, async (response) =>
      resolve(JSON.parse((await response.toArray()).join('')).url),
    )
      .on('error', () => resolve(undefined))
      .end(),
  );

for (const [store, argumentsFor] of Object.entries(EMBEDDED_SERVERS))
  testChangingBrowser(`the command of an embedded console works without its token, for ${store}`, async (context) => {
    const { ui, page } = context;
    using folder = mkdtempDisposableSync(`${tmpdir()}/ff console-`);
    const embedded = spawn(process.env.FFSERVER, argumentsFor(folder.path), {
      env: { FF_DEV_MODE: '1' },
      stdio: 'ignore',
    });
    try {
      let url;
      await until(
        'the console has started',
        async () => (url = await requestConsoleUrl(`${folder.path}/shop.db.sock`)),
      );
      const [origin, token] = url.split('/#token=');
      const submit = { method: 'POST', headers: { Authorization: `Bearer ${token}` } };
      submit.headers['Content-Type'] = 'application/json';
      await fetch(`${origin}/v1/runs`, { ...submit, body: JSON.stringify({ task: 'pay', queue: 'payouts' }) });
      await page.goto(`${url}&to=/queues`);
      await ui.loaded();
      const command = await ui.copy('Copy command');
      assert(!command.includes(token), command);
      const env = { PATH: dirname(process.env.FFSERVER) };
      assert.match(execFileSync('/bin/sh', ['-c', command], { env, encoding: 'utf8' }), /payouts/);
    } finally {
      await page.goto('about:blank');
      await stopProcess(embedded, 'SIGTERM');
    }
  });
