import { EventEmitter } from "node:events";
import { Worker as Thread } from "node:worker_threads";
import { FREEZE_DETECTOR, type Pulse } from "./health.js";
import { PROBE_SERVER, SHARED_PROBE_SERVERS } from "./probes.js";
import { MAX_LEASES } from "./protocol.js";
import { RUNNING_STEPS_READER } from "./running-steps.js";

// A step that has run this long brings the next heartbeat forward, and so does at most one step in this time.
const LONG_STEP_MS = 1000;
const RESEND_MS = 2000;
const MAX_TIMEOUT_MS = 30_000; // limits the number of unanswered heartbeats

// The thread's code is a string, so that it still works after a bundler has moved or rewritten this file.
// This part is the body of a function that serves one worker.
const SERVE_WORKER = `
const pages = [];
let isStopped = false;
async function provenSocket({ hostname, port, localToken }, signal) {
  const { createHmac, randomBytes } = require("node:crypto");
  const challenge = randomBytes(16).toString("hex");
  const socket = require("node:net").connect({ host: hostname, port, signal }).on("error", () => {});
  socket.write("GET /v1/proof/" + challenge + " HTTP/1.1\\r\\nHost: localhost\\r\\n\\r\\n");
  let response = "";
  while (!response.includes("}")) response += await require("node:events").once(socket, "data", { signal });
  if (response.includes(createHmac("sha256", localToken).update(challenge).digest("hex"))) return () => socket;
  throw socket.destroy();
}
function tlsAgent({ authorities, identity, tunnel }) {
  const tls = require("node:tls");
  const secureContext = tls.createSecureContext({ ca: authorities, ...identity });
  const agent = new (require("node:https").Agent)({ keepAlive: true, secureContext });
  const openTunnel = (resolve) => {
    const request = require("node:http").request({ ...tunnel, timeout: Math.min(tunnel.timeout, state.intervalMs) });
    request.on("connect", (reply, raw) => resolve(reply.statusCode < 300 ? raw.setTimeout(0) : void raw.destroy()));
    request.on("error", () => resolve()).on("timeout", () => request.destroy()).end();
  };
  if (tunnel) agent.createConnection = (options, done) => {
    new Promise(openTunnel).then((socket) => tls.connect({ ...options, socket })).then((open) => done(null, open), done);
  };
  return agent;
}
let reported = new Set();
let beganAt = 0;
let timer;
let denials = 0; // consecutive heartbeats whose token was rejected
const idOf = ({ lease, name, key, attempt }) => [lease, name, key, attempt].join("\\0");
function unreportedSteps() {
  const steps = state.features?.includes("step_lifecycle") ? runningSteps(pages).filter(({ name }) => name) : [];
  reported = new Set(steps.map(idOf).filter((id) => reported.has(id)));
  return steps.filter((step) => !reported.has(idOf(step))).slice(0, 5000);
}
function running(steps = unreportedSteps()) {
  return steps.length > 0 ? steps.map(runningEntry) : undefined;
}
function beatIn(ms) {
  if (!isStopped) timer = setTimeout(beat, ms);
}
const longStepCheck = setInterval(() => {
  const isLong = (since) => clock() - since >= ${LONG_STEP_MS};
  if (timer && !denials && isLong(beganAt) && unreportedSteps().some(({ startedAt }) => isLong(startedAt))) beat();
}, 200);
async function post(route, fields, needsNewConnection) {
  if (isStopped) throw new Error("the worker has stopped");
  const { address, worker, intervalMs } = state;
  const { request, globalAgent } = require(address.protocol === "https:" ? "node:https" : "node:http");
  const signal = AbortSignal.timeout(Math.min(Math.max(intervalMs, 2000), ${MAX_TIMEOUT_MS}));
  const options = { ...address, method: "POST", path: address.path + "/v1/worker/" + route, signal };
  if (address.route) options.agent = state.agent ??= tlsAgent(address.route);
  const idle = needsNewConnection ? (options.agent ?? globalAgent)?.freeSockets : undefined;
  for (const socket of Object.values(idle ?? {}).flat()) socket.destroy();
  if (address.localToken) options.createConnection = await provenSocket(address, signal);
  const body = JSON.stringify({ worker, ...fields });
  const response = await new Promise((resolve, reject) => request(options, resolve).on("error", reject).end(body));
  const text = await require("node:stream/consumers").text(response); // a proxy's error page is not JSON
  return { status: response.statusCode, body: response.statusCode === 200 ? JSON.parse(text) : {} };
}
// A load balancer may have passed the request to a silent server. The server may also just be slow, so nothing is aborted.
function postUntilResponse(route, fields) {
  if (state.address.socketPath || state.address.localToken) return post(route, fields);
  let resender;
  return new Promise((resolve, reject) => {
    post(route, fields).then(resolve, reject);
    resender = setInterval(() => post(route, fields, true).then(resolve, reject), ${RESEND_MS});
  }).finally(() => clearInterval(resender));
}
async function beat() {
  timer = clearTimeout(timer);
  beganAt = clock();
  if (hasGivenUp()) return beatIn(250);
  const { leases = [], claims, intervalMs } = state;
  try {
    for (let at = 0; at === 0 || at < leases.length; at += ${MAX_LEASES}) {
      const steps = unreportedSteps();
      const fields = { leases: leases.slice(at, at + ${MAX_LEASES}), claims, running: running(steps) };
      const { status, body } = await postUntilResponse("heartbeat", fields);
      if (body.register) notify("register");
      if (status === 422) state.features = []; // an older server has replaced the one that listed them
      denials = status === 401 || status === 403 ? denials + 1 : 0;
      if (denials) return beatIn(Math.min(250 * 2 ** denials, intervalMs));
      if (status !== 200) return beatIn(250);
      for (const step of steps) reported.add(idOf(step));
    }
    contactAt = clock();
    beatIn(Math.max(0, beganAt + intervalMs - clock()));
  } catch {
    beatIn(250);
  }
}
${FREEZE_DETECTOR}
${PROBE_SERVER}
beatIn(state.intervalMs / 2);
return {
  update(fields) {
    if (fields.page) pages.push(fields.page);
    else if (fields.health) serveProbes(fields.health);
    else if (fields.reportsStates) reportStates();
    else Object.assign(state, fields, fields.isRegistered && { registeredAt: clock() });
  },
  stop() {
    isStopped = true;
    clearTimeout(timer);
    clearInterval(longStepCheck);
    clearInterval(freezeCheck);
    stopProbes?.();
    state.agent?.destroy();
  },
};
`;

