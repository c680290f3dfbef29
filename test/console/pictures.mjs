// Takes the pictures for the README and the guide, or with --all of every page in three looks, for a design review.
//
// usage: pictures.mjs FOLDER [--all]
//
// Needs the environment of pages.sh, and the font Inter (Debian: fonts-inter). An hour of earlier runs comes from
// restarting the server with its clock set back.
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { Console, launchBrowser, newProfile } from './harness.mjs';
import { approvedBy, complete, fail, Server } from './server.mjs';

async function addEarlierRuns(server, folder) {
  execFileSync('cc', [
    '-shared',
    '-fPIC',
    '-o',
    `${folder}/clock.so`,
    `${process.env.SOURCE_DIR}/test/released/clock.c`,
    '-ldl',
  ]);
  // Ends before the current minute, which the sample fills, however long the restarts take.
  const seconds = () => Math.floor(Date.now() / 1000);
  const firstMinute = Math.floor(seconds() / 60) - 59;
  for (let minutes = 59; (firstMinute + 60 - minutes) * 60 <= seconds(); minutes--) {
    const offset = (firstMinute + 59 - minutes) * 60 + 10 - seconds();
    await server.start({ LD_PRELOAD: `${folder}/clock.so`, SUITE_CLOCK_OFFSET: `${offset}` });
    const volume = Math.round(62 + 18 * Math.sin(minutes / 7) + (Math.abs(minutes * 37) % 17));
    const failures = minutes > 18 && minutes < 25 ? 5 + ((minutes * 5) % 9) : 0;
    await server.request('runs/batch', { runs: Array(volume).fill({ task: 'send_email', queue: 'send_email' }) });
    const runs = await server.claimMany('send_email', volume);
    const outcome = (n) =>
      n < failures ? fail('smtp.example.com did not respond within 10 s', 'TimeoutError') : complete();
    await server.send(runs.map(({ lease }, n) => ({ ...outcome(n), lease })));
    await server.stop();
  }
}

const DOC_VIEWS = {
  console: [''],
  'console-run': ['runs/order-1007'],
  'console-retry': ['runs/payroll-june', 'Retry…'],
};
const OTHER_VIEWS = {
  runs: ['runs', 'Children of payroll-june'],
  'run-completed': ['runs/order-1003'],
  'run-fan-out': ['runs/payroll-june'],
  'run-live': ['runs/ticket-311'],
  'run-approval': ['runs/order-1005'],
  'run-retrying': ['runs/event-88'],
  'run-throttled': ['runs/export-3'],
  'bulk-retry': ['', /^Retry… 10/],
  'edit-limit': ['queues', 'Edit… tenant:acme'],
  'start-run': ['tasks', 'Start run… process_order'],
  task: ['tasks/process_order'],
  week: ['?period=7d'],
  ...Object.fromEntries(
    ['tasks', 'approvals', 'schedules', 'queues', 'workers', 'system', 'flows'].map((page) => [page, [page]]),
  ),
};
const DOC_LOOK = { viewport: { width: 1500, height: 940 }, deviceScaleFactor: 2 };
const LOOKS = {
  '': {},
  '-dark': { colorScheme: 'dark' },
  '-phone': { viewport: { width: 390, height: 844 } },
};

const [output, all] = process.argv.slice(2);
const folder = mkdtempSync(`${tmpdir()}/ff-pictures-`);
const server = new Server(`sqlite:${folder}/console.db`);
const browser = await launchBrowser();
try {
  await addEarlierRuns(server, folder);
  await server.start();
  await server.withSample();
  const views = {
    ...DOC_VIEWS,
    ...(all && { ...OTHER_VIEWS, flow: [`flows/${await server.createFlow('nightly-etl')}`] }),
  };
  if (all) await server.suspend('nightly-etl', 'waiting_for_approval', approvedBy(1));
  await new Promise((done) => setTimeout(done, 6000)); // statistics are stored within five seconds
  for (const [suffix, look] of Object.entries(all ? LOOKS : { '': DOC_LOOK })) {
    const ui = new Console(await (await newProfile(browser, server, look)).newPage(), server);
    for (const [name, [path, button]] of Object.entries(views)) {
      await ui.open(path);
      if (button) await ui.press(button);
      await ui.loaded();
      await ui.page.evaluate(() => scrollTo(0, 0));
      await ui.page.waitForTimeout(300);
      await ui.page.screenshot({ path: `${output}/${name}${suffix}.png`, fullPage: Boolean(all) });
    }
  }
} finally {
  await browser.close();
  await server.stopSample();
  await server.stop();
  rmSync(folder, { recursive: true });
}
