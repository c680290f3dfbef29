// Uses examples/nextjs under `next dev` across an edit, and as a standalone build. Each time, the worker is killed in
// the middle of an answer. The working directory is the installed project, and gets the screenshots.
import assert from 'node:assert/strict';
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { createInterface } from 'node:readline';
import { isDeepStrictEqual } from 'node:util';

process.env.CONSOLE_PATIENCE_MS ??= '300000'; // `next dev` compiles a page on its first request
const { launchBrowser, PATIENCE_MS, until } = await import('../../console/harness.mjs');
const { Server } = await import('../../console/server.mjs');
const project = createRequire(`${process.cwd()}/`);

const GREETING = 'Thanks for getting in touch. Let me look up your order.';
const REST_OF_OFFER = " qualifies for a full refund, which a colleague has to approve.";
const REFUND_SENT = 'Your refund is on its way. Expect it within five business days.';
const startOfOffer = (item) => `I found your ${item}. I'm sorry that it let you down. It`;

const folder = mkdtempSync(`${tmpdir()}/ff-nextjs-`);
const running = new Set();
let env, page, store;

/** Each program has a process group, because npm, Next.js and `flowfabric work` start child processes. */
function start([program, ...words], options = {}) {
  const child = spawn(program, words, { env, detached: true, stdio: ['ignore', 1, 2], ...options });
  running.add(child.on('exit', () => running.delete(child)));
  return child;
}

async function kill(child) {
  if (!running.has(child)) return;
  process.kill(-child.pid, 'SIGKILL');
  await once(child, 'exit');
}

async function listen(server) {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return server.address().port;
}

async function startWeb(command, options) {
  const probe = createServer();
  const port = await listen(probe);
  await once(probe.close(), 'close');
  const web = start(command, { ...options, env: { ...env, PORT: String(port), HOSTNAME: '127.0.0.1' } });
  web.origin = `http://127.0.0.1:${port}`;
  // Another test's server can have the port until Next.js binds it, so only the app's own icon counts as a response.
  const icon = readFileSync('src/app/icon.svg', 'utf8');
  const fetchIcon = async () => (await fetch(`${web.origin}/icon.svg`)).text();
  await until('the app responds', async () => {
    assert.ok(running.has(web), 'the app has exited');
    return (await fetchIcon().catch(() => undefined)) === icon;
  });
  return web;
}

function edit(file, before, after) {
  const text = readFileSync(file, 'utf8');
  assert.ok(text.includes(before), `${file} lacks ${before}`);
  writeFileSync(file, text.replace(before, after));
}

async function expectAnswer(status, ...paragraphs) {
  const read = async () => [
    ...(await page.locator('main [role=status]').allInnerTexts()),
    ...(await page.locator('main [role=log] p').allInnerTexts()),
  ];
  const expected = [status, ...paragraphs];
  await until('the answer is shown', async () => isDeepStrictEqual(await read(), expected)).catch(async () =>
    assert.deepEqual(await read(), expected),
  );
}

/** Under `next dev`, hydration waits forever if the hot-reload WebSocket fails, and only a reload helps. */
async function openHydratedForm(origin) {
  const hasReactMark = () => Object.keys(document.querySelector('form') ?? {}).some((key) => key.startsWith('__react'));
  await until('React has hydrated the form', async () => {
    const response = await page.goto(origin);
    try {
      return await page.waitForFunction(hasReactMark, undefined, { timeout: PATIENCE_MS / 5 });
    } catch (error) {
      if (error.name !== 'TimeoutError') throw error;
      console.log(`not hydrated: status ${response.status()}, ${(await page.content()).slice(0, 1000)}`);
      return false;
    }
  });
}

async function openTicket(origin, orderId) {
  await openHydratedForm(origin); // typing before that could be lost
  await page.getByLabel('Order number').fill(String(orderId));
  await page.getByRole('button', { name: 'Open ticket' }).click();
}

const runs = () => Array.fromAsync(store.runs({ task: 'answer-ticket' }));
const screenshot = (name) => page.screenshot({ path: `${name}.png`, caret: 'initial' });

/** Returns the paragraphs that are shown when the approval is open. */
async function answerThroughCrash(origin, orderId, item, whileStalled) {
  const stalling = start(['flowfabric', 'work', 'src/agent/stalling-tasks.ts']);
  await openTicket(origin, orderId);
  await expectAnswer('Writing', GREETING, startOfOffer(item));
  await screenshot('writing');
  await whileStalled();
  await expectAnswer('Writing', GREETING, startOfOffer(item));

  await kill(stalling);
  const worker = start(['npm', 'run', 'worker']);
  const paragraphs = [GREETING, startOfOffer(item) + REST_OF_OFFER];
  await expectAnswer('Needs approval', ...paragraphs);
  await page.getByRole('form', { name: 'Approval' }).getByText(`for order ${orderId}?`).waitFor();
  await screenshot('approval');
  return { worker, paragraphs };
}

