// Whether a queue will catch up. The case has its own server, because it moves the clock.
import assert from 'node:assert/strict';
import { Console, testChangingBrowser, until } from '../harness.mjs';
import { Server } from '../server.mjs';

testChangingBrowser('a backlog shows its size, its trend and its time to drain', async ({ page }) => {
  const server = new Server('memory:', { FF_TEST_CLOCK: '1' });
  try {
    const ui = new Console(page, await server.start());
    const row = ui.row('mail', ui.card('Queues'));
    const flood = () => server.request('runs/batch', { runs: Array(600).fill({ task: 'email', queue: 'mail' }) });
    const trend = async () => (await server.request('overview')).backlog.trends[0];
    const passMinute = async (size) => {
      await ui.link(size, row).first().waitFor();
      const [[age]] = (await trend()).samples;
      await server.call('advance_clock', { by_ms: 60_000 });
      await until('the minute is sampled', async () => (await trend()).samples[0][0] > age);
    };
    await server.submit('slow-email', { queue: 'mail' });
    await server.claim('mail'); // with nothing running, the queue would be stalled
    await flood();
    await ui.open('queues');
    await ui.shows('Measuring…', row);
    for (const size of ['600', '1,200']) {
      await passMinute(size);
      await flood();
    }
    await row.getByRole('img', { name: /^From 600 to 1,800 runs in the last 2 min/ }).waitFor();
    await ui.shows('+600/min', row);
    await ui.visit('');
    await ui.link('The backlog of queue mail keeps growing').waitFor();

    await ui.click(ui.link('View queues'));
    await passMinute('1,800');
    for (let i = 0; i < 6; i++) assert.equal((await server.claimMany('mail', 50)).length, 50);
    await ui.shows('About 5 min', row);
    await ui.visit('');
    assert.equal(await page.getByText('keeps growing').count(), 0);
  } finally {
    await page.goto('about:blank');
    await server.stop();
  }
});
