import { EventEmitter } from "node:events";
import { Worker as Thread } from "node:worker_threads";
import type { Pulse } from "./health.js";
import { HEARTBEAT_SOURCE } from "./heartbeat-source.js";
import type { Update, WorkerTerms } from "./heartbeat-thread/state.js";

/** One worker's connection to the thread. It emits `message`, `error`, and `listening` with any problem. */
export interface Heartbeat extends EventEmitter {
  postMessage(update: Update): void;
  terminate(): Promise<void>;
}

type SharedThread = { thread: Thread; workers: Map<string, Heartbeat> };

/** Exists while the process has a worker. */
let current: SharedThread | undefined;

function startThread(): SharedThread {
  const thread = new Thread(HEARTBEAT_SOURCE, { eval: true, execArgv: [], env: {} });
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
    postMessage: (update: Update) => thread.postMessage({ worker, update }),
    async terminate() {
      workers.delete(worker);
      heartbeat.emit("listening"); // a worker that is still starting must not wait for the thread
      if (workers.size > 0) return thread.postMessage({ worker });
      if (current?.thread === thread) current = undefined;
      await thread.terminate();
    },
  });
  workers.set(worker, heartbeat);
  const start: WorkerTerms = { worker, leaseMs, pulse: pulse.words, isSupervised };
  thread.postMessage({ worker, start });
  return heartbeat;
}
