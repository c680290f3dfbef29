// The table of cases that HTTP, ff and MCP pass too. e2e/actions/same_outcomes.py describes its format.
//
// Each action has its own tab, which is frozen as soon as it offers that action. So the action meets what the steps
// before it have changed. The console fills in the state that it saw, so the cases' values for that aren't used.
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { Console, testChangingBrowser } from '../harness.mjs';
import { Server, stopProcess } from '../server.mjs';

const CASES = JSON.parse(readFileSync(`${process.env.SOURCE_DIR}/test/e2e/actions/cases.json`, 'utf8'));
const LEAST_CASES = 30;

const edit = ({ input }) => ({ button: 'Edit input…', fill: { Input: JSON.stringify(input) }, confirm: 'Save input' });
const QUEUE_BUTTONS = { paused: 'Pause', active: 'Resume', draining: 'Drain…' };

/** Describes how to perform each action. The default page is the run's. `unless` is text that makes a page unsuitable. */
const ACTIONS = {
  approve: ({ name, key = name === 'pay' ? '0' : undefined, reject, comment = '' }, { id }) => {
    const verb = reject ? 'Reject' : 'Approve';
    const path = name && `runs/${id}?${new URLSearchParams({ step: name, ...(key && { key }) })}`;
    const within = key === '1' ? 'Step pay 1' : undefined;
    const button = new RegExp(`^${verb} .*${name ?? ''}`);
    return { path, within, button, fill: { 'Your name': 'Ann', Comment: comment }, confirm: verb };
  },
  cancel: () => ({ button: 'Cancel run…', confirm: 'Cancel 1 run' }),
  cancel_if: ({ status }, { name }) => ({
    path: `runs?task=${name}&status=${status}`,
    tick: `Select ${name}`,
    button: 'Cancel…',
    confirm: 'Cancel 1 run',
  }),
  retry: () => ({ button: 'Retry…', confirm: 'Retry' }),
  retry_now: () => ({ button: 'Retry now' }),
  dismiss: () => ({ button: 'Dismiss…', confirm: 'Dismiss 1 run' }),
  pause: () => ({ button: 'Pause…', confirm: 'Pause 1 run' }),
  unpause: () => ({ button: 'Unpause' }),
  unpause_if: () => ({ button: 'Unpause' }),
  set_priority: ({ priority }) => ({
    button: 'Change priority…',
    fill: { Priority: `${priority}` },
    confirm: /^Change the/,
  }),
  edit,
  edit_if: edit,
  start: ({ input }, { name }) => ({
    path: `tasks/${name}`,
    button: `Start run… ${name}`,
    check: 'Enter the input as JSON',
    fill: { Input: JSON.stringify(input) },
    confirm: 'Start run',
  }),
  edit_schedule: ({ expression, zone }, { name }) => ({
    path: `schedules?name=${name}`,
    unless: expression,
    button: `Edit… ${name}`,
    fill: expression ? { Expression: expression } : { 'Time zone': zone },
    confirm: 'Save',
  }),
  edit_limit: ({ running, open, remove = [] }, { name }) => ({
    path: `queues?limit=${name}`,
    button: `Edit… ${name}`,
    fill: { Running: remove.includes('running') ? '' : running, 'In progress': remove.includes('open') ? '' : open },
    confirm: 'Save',
  }),
  set_queue: ({ state, expected_state }, { name }) => ({
    path: 'queues',
    unless: expected_state === 'paused' && new RegExp(`^${name}\\s*Active`),
    button: `${QUEUE_BUTTONS[state]} ${name}`,
    confirm: state === 'draining' && 'Drain queue',
  }),
  reset_budget: (_, { budget }) => ({ path: 'queues', button: `Reset… ${budget}`, confirm: 'Reset budget' }),
};

/** The console always names a whole ID and a question that it shows. */
function isApplicable({ given, steps }) {
  const isOffered = ({ do: action, with: { run } = {}, error }) =>
    action in ACTIONS &&
    !run &&
    !(action === 'approve' && (error === 'target_not_signalable' || (error && given === 'two_questions')));
  return steps.filter((step) => step.do).every(isOffered);
}

