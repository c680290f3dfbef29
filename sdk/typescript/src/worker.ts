/// <reference lib="esnext.disposable" preserve="true" />

import { once, setMaxListeners } from "node:events";
import { hostname } from "node:os";
import { findModule } from "./app-module.js";
import type { Connection } from "./client/connection.js";
import { BadValue, FlowFabricError } from "./client/errors.js";
import { checkCount, checkOptions, type Duration, milliseconds, withField } from "./client/values.js";
import type { Definition } from "./definition.js";
import { IS_IMPORTING } from "./isolation/messages.js";
import { processIdentity } from "./platform.js";
import { Dispatcher, type Settings } from "./runtime/dispatcher.js";
import { Pulse } from "./runtime/health.js";
import { startHeartbeat } from "./runtime/heartbeat.js";
import { IdleExit } from "./runtime/idle-exit.js";
import { healthAddress, listenError } from "./runtime/probes.js";
import { joinProcess } from "./runtime/process.js";
import { type Call, PROTOCOL, type Registration, WAIT_MS } from "./runtime/protocol.js";
import { type MemorySize, processLimits, Retirement, type Supervision } from "./runtime/recycling.js";
import { WorkerKeys } from "./runtime/worker-keys.js";
import type { Server } from "./server.js";
import type { Address } from "./socket.js";

export const VERSION = "0.7.0";
/** @internal Marks the worker of a process that `flowfabric work` can replace. */
export const SUPERVISED: unique symbol = Symbol.for("flowfabric.supervised");
/** @internal Marks the worker of a `TestApp`, whose isolated tasks must see the test's mocks. */
export const NO_ISOLATION: unique symbol = Symbol.for("flowfabric.noIsolation");

/** Options of `app.worker`. */
export interface WorkerOptions {
  /** How many runs the worker executes at once. Suspended runs don't count. Defaults to 100. */
  concurrency?: number;
  /** Defaults to the queues of the app's tasks. */
  queues?: readonly string[];
  /** How long runs stay with a worker that has stopped responding. Defaults to 15 seconds. */
  lease?: Duration;
  /** How long `stop` waits for running handlers. Defaults to 30 seconds. */
  grace?: Duration;
  /** If no other worker can take a run, `stop` keeps starting its steps until `grace` ends, and may cut the last one off. */
  useFullGrace?: boolean;
  /** Stops the worker after this long without a run. Time in which the server is unreachable doesn't count. */
  exitWhenIdle?: Duration;
  /** Where to serve `/healthz` and `/readyz`, such as ":9091". Defaults to `FF_WORKER_HEALTH_ADDR`, or else "none". */
  healthAddr?: string;
  /** Set it to false to keep SIGTERM and SIGINT from stopping the worker. */
  handleSignals?: boolean;
  /** The path or file URL of the module that exports the app as `app`. The processes of isolated tasks import it. */
  module?: string | URL;
  /** Replaces an isolated process after this many invocations. */
  maxRunsPerProcess?: number;
  /** Replaces an isolated process, between invocations, once its resident memory has reached this size. */
  maxMemoryPerProcess?: MemorySize;
  /** @internal */
  [SUPERVISED]?: Supervision & { onIdle?: () => void; reportsStates?: boolean };
  /** @internal */
  [NO_ISOLATION]?: true;
}

/** Executes runs in this process, and keeps the process alive until it is stopped. */
export interface Worker {
  /** The ID that `ff workers` and the console show. */
  readonly id: string;
  /** @internal */
  readonly tasks: string[];
  /** Resolves once the worker has stopped. After SIGTERM, code that awaits it has the rest of `grace` to clean up. */
  readonly stopped: Promise<void>;
  /** Stops claiming runs, and lets each run finish or hands it over between two steps. After `grace`, it cuts steps off. */
  stop(options?: { grace?: Duration }): Promise<void>;
  /** Calls `stop`, for `await using`. */
  [Symbol.asyncDispose](): Promise<void>;
}

