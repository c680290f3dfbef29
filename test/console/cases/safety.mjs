// Users' text stays text, and a bad link says what to enter.
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { dirname } from 'node:path';
import { PATIENCE_MS, test, testChangingBrowser, until } from '../harness.mjs';
import { ask, complete, fail, log, save, suspend } from '../server.mjs';

test('markup stays text, and reordering characters are shown', async ({ ui, page, server }) => {
  const markup = '<img src=x onerror=alert(1)>';
  const commands = [save(markup, { value: markup }), log(markup), ask(`Pay \u202e001\u202c ${markup}?`), suspend(1)];
  const { id } = await server.work('markup', { key: markup, input: markup, tags: { note: markup } }, ...commands);
  for (const path of [`runs/${id}`, 'runs?task=markup', 'approvals']) {
    await ui.open(path);
    await ui.shows(`Pay ‹U+202E›001‹U+202C› ${markup}?`);
    assert.equal(await page.locator('img').count(), 0);
  }
});

test('a bad link or filter says what to enter, and offers no command or action', async ({ ui, page, server }) => {
  const shell = encodeURIComponent('1h; echo hi');
  const { id } = await server.work('linked', {}, complete());
  const links = [
    ['runs?status=lost', /Unknown status “lost”. Use one of: running, /],
    [`runs?status=${shell}`, /Unknown status “1h; echo hi”/],
    [`runs?created=${shell}`, /Invalid value “1h; echo hi” for created. Enter a duration/],
    ['runs?finished=2030-13-45', /Invalid value “2030-13-45” for finished/],
    ['runs?colour=red', /Unknown filter “colour”. Use one of/],
    ['runs?task=a&task=b', /“task” appears more than once/],
    ['runs?tag=acme', /Invalid tag “acme”. Enter a name and a value/],
    ['runs?order=random', /Unknown order “random”. Use one of: newest, oldest/],
    ['runs?sort=size', /Unknown sort “size”. Use one of: key, /],
    ['runs?sort=key&after=x', /Invalid value “x” for after. Enter a number/],
    ['runs?parent=nothing', /no run .*nothing/i],
    ['runs?after=nothing', /after/],
    ['runs/--help', /No run has the ID or key “--help”/],
    ['runs/%zz', /No run has the ID or key “%zz”/],
    [`flows/${shell}`, /No flow has the ID “1h; echo hi”/],
    [`?period=${shell}`, /Unknown period “1h; echo hi”. Use 1h, 24h or 7d/],
    ['elsewhere', /There is no page at “\/elsewhere”/],
  ];
  await ui.open('system');
  let checked = 0;
  for (const [path, message] of links) {
    await ui.visit(path);
    await page.getByRole('alert').filter({ hasText: message }).waitFor();
    assert.equal(await page.locator('.command, td.select').count(), 0, path);
    checked++;
  }
  assert.equal(checked, 17);
  await ui.open(`runs/${id}?step=nothing`);
  await ui.shows('This run has no step “nothing”');
  await ui.open('runs?key=mail%03x'); // Ctrl-C
  await ui.shows('No matching runs');
  assert.equal(await page.locator('.command').count(), 0);
});

test('each value in a copied command reaches ff as one argument', async ({ ui, server }) => {
  const values = ['a; echo hi', '$(echo hi) `echo hi`', "it's", "\\'; echo hi; #", '~ * "x"'];
  await ui.open('system');
  let checked = 0;
  for (const value of values) {
    await ui.visit(`runs?${new URLSearchParams({ status: 'failed', task: value, created: '1h' })}`);
    const command = await ui.copy('Copy command');
    const { stdout } = spawnSync('sh', ['-c', `ff() { printf '%s\\n' "$@"; }; ${command}`], { encoding: 'utf8' });
    const expected = ['--url', server.origin, 'list', '--status', 'failed', '--task', value, '--newer', '1h', ''];
    assert.deepEqual(stdout.split('\n'), expected, command);
    checked++;
  }
  assert.equal(checked, 5);
});

test('ff accepts the commands that the console shows, and selects the same runs', async ({ ui, page, server }) => {
  const env = {
    ...process.env,
    PATH: `${dirname(process.env.FFSERVER)}:${process.env.PATH}`,
    FF_API_TOKEN: 'administrator',
  };
  const runCommand = async (within, flags = '') => {
    const command = `${await within.locator('.command code').textContent()} ${flags}`;
    const { status, stdout, stderr } = spawnSync('sh', ['-c', command], {
      env,
      encoding: 'utf8',
      timeout: PATIENCE_MS,
    });
    assert.equal(status, 0, `${command}: ${stderr}`);
    return stdout;
  };
  const matching = await server.work('parity', {}, fail('no', 'ParityError'));
  const other = await server.work('parity', {}, fail('no', 'OtherError'));
  const selectsMatching = (output) =>
    assert.deepEqual(
      [matching, other].map(({ id }) => output.includes(id.slice(-12))),
      [true, false],
    );
  const pages = [
    '',
    'tasks',
    'tasks/parity',
    'approvals',
    'schedules',
    'queues',
    'workers',
    'flows',
    `runs/${matching.id}`,
  ];
  await ui.open('system');
  let checked = 0;
  for (const path of pages) {
    await ui.visit(path);
    await runCommand(page);
    checked++;
  }
  assert.equal(checked, 9);
  await ui.press('Retry…');
  await runCommand(ui.dialog, '--dry-run');
  await ui.open('runs?task=parity&error=ParityError&finished=1h');
  selectsMatching(await runCommand(page, '-o json'));
  await ui.open('');
  await until('the incident is listed', async () => {
    if (await ui.button(/^Show \d+ more/).count()) await ui.press(/^Show \d+ more/);
    return ui.button('Retry… 1 × ParityError in parity').count();
  });
  await ui.press('Retry… 1 × ParityError in parity');
  selectsMatching(await runCommand(ui.dialog, '--dry-run -o json'));
});

testChangingBrowser(
  'the console loads nothing from other sites, and forms cannot call the API',
  async ({ ui, page, server }) => {
    await page.goto('about:blank');
    const origins = new Set();
    page.on('request', (request) => request.url().startsWith('http') && origins.add(new URL(request.url()).origin));
    await ui.open('');
    assert.deepEqual([...origins], [server.origin]);
    const policy = (await fetch(server.origin)).headers.get('content-security-policy');
    assert.match(policy, /default-src 'none'; script-src 'self'.*frame-ancestors 'none'/);
    await server.stop();
    await server.start({ FF_API_TOKEN_HASHES: undefined });
    const post = async (headers) =>
      (await fetch(`${server.origin}/v1/ops/submit`, { method: 'POST', headers, body: '{"lane_id":"x"}' })).status;
    const statuses = [
      await post({ 'Content-Type': 'application/json', Origin: 'http://elsewhere.example' }),
      await post({ 'Content-Type': 'text/plain' }),
    ];
    await server.stop();
    await server.start();
    assert.deepEqual(statuses, [403, 415]);
  },
);
