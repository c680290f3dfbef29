// Serves the probes. Workers share a server, because a process often has one worker for each queue.

import { createProbeServer, type HealthAddress, PROBE_STATES } from "../probes.js";

const servers = new Map<string, ReturnType<typeof startServer>>();

function startServer(address: HealthAddress) {
  const readers = new Set<() => string>();
  const server = createProbeServer(() => {
    const states = [...readers].map((readState) => readState());
    return PROBE_STATES.find((state) => states.includes(state)) ?? "draining";
  });
  const listening = new Promise<string | undefined>((resolve) => {
    server.on("error", (error) => resolve(error.message)).listen(address, () => resolve(undefined));
  });
  return { server, readers, listening };
}

/** Returns the function that leaves the server again. */
export function joinProbeServer(
  address: HealthAddress,
  readState: () => string,
  onListening: (problem: string | undefined) => void,
): () => void {
  const key = JSON.stringify(address);
  const shared = servers.get(key) ?? startServer(address);
  servers.set(key, shared);
  shared.readers.add(readState);
  void shared.listening.then(onListening);
  return () => {
    shared.readers.delete(readState);
    if (shared.readers.size > 0) return;
    servers.delete(key);
    shared.server.close();
  };
}
