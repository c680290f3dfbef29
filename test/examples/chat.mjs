// One conversation in examples/chat, through a killed worker, an approval, continue_as_new and a reload.
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import { Server } from '../console/server.mjs';

const { chromium } = createRequire(`${process.env.CONSOLE_BUILD}/`)('playwright-core');
const { BROWSER, PYTHON, PYTHONPATH, SOURCE_DIR } = process.env;
const DEADLINE_MS = 180_000;
const API_TOKEN = 'a-token-that-the-browser-never-sees';
const MARKUP = '<img src=x onerror=alert(1)> & <b>hi</b>';

const folder = mkdtempSync(`${tmpdir()}/ff-chat-`);
const children = [];
// Connections wait in this socket's backlog until uvicorn has started and accepts them.
const listener = createServer().listen(0, '127.0.0.1');
await once(listener, 'listening');
const origin = `http://127.0.0.1:${listener.address().port}`;
const server = new Server(`sqlite:${folder}/chat.db`, { FF_API_TOKEN: API_TOKEN, FF_CORS_ORIGINS: origin });
server.token = API_TOKEN;

function startPython(args, ...descriptors) {
  const env = {
    ...process.env,
    FF_URL: `http://127.0.0.1:${server.port}`,
    FF_API_TOKEN: API_TOKEN,
    PYTHONPATH: `${SOURCE_DIR}/examples/chat:${SOURCE_DIR}/test/examples:${PYTHONPATH}`,
  };
  children.push(spawn(PYTHON, ['-m', ...args], { cwd: folder, env, stdio: ['ignore', 1, 2, ...descriptors] }));
  return children.at(-1);
}

const startWorker = () => startPython(['flowfabric', 'work', 'observed_chat:app', '--no-reload', '--lease', '1m']);

async function kill(child) {
  if (child.exitCode === null && !child.signalCode && child.kill('SIGKILL')) await once(child, 'exit');
}

const reply = (text, count) =>
  `answer: You wrote "${text}", which is message ${count} that I remember. I can help with refunds.`;

async function converse(page) {
  const send = async (text) => {
    await page.getByLabel('Message').fill(text);
    const sent = page.waitForResponse((response) => response.url().endsWith('/messages'));
    await page.getByRole('button', { name: 'Send' }).click();
    assert.equal((await sent).status(), 204);
  };
  const readBubbles = () =>
    page.$$eval('#messages > div', (all) => all.map((div) => `${div.className}: ${div.textContent}`));
  const expectBubbles = async (...expected) => {
    const deadline = Date.now() + DEADLINE_MS;
    const read = async () => (await readBubbles()).map((text) => text.replace(/ is [0-9a-f]{8}\.$/, ' is REFERENCE.'));
    while (!isDeepStrictEqual(await read(), expected) && Date.now() < deadline) await sleep(100);
    assert.deepEqual(await read(), expected);
  };

  writeFileSync(`${folder}/hold`, '');
  const worker = startWorker();
  await page.goto(origin);
  await send('Hello');
  await expectBubbles('user: Hello', 'answer: You wrote "Hello", ');
  await send('Are you there?');
  await send(MARKUP);
  await expectBubbles('user: Hello', 'answer: You wrote "Hello", ', 'queued: Are you there?', `queued: ${MARKUP}`);

  await kill(worker);
  rmSync(`${folder}/hold`);
  startWorker();
  const shown = ['user: Hello', reply('Hello', 1), 'user: Are you there?', `user: ${MARKUP}`, reply(MARKUP, 3)];
  await expectBubbles(...shown);
  assert.equal(await page.locator('#messages img, #messages b').count(), 0);

  await send('I want a refund');
  shown.push('user: I want a refund', reply('I want a refund', 4));
  await expectBubbles(...shown, 'approval: Refund your last order?ApproveReject');
  await page.screenshot({ path: 'chat.png' });
  await page.getByRole('button', { name: 'Approve' }).click();
  shown.push('approval: Refund your last order?', 'notice: Refunded. Your reference is REFERENCE.');
  await expectBubbles(...shown);

  // That was the third turn, so the run has continued as new with its history.
  await send('Thanks');
  shown.push('user: Thanks', reply('Thanks', 5));
  await expectBubbles(...shown);
  const run = await server.run(new URL(page.url()).hash.slice(1));
  assert.equal(run.input.first_turn, 3);

  await page.reload();
  await expectBubbles(...shown);
}

let browser;
try {
  await server.start();
  startPython(['uvicorn', 'chat.web:api', '--fd', '3', '--log-level', 'warning'], listener._handle.fd);
  listener.close();
  browser = await chromium.launch({ executablePath: BROWSER, args: ['--disable-quic', '--disable-gpu'] });
  const page = await browser.newPage({ viewport: { width: 800, height: 760 } });
  const problems = [];
  page.setDefaultTimeout(DEADLINE_MS);
  page.on('pageerror', (error) => problems.push(error.message));
  await converse(page);
  assert.deepEqual(problems, []);
} finally {
  await browser?.close();
  await Promise.all(children.map(kill));
  await server.stop();
  rmSync(folder, { recursive: true });
}
