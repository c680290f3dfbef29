// Runs the browser tests of the console. pages.sh describes the arguments.
//
// All cases share one server and one browser, and run in the order of the files below. The cases in jobs.mjs and
// appearance.mjs use the runs of sample.py. The others create runs with task names of their own.
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { cases, Console, launchBrowser, newProfile, PATIENCE_MS } from './harness.mjs';
import { Server } from './server.mjs';

const FILES = [
  ...['appearance', 'jobs', 'runs', 'run', 'control', 'operations', 'backlog', 'dialogs', 'safety', 'events'],
  ...[
    'actions',
    'stale',
    'forms',
    'workers',
    'long-names',
    'access',
    'connection',
    'store-outage',
    'two-servers',
    'caps',
  ],
];
for (const file of FILES) {
  const first = cases.length;
  await import(`./cases/${file}.mjs`);
  for (const testCase of cases.slice(first)) testCase.name = `${file}: ${testCase.name}`;
}

/** The cases share a tab, because opening one costs more than most cases. */
async function openTab(browser, server) {
  const profile = await newProfile(browser, server);
  const problems = [];
  profile.setDefaultTimeout(PATIENCE_MS);
  profile.on('weberror', (error) => problems.push(error.error().stack));
  profile.on('console', (message) => /Content.Security|Trusted/.test(message.text()) && problems.push(message.text()));
  profile.on('dialog', (dialog) => (problems.push(`a script opened a dialog: ${dialog.message()}`), dialog.dismiss()));
  return { profile, problems, page: await profile.newPage() };
}

/** Returns whether the case passed. */
async function runCase({ name, run }, { problems, page }, server) {
  const started = Date.now();
  try {
    await run({ ui: new Console(page, server), page, server });
    assert.deepEqual(problems, []);
    console.log(`ok    ${name} (${Date.now() - started} ms)`);
    return true;
  } catch (error) {
    const picture = `failed-${name.replace(/\W+/g, '-').slice(0, 50)}.png`;
    await page.screenshot({ path: picture }).catch(() => {});
    console.log(`FAIL  ${name}: see ${picture}\n${error.stack}\n${[...new Set(problems)].join('\n')}`);
    return false;
  }
}

const words = process.argv.slice(2).filter((word) => word !== '--list');
const chosen = cases.filter(({ name }) => !words.length || words.some((word) => name.includes(word)));
assert.ok(chosen.length, `no case matches ${words.join(', ')}`);
if (process.argv.includes('--list')) {
  console.log(chosen.map(({ name }) => name).join('\n'));
  process.exit(0);
}
const folder = mkdtempSync('store-');
const server = await new Server(process.env.TEST_STORE_URL ?? `sqlite:${folder}/console.db`).start();
let passed = 0;
try {
  const browser = await launchBrowser();
  let tab;
  for (const testCase of chosen) {
    tab ??= await openTab(browser, server);
    const ok = await runCase(testCase, tab, server);
    if (ok) passed++;
    if (ok && !testCase.changesBrowser) continue;
    await tab.profile.close();
    tab = undefined;
  }
  await browser.close();
} finally {
  await server.stopSample();
  await server.stop();
  rmSync(folder, { recursive: true });
}
console.log(`${passed} of ${chosen.length} passed`);
process.exit(passed === chosen.length ? 0 : 1);
