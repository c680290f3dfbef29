// Runs a worker for as long as the web framework's process serves requests.

import { stopFirstOnSignal } from "./runtime/process.js";
import { type Worker, type WorkerOptions, workerSettings } from "./worker.js";

/** A worker that starts and stops with a web framework. In NestJS, register it as a provider's `useValue`. */
export interface Lifespan {
  /** Starts the worker, unless it is running or `next build` has loaded the module. */
  start(): Promise<void>;
  /** Stops the worker, and waits up to `grace` for the running handlers. */
  stop(): Promise<void>;
  /** NestJS calls it in place of `start`. */
  onApplicationBootstrap(): Promise<void>;
  /** NestJS calls it in place of `stop`. */
  onModuleDestroy(): Promise<void>;
}

export function createLifespan(
  startWorker: (options: WorkerOptions) => Promise<Worker>,
  options: WorkerOptions,
): Lifespan {
  workerSettings(options);
  let running: Promise<Worker> | undefined;
  let stopped: Promise<unknown> | undefined;

  async function run(): Promise<Worker> {
    if (stopped) await stopped.catch(() => undefined);
    const worker = await startWorker({ ...options, handleSignals: false });
    if (options.handleSignals !== false) void worker.stopped.then(stopFirstOnSignal(() => worker.stop()));
    return worker;
  }

  async function start(): Promise<void> {
    if (process.env.NEXT_PHASE === "phase-production-build") return;
    const starting = (running ??= run());
    await starting.catch((error: unknown) => {
      if (running === starting) running = undefined;
      throw error;
    });
  }

  async function stop(): Promise<void> {
    if (running) stopped = running.catch(() => undefined).then((worker) => worker?.stop());
    running = undefined;
    await stopped;
  }

  return { start, stop, onApplicationBootstrap: start, onModuleDestroy: stop };
}
