// A worker's liveness and readiness probes. The heartbeat thread answers them, because a step may block the event loop.

import { createServer, type Server } from "node:http";
import { BadValue } from "../client/errors.js";

export type HealthAddress = { host?: string; port: number };

/** The descriptor on which a supervised process writes each new state as a line. */
export const STATE_DESCRIPTOR = 4;

/** Workers that share an address report the first of these states that any of them has. */
export const PROBE_STATES = ["frozen", "ready", "unauthorized", "server", "starting", "draining"];

/** The status and body for a path and a state, as in "/readyz starting". */
const PROBE_RESPONSES: Record<string, [number, string]> = {};
for (const state of PROBE_STATES) {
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

export function createProbeServer(readState: () => string): Server {
  return createServer((request, response) => {
    const [status, body] = PROBE_RESPONSES[`${request.url?.split("?")[0]} ${readState()}`] ?? [404, "{}"];
    const headers = { "content-type": "application/json", "content-length": body.length, connection: "close" };
    response.writeHead(status, headers).end(body);
  });
}
