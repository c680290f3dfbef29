// A worker's liveness and readiness probes. The heartbeat thread answers them, because a step may block the event loop.

import { BadValue } from "../client/errors.js";

export type HealthAddress = { host?: string; port: number };

/** The descriptor on which a supervised process writes each new state as a line. */
export const STATE_DESCRIPTOR = 4;

/** Workers that share an address report the first of these states that any of them has. */
const STATES = ["frozen", "ready", "unauthorized", "server", "starting", "draining"];

/** The status and body for a path and a state, as in "/readyz starting". */
export const PROBE_RESPONSES: Record<string, [number, string]> = {};
for (const state of STATES) {
  const failure: [number, string] = [503, `{"status":"not_ready","reason":"${state}"}`];
  PROBE_RESPONSES[`/healthz ${state}`] = state === "frozen" ? failure : [200, '{"status":"ok"}'];
  PROBE_RESPONSES[`/readyz ${state}`] = state === "ready" ? [200, '{"status":"ready"}'] : failure;
}

export function healthAddress(option: string | undefined): HealthAddress | undefined {
  const address = option || process.env.FF_WORKER_HEALTH_ADDR || "none";
  if (address === "none") return undefined;
  const [, ipv6, host, digits] = /^(?:\[(.+)\]|([^:]*)):(\d+)$/.exec(address) ?? [];
  const port = Number(digits);
  if (port >= 1 && port <= 65535) return { host: ipv6 || host || undefined, port };
  const advice = "use HOST:PORT or :PORT, with a port from 1 to 65535";
  throw new BadValue("healthAddr", `${JSON.stringify(address)} is not a valid address`, advice);
}

export function listenError(problem: string): BadValue {
  return new BadValue("healthAddr", problem, 'give each process its own address, or "none"', "config");
}

/** Source code for the heartbeat thread. Workers share a server, because a process often has one for each queue. */
export const SHARED_PROBE_SERVERS = `
const probeServers = new Map();
function startProbeServer(address) {
  const responses = ${JSON.stringify(PROBE_RESPONSES)};
  const readers = new Set();
  const server = require("node:http").createServer((request, response) => {
    const states = [...readers].map((readState) => readState());
    const state = ${JSON.stringify(STATES)}.find((state) => states.includes(state)) ?? "draining";
    const [status, body] = responses[request.url.split("?")[0] + " " + state] ?? [404, "{}"];
    response.writeHead(status, { "content-type": "application/json", "content-length": body.length, connection: "close" });
    response.end(body);
  });
  const listening = new Promise((resolve) => server.on("error", (error) => resolve(error.message)).listen(address, resolve));
  return { server, readers, listening };
}
function joinProbeServer(address, readState, onListening) {
  const key = JSON.stringify(address);
  if (!probeServers.has(key)) probeServers.set(key, startProbeServer(address));
  const { server, readers, listening } = probeServers.get(key);
  readers.add(readState);
  listening.then(onListening);
  return function leave() {
    readers.delete(readState);
    if (readers.size > 0) return;
    probeServers.delete(key);
    server.close();
  };
}
`;

/** Source code for the heartbeat thread. It uses the variables of the heartbeat and the freeze detector. */
export const PROBE_SERVER = `
let contactAt = 0; // of the last successful heartbeat
let stopProbes;
function probeState() {
  if (state.isDraining) return "draining";
  const isBusy = () => Atomics.load(state.pulse, 2) > 0 || runningSteps(pages).length > 0;
  if (hasGivenUp() || (unresponsiveMs >= state.leaseMs && !isBusy())) return "frozen";
  if (denials) return "unauthorized";
  if (!state.registeredAt) return "starting";
  return clock() - Math.max(state.registeredAt, contactAt) > state.leaseMs ? "server" : "ready";
}
function serveProbes(address) {
  stopProbes = joinProbeServer(address, probeState, (problem) => notify(problem, "listening"));
}
function reportStates() {
  let last;
  const reporter = setInterval(() => {
    const current = probeState();
    if (current !== last) require("node:fs").write(${STATE_DESCRIPTOR}, (last = current) + "\\n", () => {});
  }, CHECK_MS);
  stopProbes = () => clearInterval(reporter);
}
`;
