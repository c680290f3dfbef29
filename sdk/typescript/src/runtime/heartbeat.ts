import { Worker as Thread } from "node:worker_threads";
import { MAX_LEASES } from "./protocol.js";

// The thread's code is a string, so that it still works after a bundler has moved or rewritten this file.
const THREAD = `
const { parentPort, workerData: state } = require("node:worker_threads");
const { json } = require("node:stream/consumers");
parentPort.on("message", (update) => Object.assign(state, update));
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
function tlsAgent({ authorities, tunnel }) {
  const tls = require("node:tls");
  const secureContext = authorities && tls.createSecureContext({ ca: authorities });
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
async function beat() {
  const { address, worker, leases = [], claims, intervalMs } = state;
  try {
    const { request } = require(address.protocol === "https:" ? "node:https" : "node:http");
    for (let at = 0; at === 0 || at < leases.length; at += ${MAX_LEASES}) {
      const signal = AbortSignal.timeout(Math.max(intervalMs, 2000)); // leaves time to retry within the lease
      const options = { ...address, method: "POST", path: address.path + "/v1/worker/heartbeat", signal };
      if (address.route) options.agent = state.agent ??= tlsAgent(address.route);
      if (address.localToken) options.createConnection = await provenSocket(address, signal);
      const body = JSON.stringify({ worker, leases: leases.slice(at, at + ${MAX_LEASES}), claims });
      const response = await new Promise((resolve, reject) => request(options, resolve).on("error", reject).end(body));
      if ((await json(response)).register) parentPort.postMessage("register");
      if (response.statusCode !== 200) return setTimeout(beat, 250);
    }
    setTimeout(beat, intervalMs);
  } catch {
    setTimeout(beat, 250);
  }
}
setTimeout(beat, state.intervalMs / 2);
`;

/**
 * Renews leases from a thread of its own, so that a blocked event loop doesn't lose them. Post it the current
 * `address`, `leases` and `claims`. It posts a message if the server has forgotten the worker.
 */
export function startHeartbeat(worker: string, leaseMs: number): Thread {
  const workerData = { worker, intervalMs: Math.ceil(leaseMs / 3) };
  return new Thread(THREAD, { eval: true, workerData, execArgv: [], env: {} });
}