async function checkFinished(paragraphs, isRefunded) {
  await expectAnswer('Answered', ...paragraphs);
  await page.getByRole('form', { name: 'Approval' }).waitFor({ state: 'detached' });
  if (isRefunded) await page.getByText('Refunded', { exact: true }).waitFor();
  await page.reload();
  await expectAnswer('Answered', ...paragraphs);
  assert.equal(await page.getByText('Refunded', { exact: true }).count(), isRefunded ? 1 : 0);

  // Only the interrupted model call ran again.
  const events = await Array.fromAsync(store.run((await runs())[0].id).stream());
  const resetKeys = events.filter(({ reset }) => reset).map(({ key }) => key);
  assert.deepEqual(resetKeys, ['1.2']);
}

async function expectChat(...lines) {
  const read = () => page.locator('[role=log] :is(p, small, strong)').allInnerTexts();
  await until('the chat is shown', async () => isDeepStrictEqual(await read(), lines)).catch(async () =>
    assert.deepEqual(await read(), lines),
  );
}

async function chatThroughCrash(origin) {
  const question = 'Can I get a refund?';
  const ask = async () => {
    await page.getByLabel('Message').fill(question);
    await page.getByRole('button', { name: 'Send' }).click();
  };
  const expectAcrossReload = async (...lines) => {
    await expectChat(...lines);
    await openHydratedForm(page.url());
    await expectChat(...lines);
  };
  const stalling = start(['flowfabric', 'work', 'src/agent/stalling-tasks.ts']);
  const lookup = [question, GREETING, 'readOrder: done'];

  // The stalled model never finishes, so only the Stop button can enable Send again.
  await openHydratedForm(`${origin}/chat/1002`);
  await ask();
  const stopped = [...lookup, startOfOffer('linen apron for $29.00')];
  for (const lines of [stopped, [...stopped, ...stopped]]) {
    if (lines !== stopped) await ask();
    await expectChat(...lines);
    await page.getByRole('button', { name: 'Stop' }).click();
    await page.getByRole('button', { name: 'Send', disabled: false }).waitFor();
    assert.equal((await (await store.find('chat:1002')).describe()).status, 'cancelled');
    await expectAcrossReload(...lines);
    await page.getByRole('button', { name: 'Send', disabled: false }).waitFor();
    assert.deepEqual(await page.locator('main [role=alert]').allInnerTexts(), []);
  }
  await screenshot('stopped');

  await openHydratedForm(`${origin}/chat/1004`);
  await ask();
  const offer = startOfOffer('cast iron skillet for $54.00');
  await expectAcrossReload(...lookup, offer);

  await kill(stalling);
  start(['npm', 'run', 'worker']);
  const offered = [...lookup, offer + REST_OF_OFFER];
  const approval = 'Refund $54.00 for order 1004?';
  await expectAcrossReload(...offered, approval);
  await screenshot('chat');
  await page.getByRole('button', { name: 'Reject' }).click();
  const rejected = [...offered, 'refund: not done', "I'm sorry, but we can't refund this order."];
  await expectChat(...rejected);

  await ask();
  await expectChat(...rejected, ...offered, approval);
  await page.getByRole('button', { name: 'Approve' }).click();
  await page.getByText('Refunded', { exact: true }).waitFor();
  await (await store.find('chat:1004')).result();
  await expectAcrossReload(...rejected, ...offered, 'refund: done', REFUND_SENT);
  assert.ok((await (await fetch(page.url())).text()).includes(REFUND_SENT), 'the reply must be saved');

  const resumed = [];
  page.on('request', (request) => request.url().includes('/api/chat/') && resumed.push(request.url()));
  await openHydratedForm(page.url());
  await page.waitForLoadState('networkidle');
  assert.deepEqual(resumed, [], "the run's stream must not replace a saved reply");
}

async function checkEdgeRoute(origin) {
  const call = async () => (await fetch(`${origin}/edge`, { method: 'POST' })).json();
  for (const outcome of await Promise.all(Array.from({ length: 5 }, call))) {
    assert.deepEqual(outcome, { isEdge: true, events: [], ending: 'run_cancelled' });
  }
}

// The route of the webhooks guide. No worker has its tasks, so the runs are cancelled to finish them.
async function checkWebhooks(origin) {
  const { Webhook } = createRequire(`${process.cwd()}/src/`)('standardwebhooks');
  const signup = JSON.stringify({ type: 'customer.created', data: { email: 'ann@example.com' } });
  const payment = JSON.stringify({ type: 'payment.succeeded', data: { order: 'order-7', cents: 4200 } });
  const deliver = async (id, body, signed = body) => {
    const now = new Date();
    const signature = new Webhook(env.WEBHOOK_SECRET).sign(id, now, signed);
    const headers = { 'webhook-id': id, 'webhook-timestamp': Math.floor(now / 1000), 'webhook-signature': signature };
    return (await fetch(`${origin}/api/webhooks`, { method: 'POST', headers, body })).status;
  };
  assert.equal(await deliver('altered', signup, payment), 400);
  for (const [task, body] of Object.entries({ welcome: signup, order: payment })) {
    for (let round = 0; round < 2; round++) {
      assert.deepEqual(await Promise.all([deliver(task, body), deliver(task, body)]), [204, 204]);
      const created = await Array.fromAsync(store.runs({ task }));
      assert.equal(created.length, 1);
      await store.run(created[0].id).cancel();
    }
  }
}

