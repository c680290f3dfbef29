// What all workers of a process share. It is kept on globalThis, so that it survives a hot reload of this module.

import { describeError } from "./failure.js";
import { scopes } from "./scope.js";

const STOP_SIGNALS = ["SIGTERM", "SIGINT"] as const;

/** `source` names the store and the queues. */
type Member = { source: string; tasks: ReadonlyMap<string, unknown>; handleSignals: boolean; stop(): Promise<void> };

const shared = globalThis as Record<symbol, Set<Member> | undefined>;
const members = (shared[Symbol.for("flowfabric.workers")] ??= new Set());

/** Adds a worker, and stops those that it replaces. Returns a function that removes it again. */
export function joinProcess(member: Member): () => void {
  for (const other of members) {
    const sharesTask = [...other.tasks.keys()].some((name) => member.tasks.has(name));
    if (other.source === member.source && sharesTask) void other.stop();
  }
  members.add(member);

  // A listener disables Node's default action. Unless the program listens too, that action follows the drain.
  const onSignal = (signal: NodeJS.Signals) => {
    const isDefault = process.listeners(signal).every((listener) => "flowfabric" in listener);
    void Promise.all([...members].filter((each) => each.handleSignals).map((each) => each.stop())).then(() => {
      if (isDefault) setTimeout(() => process.kill(process.pid, signal), 1000).unref();
    });
    for (const name of STOP_SIGNALS) process.off(name, onSignal);
  };
  const onRejection = (reason: unknown) => {
    const run = scopes.getStore()?.run;
    const listeners = process.listeners("unhandledRejection");
    if (listeners.at(-1) !== onRejection) return;
    if (run) run.host.hooks.warn(`unhandled rejection in run ${run.claim.run}: ${describeError(reason)}`);
    else if (listeners.every((listener) => "flowfabric" in listener)) throw reason;
  };
  for (const listener of [onSignal, onRejection]) Object.assign(listener, { flowfabric: true });
  for (const name of member.handleSignals ? STOP_SIGNALS : []) process.prependListener(name, onSignal);
  process.on("unhandledRejection", onRejection);
  return () => {
    members.delete(member);
    for (const name of STOP_SIGNALS) process.off(name, onSignal);
    process.off("unhandledRejection", onRejection);
  };
}
