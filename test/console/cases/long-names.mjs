// Long names that differ only in their middle. With CONSOLE_PICTURES=FOLDER, the case saves a picture of each page.
import assert from 'node:assert/strict';
import { Console, testChangingBrowser, until } from '../harness.mjs';
import { ask, fail, save, Server, suspend } from '../server.mjs';

const WIDTHS = [1280, 900, 390];
const REGIONS = ['north', 'south'];
const long = (kind, region) => `${kind}_customer_billing_reconciliation_europe_${region}_main`;

/** Returns the paths of the pages that show one subject. */
async function createSubjects(server, region) {
  const names = ['task', 'queue', 'limit', 'event', 'host'].map((kind) => long(kind, region));
  const [task, queue, limit, event, host] = names;
  const submit = (kind, more) => server.submit(task, { queue, key: long(kind, region), ...more });
  const work = async (kind, more, ...commands) => (await submit(kind, more), (await server.claim(queue))(...commands));
  await server.call('set_limit', { limit: `${limit}:*`, running: 1, per: '1m=500,1h=9000' });
  await server.call('set_limit', { limit: `${limit}:acme`, running: 1, open: 50 });
  const [limits, tags] = [[`${limit}:acme`], { customer: long('tag', region) }];
  const steps = REGIONS.map((one) => save(long('step', one)));
  await work('failed', { tags }, ...steps, fail(`no account ${long('account', region)}`, long('Error', region)));
  await work('answered', {}, ask(`Pay ${long('invoice', region)}?`));
  await server.request(`runs/${long('answered', region)}/approve`, { by: long('person', region), comment: task });
  await work('asking', {}, ask(`Pay ${long('invoice', region)}?`), suspend());
  await work('running', { limits }, save('start'));
  await submit('throttled', { limits });
  await server.claimMany(queue, 1);
  const expression = '0,5,10,15,20,25,30,35,40,45,50,55 0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15 29 2 *';
  const schedule = { name: long('schedule', region), lane_id: queue, execution_kind: task, expression };
  await server.call('put_schedule', { ...schedule, zone: 'America/Argentina/Buenos_Aires' });
  await server.call('run_schedule', { name: schedule.name });
  if (region === 'south') await server.call('pause_schedule', { name: schedule.name, note: long('note', region) });
  await server.createBudget(long('team', region));
  const tasks = [{ name: task, lane_id: queue }];
  for (const pid of [41, 42]) {
    const worker = { worker_instance_id: `${host}/${pid}`, host, pid, sdk: 'go/0.7.0', liveness_ttl_ms: 600_000 };
    await server.call('register_tasks', { ...worker, slots: 16, tasks });
  }
  await server.call('retire_worker', { worker_instance_id: `${host}/41`, crashed: true });
  const { id } = await server.request('publish', { name: event, subject: long('subject', region) });
  const stepNames = ['extract', 'clean', 'load'].map((step) => `${long('step', region)}_${step}`);
  const flow = await server.createFlow(long('flow', region), stepNames);
  return {
    run: `runs/${long('failed', region)}`,
    'run-approval': `runs/${long('asking', region)}`,
    task: `tasks/${task}`,
    event: `events/${id}`,
    flow: `flows/${flow}`,
  };
}

/** Runs in the page. */
function findProblems() {
  const problems = [];
  const all = (selector) => [...document.querySelectorAll(selector)].filter((one) => one.checkVisibility());
  for (const box of all('html, dialog, .card'))
    if (box.scrollWidth > box.clientWidth + 1) problems.push(`${box.ariaLabel ?? box.localName} overflows`);
  for (const button of all('main button, main .button'))
    if (button.getBoundingClientRect().right > innerWidth) problems.push(`${button.textContent} is off the screen`);
  const isCut = (element) => element.scrollWidth > element.clientWidth + 1 || element.matches('.truncate *');
  for (const name of all('td.title, td.title *, .incidents .what > a, .timeline .label *, dialog b'))
    if (/_(north|south)_/.test(name.textContent) && isCut(name)) problems.push(`${name.textContent} is cut`);
  return problems;
}

testChangingBrowser('every name can be read, and every button stays on the screen', async ({ page }) => {
  await using server = new Server('memory:', {});
  const ui = new Console(page, await server.start());
  await createSubjects(server, 'north');
  const details = await createSubjects(server, 'south');
  const lists = ['runs', 'tasks', 'approvals', 'events', 'schedules', 'queues', 'workers', 'audit', 'system', 'flows'];
  const views = [
    ['overview', ''],
    ...lists.map((path) => [path, path]),
    ...Object.entries(details),
    ['dialog-retry', '', /^Retry… .*south/],
    ['dialog-limit', 'queues', /^Edit… limit.*south.*acme/],
    ['dialog-schedule', 'schedules', /^Edit… .*south/],
  ];
  const hasFailures = async () => (await server.request('overview')).incidents?.some(({ cause }) => cause === 'failed');
  await until('the failures are incidents', hasFailures);
  const problems = [];
  await ui.open('system');
  for (const [name, path, button] of views) {
    await ui.visit(path);
    if (button) await ui.press(button);
    await ui.loaded();
    assert.deepEqual(await page.getByRole('alert').allInnerTexts(), [], name);
    for (const width of WIDTHS) {
      await page.setViewportSize({ width, height: 860 });
      problems.push(...(await page.evaluate(findProblems)).map((problem) => `${name} at ${width}: ${problem}`));
      const folder = process.env.CONSOLE_PICTURES;
      if (folder) await page.screenshot({ path: `${folder}/${name}-${width}.png`, fullPage: !button });
    }
  }
  assert.deepEqual(problems, []);
  await ui.visit('queues');
  await ui.shows('Each key: 1 running, 500 per 1m, 9000 per 1h');
});
