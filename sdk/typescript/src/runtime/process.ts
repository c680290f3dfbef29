// What all workers of a process share. It is kept on globalThis, so that it survives a hot reload of this module.

import { describeError } from "./failure.js";
import { handledLate } from "./forgotten-work.js";
import { scopes } from "./scope.js";
import { MAX_TIMER_MS, now, setTimeout } from "./timers.js";

const STOP_SIGNALS = ["SIGTERM", "SIGINT"] as const;
const EXIT_DELAY_MS = 1000;
/** A terminal sends Ctrl-C to the whole process group, and npm forwards it too. Within this time, that counts once. */
export const REPEAT_WINDOW_MS = 500;

interface Member {
  /** Names the store and the queues. */
  source: string;
  tasks: ReadonlyMap<string, unknown>;
  handleSignals: boolean;
  stop(): Promise<void>;
  /** How long after a signal the program may take to clean up and exit. */
  cleanupMs?(): number;
}

/** Stands between the stop signals and the listeners that the program had when it was closed. */
type Gate = { stops: Set<() => Promise<void>>; open(): void };

const GATE = Symbol.for("flowfabric.signalGate");
const shared = globalThis as Record<symbol, unknown>;
const members = (shared[Symbol.for("flowfabric.workers")] ??= new Set()) as Set<Member>;

/** Wraps `listen` so that the first worker adds the listeners, and the last one removes them. */
function shareListeners(listen: () => () => void): () => () => void {
  let users = 0;
  let remove: () => void;
  return () => {
    if (users++ === 0) remove = listen();
    return () => (--users === 0 ? remove() : undefined);
  };
}

const listenForRejections = shareListeners(containRejections);
let listenForSignals = shareListeners(stopOnSignal);

/** Adds a worker, and stops those that it replaces. Returns a function that removes it again. */
export function joinProcess(member: Member): () => void {
  for (const other of members) {
    const sharesTask = [...other.tasks.keys()].some((name) => member.tasks.has(name));
    if (other.source === member.source && sharesTask) void other.stop();
  }
  members.add(member);
  const removers = [listenForRejections(), member.handleSignals ? listenForSignals() : undefined];
  return () => {
    members.delete(member);
    for (const remove of removers) remove?.();
  };
}

/** An unhandled rejection of a handler fails its run or is logged. Others end the process, as they do by default. */
export function containRejections(): () => void {
  const onRejection = markAsOurs((reason: unknown, promise: Promise<unknown>) => {
    const scope = scopes.getStore();
    if (scope?.recorder && scope.run.noteUnobserved(promise, reason)) return;
    const run = scope?.run;
    const listeners = process.listeners("unhandledRejection");
    if (listeners.at(-1) !== onRejection) return;
    if (run) run.host.hooks.warn(`unhandled rejection in run ${run.claim.run}: ${describeError(reason)}`);
    else if (listeners.every(isOurs)) throw reason;
  });
  const onHandled = (promise: Promise<unknown>) => void handledLate.add(promise);
  process.on("unhandledRejection", onRejection).on("rejectionHandled", onHandled);
  return () => process.off("unhandledRejection", onRejection).off("rejectionHandled", onHandled);
}

/**
 * A listener disables Node's default action. Unless the program listens too, that action follows the drain. The listener
 * outlasts the first signal, because tsx and signal-exit end the process if they find no other listener. It is then
 * removed, so that a second signal ends the process even if the event loop is blocked.
 */
function stopOnSignal(): () => void {
  let hasFired = false;
  const remove = () => STOP_SIGNALS.forEach((name) => process.off(name, onSignal));
  const onSignal = markAsOurs((signal: NodeJS.Signals) => {
    if (hasFired) return;
    hasFired = true;
    listenForSignals = shareListeners(stopOnSignal); // a worker that starts later needs a new listener
    setTimeout(remove, REPEAT_WINDOW_MS).unref();
    const isDefault = process.listeners(signal).filter((listener) => !isOurs(listener)).length <= signalExitListeners();
    const stopping = [...members].filter(({ handleSignals }) => handleSignals);
    const signalledAt = now();
    void Promise.all(stopping.map((each) => each.stop())).then(() => {
      const leftMs = signalledAt + Math.max(...stopping.map((each) => each.cleanupMs?.() ?? 0)) - now();
      const delayMs = Math.min(Math.max(leftMs, EXIT_DELAY_MS), MAX_TIMER_MS);
      if (isDefault) setTimeout(() => process.kill(process.pid, signal), delayMs).unref();
    });
  });
  for (const name of STOP_SIGNALS) process.prependListener(name, onSignal);
  return () => (hasFired ? undefined : remove());
}

/**
 * Holds back the program's signal listeners until `stop` has resolved, because a framework's listener ends the process
 * or closes the database. A second signal reaches them at once. Returns a function that undoes this.
 */
export function stopFirstOnSignal(stop: () => Promise<void>): () => void {
  const gate = (shared[GATE] ??= closeGate()) as Gate;
  gate.stops.add(stop);
  return () => {
    gate.stops.delete(stop);
    if (gate.stops.size === 0) gate.open();
  };
}

function closeGate(): Gate {
  const heldBack = STOP_SIGNALS.flatMap((name) => {
    const visible = new Set<unknown>(process.listeners(name)); // tsx hides a listener that must keep working
    const all = process.rawListeners(name) as ((() => void) & { listener?: unknown })[];
    return all
      .filter((raw) => visible.has(raw.listener ?? raw) && !isOurs(raw))
      .map((listener) => ({ name, listener }));
  });
  const gate: Gate = { stops: new Set(), open };
  let hasFired = false;
  const onSignal = markAsOurs((signal: NodeJS.Signals) => {
    if (hasFired) return;
    hasFired = true;
    setTimeout(open, REPEAT_WINDOW_MS).unref();
    void Promise.allSettled([...gate.stops].map((stop) => stop())).then(() => {
      open();
      // A signal that a process sends to itself may arrive after its exit, and Windows can't send one to a listener.
      if (process.listeners(signal).some((listener) => !isOurs(listener))) process.emit(signal, signal);
      else if (process.listeners(signal).length === 0) process.kill(process.pid, signal);
    });
  });
  function open(): void {
    if (shared[GATE] !== gate) return;
    shared[GATE] = undefined;
    for (const { name, listener } of heldBack) process.on(name, listener);
    for (const name of STOP_SIGNALS) process.off(name, onSignal);
  }
  for (const name of STOP_SIGNALS) process.prependListener(name, onSignal);
  for (const { name, listener } of heldBack) process.off(name, listener);
  return gate;
}

/** The package signal-exit, which execa and many others use, listens only to run hooks before the default action. */
function signalExitListeners(): number {
  const emitters = [shared[Symbol.for("signal-exit emitter")], Reflect.get(process, "__signal_exit_emitter__")];
  return (emitters as ({ count?: number } | undefined)[]).reduce((sum, emitter) => sum + (emitter?.count ?? 0), 0);
}

const markAsOurs = <Listener extends object>(listener: Listener) => Object.assign(listener, { flowfabric: true });
const isOurs = (listener: object) => "flowfabric" in listener;