/** Such a store has every feature of the worker protocol. */
const MIN_STORE_FORMAT = 11;
const FEATURES = ["compensation", "undoes_all", "child_reopening"];

const PROCESS_OPTIONS = ["module", "maxRunsPerProcess", "maxMemoryPerProcess"];
const STOP_OPTIONS = ["grace", "useFullGrace", "exitWhenIdle", "handleSignals"];
const OPTIONS = ["concurrency", "queues", "lease", "healthAddr", ...STOP_OPTIONS, ...PROCESS_OPTIONS];

export type Catalog = { app?: string; tasks: Map<string, Definition>; limits: Map<string, object> };

/** @internal Checks the options and applies their defaults. */
export function workerSettings(options: WorkerOptions): Settings {
  checkOptions(options, OPTIONS);
  const { concurrency = 100, lease = "15s", grace = "30s" } = options;
  const idleMs = options.exitWhenIdle === undefined ? undefined : milliseconds(options.exitWhenIdle, "exitWhenIdle");
  if (idleMs === 0) throw new BadValue("exitWhenIdle", "it is shorter than 1 ms", 'use a duration such as "30s"');
  const limits = processLimits(options.maxRunsPerProcess, options.maxMemoryPerProcess);
  const module = options.module === undefined ? undefined : findModule(String(options.module));
  return {
    processes: options[NO_ISOLATION] ? undefined : { module, limits },
    queues: options.queues?.length ? options.queues : undefined,
    slots: checkCount(concurrency, "concurrency", 1, 10_000),
    leaseMs: checkCount(milliseconds(lease, "lease"), "lease", 1000, 86_400_000),
    graceMs: milliseconds(grace, "grace"),
    useFullGrace: options.useFullGrace,
    exitWhenIdleMs: idleMs,
  };
}