const THREAD = `
const { parentPort } = require("node:worker_threads");
${RUNNING_STEPS_READER}
${SHARED_PROBE_SERVERS}
function serveWorker(state, notify) {${SERVE_WORKER}}
const workers = new Map();
parentPort.on("message", ({ worker, start, update }) => {
  if (start) return workers.set(worker, serveWorker(start, (...notice) => parentPort.postMessage([worker, ...notice])));
  if (update) return workers.get(worker)?.update(update);
  workers.get(worker)?.stop();
  workers.delete(worker);
});
`;

/** One worker's connection to the thread. It emits `message`, `error`, and `listening` with any problem. */
export interface Heartbeat extends EventEmitter {
  postMessage(update: object): void;
  terminate(): Promise<void>;
}

type SharedThread = { thread: Thread; workers: Map<string, Heartbeat> };

/** Exists while the process has a worker. */
let current: SharedThread | undefined;

function startThread(): SharedThread {
  const thread = new Thread(THREAD, { eval: true, execArgv: [], env: {} });
  const workers = new Map<string, Heartbeat>();
  thread.on("message", ([worker, message, event = "message"]: [string, string, string?]) =>
    workers.get(worker)?.emit(event, message),
  );
  thread.on("error", (error) => {
    if (current?.thread === thread) current = undefined;
    for (const heartbeat of workers.values()) heartbeat.emit("error", error);
  });
  return { thread, workers };
}

/**
 * Renews leases from a shared thread, so that a blocked event loop doesn't lose them. Post it the current
 * `address`, `leases`, `claims` and isolated `processes`. It posts "register" if the server has forgotten the worker.
 * After it has given up the runs of a frozen worker, it kills a supervised process, and otherwise posts "gave up".
 */
export function startHeartbeat(worker: string, leaseMs: number, pulse: Pulse, isSupervised: boolean): Heartbeat {
  const { thread, workers } = (current ??= startThread());
  const heartbeat: Heartbeat = Object.assign(new EventEmitter(), {
    postMessage: (update: object) => thread.postMessage({ worker, update }),
    async terminate() {
      workers.delete(worker);
      heartbeat.emit("listening"); // a worker that is still starting must not wait for the thread
      if (workers.size > 0) return thread.postMessage({ worker });
      if (current?.thread === thread) current = undefined;
      await thread.terminate();
    },
  });
  workers.set(worker, heartbeat);
  const start = { worker, leaseMs, intervalMs: Math.ceil(leaseMs / 3), pulse: pulse.words, isSupervised };
  thread.postMessage({ worker, start });
  return heartbeat;
}
