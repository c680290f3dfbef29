// The server that the browser tests share, the sample app, and a client that submits runs and acts as a worker.
import { spawn } from 'node:child_process';
import { createHash, randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { PATIENCE_MS, until } from './harness.mjs';

/** Each token is named after the role or the scopes that it has. */
const TOKENS = ['administrator', 'operator', 'viewer', 'read+submit', 'admin'];
const tokenHashes = (tokens) =>
  tokens.map((token) => `${token}:${createHash('sha256').update(token).digest('hex')}`).join();

/** Kills a process that doesn't do what is awaited in time, so that no case can hang. */
async function withDeadline(child, awaited) {
  const timer = setTimeout(() => child.kill('SIGKILL'), 3 * PATIENCE_MS);
  return awaited.finally(() => clearTimeout(timer));
}

export async function stopProcess(child, signal) {
  if (!child || child.exitCode !== null || child.signalCode) return;
  const exited = once(child, 'exit');
  child.kill(signal);
  await withDeadline(child, exited);
}

/** Returns the URL of a private database, which is stopped when `stack` is disposed. */
export async function startPostgres(stack) {
  const database = spawn(`${process.env.SOURCE_DIR}/test/servers/serve`, ['postgres']);
  stack.defer(() => stopProcess(database, 'SIGTERM'));
  for await (const url of createInterface({ input: database.stdout })) return url;
  throw new Error('PostgreSQL did not start');
}

export class Server {
  port = 0;
  token = 'administrator';

  constructor(store, settings = { FF_API_TOKEN_HASHES: tokenHashes(TOKENS) }) {
    this.store = store;
    this.settings = settings;
  }

  async start(settings = {}) {
    const args = ['--listen', `127.0.0.1:${this.port}`, '--store-url', this.store];
    const env = {
      ...process.env,
      ...this.settings,
      ...settings,
      FF_DEV_MODE: '1',
      FF_LOG: 'info',
      FF_LOG_FORMAT: 'text',
    };
    this.child = spawn(process.env.FFSERVER, args, { env, stdio: ['ignore', 'ignore', 'pipe'] });
    return withDeadline(this.child, this.#waitUntilListening());
  }

  async #waitUntilListening() {
    const log = [];
    for await (const line of createInterface({ input: this.child.stderr })) {
      log.push(line);
      const [, port] = / listening .* port=(\d+)/.exec(line) ?? [];
      if (!port) continue;
      this.port = Number(port);
      this.origin = `http://127.0.0.1:${port}`;
      this.child.stderr.resume();
      return this;
    }
    throw new Error(`the server did not start:\n${log.join('\n')}`);
  }

  stop = (signal = 'SIGTERM') => stopProcess(this.child, signal);
  [Symbol.asyncDispose] = () => this.stop('SIGKILL');

  /** Starts sample.py on first use, and resolves when its runs have settled. */
  withSample = () => (this.sampleReady ??= this.#startSample());

  async #startSample() {
    const env = { ...process.env, FF_API_TOKEN: 'administrator', PYTHONPATH: `${process.env.SOURCE_DIR}/sdk/python` };
    // With a relative file name, the tracebacks in the pictures don't show this machine's directories.
    const script = "exec(compile(open('sample.py').read(), 'sample.py', 'exec'))";
    this.sample = spawn('python3', ['-B', '-c', script, this.origin], { env, cwd: new URL('.', import.meta.url) });
    return withDeadline(this.sample, this.#waitUntilSettled());
  }

  async #waitUntilSettled() {
    let log = '';
    this.sample.stderr.on('data', (text) => (log += text));
    for await (const line of createInterface({ input: this.sample.stdout })) if (line === 'ready') return;
    throw new Error(`the sample app failed:\n${log}`);
  }

  stopSample = () => stopProcess(this.sample, 'SIGKILL');

  async request(path, body) {
    const response = await fetch(`${this.origin}/v1/${path}`, {
      method: body ? 'POST' : 'GET',
      headers: { 'Content-Type': 'application/json', Authorization: `Bearer ${this.token}` },
      body: typeof body === 'object' ? JSON.stringify(body) : body,
      signal: AbortSignal.timeout(PATIENCE_MS),
    });
    const text = await response.text();
    if (!response.ok) throw new Error(`${path}: ${response.status} ${text}`);
    return text ? JSON.parse(text) : null;
  }

  call = (operation, args = {}) => this.request(`ops/${operation}`, args);
  /** Submits to the queue that has the task's name, and returns the run's ID. */
  submit = async (task, options = {}) => (await this.request('runs', { task, queue: task, ...options })).id;
  run = (idOrKey) => this.request(`runs/${idOrKey}`);
  status = async (idOrKey) => (await this.run(idOrKey)).status;
  steps = async (idOrKey) => (await this.request(`runs/${idOrKey}/steps`)).steps;

  /** Claims up to `max` runs. Each is returned as a function that sends worker commands for it. */
  async claimMany(queue, max) {
    const claim = { worker: 'test', request_id: randomUUID(), lease_ms: 3_600_000, queues: [queue], max };
    const { runs = [] } = await this.request('worker/claim', claim);
    return runs.map(({ lease, run }) =>
      Object.assign((...commands) => this.send(commands.map((command) => ({ ...command, lease }))), { lease, id: run }),
    );
  }

  /** Claims `count` runs and ends each with the command. One claim returns the runs of only one shard. */
  async finishMany(queue, count, command) {
    await until(`all runs in ${queue} are claimed`, async () => {
      const runs = await this.claimMany(queue, Math.min(count, 1000));
      if (runs.length) await this.send(runs.map(({ lease }) => ({ ...command, lease })));
      return (count -= runs.length) === 0;
    });
  }

  async claim(queue) {
    let send;
    await until(`there is a run to claim in ${queue}`, async () => ([send] = await this.claimMany(queue, 1)).length);
    return send;
  }

  async send(commands) {
    const { results } = await this.request('worker/commands', { worker: 'test', commands });
    const failed = results.find((result) => result.error);
    if (failed) throw new Error(JSON.stringify(failed));
    return results;
  }

  /** Submits a run, claims it and sends the commands. Returns the function that sends more. */
  async work(task, options, ...commands) {
    await this.submit(task, options);
    const send = await this.claim(task);
    if (commands.length) await send(...commands);
    return send;
  }

  /** Claims through the low-level API, and returns the handle. */
  async claimHandle(queue) {
    const worker = { worker_id: 'test', worker_instance_id: 'test-1', lease_ttl_ms: 3_600_000 };
    return (await this.call('claim_task', { lane_ids: [queue], ...worker })).Claimed.task.handle;
  }

  /** Suspends a claimed run at the waitpoint `w`, as a flow file's approval step is. */
  async suspend(queue, reason_code, resume_condition) {
    const waitpoints = [{ waitpoint_id: randomUUID(), waitpoint_key: 'w' }];
    const handle = await this.claimHandle(queue);
    await this.call('suspend', { handle, suspension_id: randomUUID(), waitpoints, resume_condition, reason_code });
  }

  /** Creates a flow in its own queue, and returns its ID. By default, each step depends on the one before it. */
  async createFlow(name, steps = ['extract', 'clean', 'load'], edges = undefined) {
    const flow_id = randomUUID();
    const member = (step) => ({ name: step, lane_id: name, execution_kind: 'ff-flow', tags: { 'flow.step': step } });
    await this.call('create_flow_graph', {
      flow_id,
      flow_kind: name,
      namespace: name,
      creator_identity: 'test',
      members: steps.map(member),
      edges: edges ?? steps.slice(1).map((downstream, i) => ({ upstream: steps[i], downstream })),
    });
    return flow_id;
  }

  /** Creates a budget of 100 tokens, and returns its ID. */
  async createBudget(team) {
    const budget_id = randomUUID();
    const policy = { enforcement_mode: 'hard', on_hard_limit: 'block', on_soft_limit: 'warn' };
    const limits = [{ dimension: 'tokens', hard_limit: 100, soft_limit: 80 }];
    await this.call('create_budget', { budget_id, scope_type: 'team', scope_id: team, limits, ...policy });
    return budget_id;
  }
}

/* Worker commands and resume conditions. */
export const save = (name, more = {}) => ({ type: 'save_step', name, ...more });
export const failStep = (name) => ({
  type: 'fail_step',
  name,
  error: { type: 'Declined', message: 'no' },
  final: true,
});
export const complete = (value = null) => ({ type: 'finish', value });
export const fail = (message, type = 'Error') => ({ type: 'finish', error: { type, message }, final: true });
export const suspend = (after = 0) => ({ type: 'suspend', after });
export const ask = (question, more = {}) => ({ type: 'wait', name: 'ship', signal: 'ship', question, ...more });
export const log = (text) => ({ type: 'log', text });
export const approvedBy = (n) => ({
  Composite: { kind: 'Count', n, count_kind: 'DistinctSources', matcher: { ByName: 'approved' }, waitpoints: ['w'] },
});