/** `start` connects the worker, and `register` sends changes to the catalog. */
export function createWorker(connection: Connection, { app, tasks, limits }: Catalog, options: WorkerOptions) {
  if (IS_IMPORTING in globalThis) {
    const problem = "the module starts a worker when an isolated process imports it";
    throw new BadValue("module", problem, "start the worker in another file, or use flowfabric work", "config");
  }
  const settings = workerSettings(options);
  const { queues, slots, leaseMs, graceMs } = settings;
  const { handleSignals = true, [SUPERVISED]: supervision } = options;
  const health = supervision || options[NO_ISOLATION] ? undefined : healthAddress(options.healthAddr);
  const id = `${hostname().replace(/\s/g, "").slice(0, 200)}/${process.pid}/${crypto.randomUUID().slice(0, 8)}`;
  const { hooks } = connection;
  const server = connection.transport as Server;
  const closed = new AbortController();
  setMaxListeners(0, closed.signal);

  const call: Call = (route, fields, signal = closed.signal, commands) => {
    const isFullPath = route.startsWith("/");
    const worker = route === "steps" || isFullPath ? undefined : id;
    const body = withField(JSON.stringify({ worker, ...fields }), "commands", commands);
    const waitMs = "wait_ms" in fields ? WAIT_MS : 0;
    const hasResults = route === "commands";
    const path = isFullPath ? route : `/v1/worker/${route}`;
    return connection.call({ path, body, signal, waitMs, persist: true, hasResults });
  };
  const pulse = new Pulse();
  const heartbeat = startHeartbeat(id, leaseMs, pulse, supervision !== undefined);
  heartbeat.on("error", (error) => hooks.warn(`the heartbeat thread has failed: ${String(error)}`));
  heartbeat.on("message", (message) => {
    if (message === "gave up") dispatcher.recoverFromFreeze();
    register().catch(() => undefined);
  });
  const onJoin = (address: Address) => heartbeat.postMessage({ address });
  const keys = new WorkerKeys(connection.keys.entries());
  const dispatcher = new Dispatcher(call, hooks, keys, tasks, settings, heartbeat, pulse);
  let leaveProcess: (() => void) | undefined;
  let isAwaited = false;

  async function checkStoreFormat(): Promise<void> {
    const { store_format = 0 } = await call<{ store_format?: number }>("/v1/ops/capabilities", {});
    if (store_format >= MIN_STORE_FORMAT) return;
    const problem = `the server reports store format ${store_format}, but this worker needs ${MIN_STORE_FORMAT} or later`;
    const advice = "upgrade the server, or run `ff schema` of this version with the URL of its store";
    throw new FlowFabricError(problem, { code: "old_server", advice });
  }

  async function register(): Promise<void> {
    const origin = { host: hostname(), pid: process.pid, ...processIdentity(!server.url) };
    const catalog = { queues, tasks: [...tasks.values()].map((task) => task.fields), limits: [...limits.values()] };
    const fields = {
      protocol: PROTOCOL,
      app,
      sdk: `typescript/${VERSION}`,
      ...origin,
      ...catalog,
      slots,
      lease_ms: leaseMs,
    };
    const registration = call<Registration>("register", { ...fields, features: FEATURES });
    const { warnings } = await registration.catch((error: FlowFabricError) => {
      if (error.field === "protocol") {
        const problem = `the server doesn't support version ${PROTOCOL} of the worker protocol`;
        throw new FlowFabricError(problem, { code: "old_server", advice: "upgrade all servers before their workers" });
      }
      const [, index, option] = /^tasks\[(\d+)\]\.(.+)/.exec(error.field) ?? [];
      const task = catalog.tasks[Number(index)];
      throw task ? new FlowFabricError(`${option} of task "${task.name}": ${error.message}`, error) : error;
    });
    for (const warning of warnings ?? []) hooks.warn(warning);
    if (leaveProcess) dispatcher.restartClaim();
  }

  async function start(): Promise<void> {
    if (supervision?.reportsStates) heartbeat.postMessage({ reportsStates: true });
    if (health) {
      heartbeat.postMessage({ health });
      const [problem] = (await once(heartbeat, "listening")) as [string?];
      if (problem) throw listenError(problem);
    }
    const isolated = [...tasks.values()].filter(
      ({ options, queue }) => options.isolation && (queues?.includes(queue) ?? true),
    );
    if (isolated.length > 0) await dispatcher.processes?.start(isolated.map(({ name }) => name));
    await checkStoreFormat();
    server.onJoin.add(onJoin);
    await register();
    onJoin(await server.address());
    closed.signal.throwIfAborted();
    heartbeat.postMessage({ isRegistered: true });
    const cleanupMs = () => (isAwaited ? graceMs : 0);
    leaveProcess = joinProcess({
      source: JSON.stringify([server.name, queues]),
      tasks,
      handleSignals,
      stop,
      cleanupMs,
    });
    if (settings.exitWhenIdleMs) {
      dispatcher.idleExit = new IdleExit(settings.exitWhenIdleMs, () => {
        supervision?.onIdle?.();
        void stop();
      });
    }
    if (supervision) {
      dispatcher.stragglers.maxOverdue = 0;
      dispatcher.retirement = new Retirement(supervision, settings.processes!.limits, () => void stop({ grace: 0 }));
    }
    dispatcher.restartClaim();
  }

  const { promise: stopRequest, resolve: requestStop } = Promise.withResolvers<number>();
  const stopped = stopRequest.then(async (graceMs) => {
    heartbeat.postMessage({ isDraining: true });
    await dispatcher.drain(graceMs);
    closed.abort();
    server.onJoin.delete(onJoin);
    await heartbeat.terminate().finally(leaveProcess);
    if (leaveProcess) await call("leave", {}, AbortSignal.timeout(2000)).catch(() => undefined);
  });

  async function stop(options: { grace?: Duration } = {}): Promise<void> {
    requestStop(milliseconds(options.grace ?? graceMs, "grace"));
    await stopped;
  }

  const handle: Worker = {
    id,
    get tasks() {
      return [...tasks.keys()];
    },
    get stopped() {
      isAwaited = true;
      return stopped;
    },
    stop,
    [Symbol.asyncDispose]: () => stop(),
  };
  return { handle, stopped, stop, start, register };
}
