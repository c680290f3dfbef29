// The console behind a load balancer, where consecutive requests reach different servers.
import assert from 'node:assert/strict';
import { Console, testChangingBrowser } from '../harness.mjs';
import { withTwoServers } from '../proxy.mjs';
import { ask, fail, suspend } from '../server.mjs';

testChangingBrowser('a page stays current and its actions work while either server is down', ({ page }) =>
  withTwoServers(async ({ servers, origin }) => {
    const ui = new Console(page, { origin });
    await servers[0].work('ship', { key: 'ship-1' }, fail('no'));
    await ui.open('runs/ship-1');
    await ui.logIn('operator');
    await ui.press('Retry…');
    await ui.confirm('Retry');
    assert.equal(await servers[1].status('ship-1'), 'queued');

    await ui.visit('runs?task=ship');
    for (const [stopped, running] of [servers, servers.toReversed()]) {
      const key = `ship-${running.port}`;
      await stopped.stop('SIGKILL');
      await running.submit('ship', { key });
      await ui.click(page.getByLabel(`Select ${key}`)); // without a reload
      await ui.press('Cancel…');
      await ui.confirm('Cancel 1 run');
      assert.equal(await running.status(key), 'cancelled');
      await stopped.start();
    }

    // The stream of changes is on the first server, because the second one has just restarted.
    servers[0].child.kill('SIGSTOP');
    await ui.shows('Updates are delayed');
    await servers[1].work('ship-frozen', {}, ask('Ship it?'), suspend());
    await ui.link('Approvals 1').waitFor(); // the count comes from the stream

    for (const server of servers) await server.stop('SIGKILL');
    await ui.shows('Connection lost');
    await servers[0].start();
    await servers[0].submit('ship', { key: 'ship-last' });
    await ui.link('ship-last').waitFor();
    assert.equal(await page.getByRole('alert').count(), 0);
  }),
);
