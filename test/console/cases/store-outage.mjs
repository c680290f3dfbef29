// The console while its server is running and the database is down.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import { Console, testChangingBrowser } from '../harness.mjs';
import { Server, startPostgres } from '../server.mjs';

const MESSAGE = /the store is unavailable; check that the database is running/i;

/** Forwards connections to the database, except between cut() and restore(), and while it is frozen. */
async function startRelay(databasePort) {
  const sockets = [];
  let isFrozen = false;
  const relay = createServer((client) => {
    const database = connect(databasePort, '127.0.0.1');
    for (const socket of [client, database]) sockets.push(socket.on('error', () => {}));
    if (isFrozen) client.cork();
    client.pipe(database).pipe(client);
  });
  await once(relay.listen(0, '127.0.0.1'), 'listening');
  const { port } = relay.address();
  const cut = () => {
    relay.close();
    for (const socket of sockets) socket.destroy();
  };
  const setFrozen = (value) => {
    isFrozen = value;
    for (const socket of sockets) socket[isFrozen ? 'cork' : 'uncork']();
  };
  return { port, cut, setFrozen, restore: () => relay.listen(port, '127.0.0.1') };
}

testChangingBrowser('a store outage is explained on every page until it ends', async ({ page }) => {
  await using stack = new AsyncDisposableStack();
  const url = new URL(await startPostgres(stack));
  const relay = await startRelay(url.port);
  url.port = relay.port;
  const server = new Server(url.href, {});
  try {
    const ui = new Console(page, await server.start());
    await server.submit('order', { key: 'order-7' });
    await ui.open('');
    await ui.link('order-7').waitFor();
    relay.setFrozen(true);
    await ui.shows(/Updates are delayed|the store is unavailable/i);
    relay.setFrozen(false);
    await page.getByRole('alert').waitFor({ state: 'detached' });

    await ui.visit('runs/order-7');
    await ui.press('Cancel run…');
    await ui.button('Cancel 1 run').waitFor();
    relay.cut();
    await ui.submit('Cancel 1 run');
    await ui.dialog.getByRole('alert').waitFor();
    await ui.confirm('Go back');
    await ui.shows(MESSAGE);
    for (const path of ['runs/order-7', 'workers', '']) {
      await page.goto('about:blank');
      await page.goto(`${server.origin}/#/${path}`);
      await ui.shows(/Store check: .*cannot connect/);
      assert.equal(await page.getByText(MESSAGE).count(), 1);
    }
    relay.restore();
    await ui.link('order-7').waitFor();
    await page.getByText(MESSAGE).waitFor({ state: 'detached' });
    assert.equal(await server.status('order-7'), 'queued');
  } finally {
    await server.stop('SIGKILL');
    relay.cut();
  }
});