async function useDevelopmentServer() {
  const web = await startWeb(['npm', 'run', 'dev', '--', '--hostname', '127.0.0.1']);
  const { worker, paragraphs } = await answerThroughCrash(web.origin, 1002, 'linen apron for $29.00', async () => {
    edit('src/flowfabric.ts', 'export const app', 'export const edited = true;\nexport const app');
    edit('src/app/tickets/[id]/page.tsx', 'Ticket for order', 'Edited ticket for order');
    await page.getByRole('heading', { name: 'Edited ticket for order 1002' }).waitFor();
    edit('src/contracts.ts', 'export const', 'export const edited = true;\nexport const');
    edit('src/app/tickets/[id]/answer.tsx', '  Agent\n', '  Edited agent\n');
    await page.getByRole('heading', { name: 'Edited agent' }).waitFor();
  });
  await page.getByRole('button', { name: 'Reject' }).click();
  await checkFinished([...paragraphs, "I'm sorry, but we can't refund this order."], false);

  await openTicket(web.origin, 9999);
  await page.getByText('There is no order 9999.').waitFor();
  await checkEdgeRoute(web.origin);
  await page.goto('about:blank');
  await Promise.all([kill(worker), kill(web)]);
  edit('src/app/tickets/[id]/page.tsx', 'Edited ticket', 'Ticket');
  edit('src/app/tickets/[id]/answer.tsx', 'Edited agent', 'Agent');
}

async function useStandaloneBuild() {
  const [status] = await once(start(['npm', 'run', 'build']), 'exit');
  assert.equal(status, 0, 'the build failed');
  // As in a container image, the project's node_modules is out of reach.
  cpSync('.next/standalone', `${folder}/image`, { recursive: true, verbatimSymlinks: true });
  cpSync('.next/static', `${folder}/image/.next/static`, { recursive: true });
  const command = [process.execPath, 'server.js'];
  const { origin } = await startWeb(command, { cwd: `${folder}/image` });

  const before = (await runs()).length;
  await openTicket(origin, 9999);
  await page.getByText('There is no order 9999.').waitFor();
  await screenshot('home');
  const item = 'ceramic teapot for $42.00';
  const { worker, paragraphs } = await answerThroughCrash(origin, 1001, item, () => page.reload());
  await page.getByRole('button', { name: 'Approve' }).click();
  await checkFinished([...paragraphs, REFUND_SENT], true);
  await screenshot('answered');
  assert.equal((await runs()).length, before + 1, "the rejected ticket's run must be rolled back");
  await checkEdgeRoute(origin);
  await checkWebhooks(origin);
  await kill(worker);
  await chatThroughCrash(origin);
}

const database = spawn(`${process.env.SOURCE_DIR}/test/servers/serve`, ['postgres'], { stdio: ['ignore', 'pipe', 2] });
const databaseEnded = once(database, 'exit');
const edgeServer = new Server(`sqlite:${folder}/edge.db`, {});
// `next dev` asks the registry for the latest version, and has no setting that turns this off.
const registry = createServer((_request, response) => response.writeHead(404).end());
let browser;
try {
  const { value: url } = await createInterface(database.stdout)[Symbol.asyncIterator]().next();
  assert.ok(url, 'PostgreSQL did not start');
  store = new (project('flowfabric').App)(url);
  await edgeServer.start();
  env = {
    ...process.env,
    DATABASE_URL: url,
    WEBHOOK_SECRET: btoa('the secret of this test'),
    EDGE_FF_URL: edgeServer.origin,
    FLOWFABRIC_SERVER: undefined, // the SDK must find the server in the platform's package
    NEXT_TELEMETRY_DISABLED: '1',
    NEXT_IGNORE_INCORRECT_LOCKFILE: '1',
    npm_config_update_notifier: 'false',
    npm_config_registry: `http://127.0.0.1:${await listen(registry)}`,
  };
  execFileSync('npm', ['run', 'db:setup'], { env, stdio: ['ignore', 1, 2] });

  browser = await launchBrowser();
  page = await browser.newPage({ viewport: { width: 1100, height: 680 } });
  page.setDefaultTimeout(PATIENCE_MS);
  const problems = [];
  page.on('pageerror', (error) => problems.push(error.message));
  await useDevelopmentServer();
  await useStandaloneBuild();
  assert.deepEqual(problems, []);
  console.log('ok     next dev and the standalone build');
} finally {
  await browser?.close();
  await Promise.all([...running].map(kill));
  await store?.close();
  await edgeServer.stop();
  registry.close().closeAllConnections();
  database.kill();
  await databaseEnded;
  rmSync(folder, { recursive: true, force: true, maxRetries: 5 });
}