/** Returns the button that performs the action, or undefined if the page doesn't offer the action yet. */
async function prepare(ui, step, seen) {
  const values = Object.entries(step.with ?? {}).map(([name, value]) => [name, value === '$long' ? seen.long : value]);
  const {
    path = `runs/${seen.id}`,
    unless,
    tick,
    within,
    button,
    check,
    fill = {},
    confirm,
  } = ACTIONS[step.do](Object.fromEntries(values), seen);
  await ui.open(path);
  await ui.freeze();
  if (unless && (await ui.row(unless).count())) return undefined;
  if (tick) await ui.click(ui.page.getByLabel(tick));
  const opener = ui.button(button, within && ui.card(within)).first();
  if (!(await opener.count())) return undefined;
  if (!confirm) return opener;
  await opener.click();
  await ui.loaded();
  if (check) await ui.dialog.getByLabel(check).check();
  for (const [label, text] of Object.entries(fill))
    if (text !== undefined) await ui.fill(new RegExp(`^${label}`), `${text}`);
  return ui.button(confirm, ui.dialog);
}

async function perform(ui, button, { error, message = '' }, seen) {
  const codes = [];
  ui.page.on('response', (response) => response.ok() || codes.push(response.json().then(({ code }) => code)));
  await button.click();
  const outcome = ui.page.locator('dialog [role=alert], .toast').first();
  const [text, failed] = await outcome.evaluate((one) => [one.textContent, one.matches('.bad, .alert')]);
  if (!error) return assert.ok(!failed || /has already answered/.test(text), text);
  assert.ok(failed, text);
  assert.doesNotMatch(text, /^\w+$|^\w+_\w+:/, 'the message is a code');
  if (!codes.length) return assert.equal(error, 'invalid_input', text); // the form has rejected the value
  // The console sends the status that it showed with every cancellation, and the server checks that first.
  const isStaleCancel = error === 'execution_not_active' && /status has changed/.test(text);
  assert.equal(await codes[0], isStaleCancel ? 'state_changed' : error, text);
  assert.ok(text.toLowerCase().includes(message.replace('$name', seen.name).toLowerCase()), text);
}

async function runCase({ given, steps }, askWorld, tabs) {
  const seen = await askWorld({ given });
  const actions = steps.filter((step) => step.do);
  const buttons = new Map();
  for (const step of steps) {
    for (const [i, action] of actions.entries())
      if (!buttons.get(action)) buttons.set(action, await prepare(await tabs(i), action, seen));
    if (step.do) await perform(await tabs(actions.indexOf(step)), buttons.get(step), step, seen);
    else {
      const state = await askWorld(step);
      for (const [name, value] of Object.entries(step.state ?? {})) assert.deepEqual(state[name] ?? null, value, name);
    }
  }
}

testChangingBrowser('the console has the same outcomes as the other interfaces', async ({ page }) => {
  await using stack = new AsyncDisposableStack();
  const folder = stack.adopt(mkdtempSync('store-'), (path) => rmSync(path, { recursive: true }));
  const server = await stack.use(new Server(process.env.TEST_STORE_URL ?? `sqlite:${folder}/actions.db`, {})).start();
  const tests = `${process.env.SOURCE_DIR}/test`;
  const world = spawn('python3', ['-B', `${tests}/console/action_world.py`, server.port], {
    env: { ...process.env, PYTHONPATH: tests },
    stdio: ['pipe', 'pipe', 'inherit'],
  });
  stack.defer(() => stopProcess(world, 'SIGTERM'));
  const lines = createInterface({ input: world.stdout })[Symbol.asyncIterator]();
  const askWorld = async (step) => (
    world.stdin.write(`${JSON.stringify(step)}\n`),
    JSON.parse((await lines.next()).value)
  );
  const opened = [];
  const tabs = async (i) => (opened[i] ??= new Console(await page.context().newPage(), server));

  const cases = CASES.filter(isApplicable);
  const failures = [];
  for (const one of cases)
    await runCase(one, askWorld, tabs).catch((error) => failures.push(`${one.name}: ${error.message}`));
  assert.equal(failures.join('\n'), '');
  assert.ok(cases.length >= LEAST_CASES, `only ${cases.length} cases apply`);
});
