import { setMaxListeners } from "node:events";
import { hostname } from "node:os";
import type { Connection } from "./client/connection.js";
import { type Duration, milliseconds, optionalMs } from "./client/duration.js";
import { checkCount, checkOptions, FlowFabricError } from "./client/errors.js";
import { withField } from "./client/json.js";
import type { Definition } from "./definition.js";
import { isDead, processIdentity } from "./platform.js";
import { Dispatcher, type Settings } from "./runtime/dispatcher.js";
import { startHeartbeat } from "./runtime/heartbeat.js";
import { joinProcess } from "./runtime/process.js";
import { type Call, WAIT_MS } from "./runtime/protocol.js";
import type { Server } from "./server.js";

const VERSION = "0.2.0";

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
  /** Set it to false to keep SIGTERM and SIGINT from stopping the worker. */
  handleSignals?: boolean;
}

export type Catalog = { name?: string; tasks: Map<string, Definition>; limits: Map<string, object> };
type Registered = { warnings?: string[]; neighbors?: { worker: string; pid?: number; process_start?: string }[] };

/** Executes runs in this process, and keeps the process alive until it is stopped. */
export class Worker {
  /** The ID that `ff workers` and the console show. */
  readonly id = `${hostname().replace(/\s/g, "").slice(0, 200)}/${process.pid}/${crypto.randomUUID().slice(0, 8)}`;
  /** Resolves once the worker has stopped, for example after SIGTERM. */
  readonly stopped: Promise<void>;
  readonly #settings: Settings;
  readonly #connection: Connection;
  readonly #catalog: Catalog;
  readonly #closed = new AbortController();
  #dispatcher?: Dispatcher;
  #requestStop!: (graceMs: number) => void;
  #cleanUp?: () => Promise<unknown>;

  /** @internal */
  constructor(connection: Connection, catalog: Catalog, options: WorkerOptions) {
    checkOptions(options, ["concurrency", "queues", "lease", "grace", "handleSignals"]);
    setMaxListeners(0, this.#closed.signal);
    this.#connection = connection;
    this.#catalog = catalog;
    this.#settings = {
      queues: options.queues?.length ? options.queues : undefined,
      concurrency: checkCount(options.concurrency ?? 100, "concurrency", 1, 10_000),
      leaseMs: checkCount(milliseconds(options.lease ?? "15s", "lease"), "lease", 1000, 86_400_000),
      graceMs: milliseconds(options.grace ?? "30s", "grace"),
    };
    this.stopped = new Promise<number>((resolve) => (this.#requestStop = resolve)).then((ms) => this.#drain(ms));
  }

  /** Stops claiming runs and waits for the running ones. After `grace`, it releases them to other workers. */
  async stop(options: { grace?: Duration } = {}): Promise<void> {
    this.#requestStop(optionalMs(options.grace, "grace") ?? this.#settings.graceMs);
    await this.stopped;
  }

  /** @internal */
  async start(handlesSignals = true): Promise<void> {
    const { hooks, transport } = this.#connection;
    const { tasks } = this.#catalog;
    const server = transport as Server;
    await this.register();
    const address = await server.address();
    this.#closed.signal.throwIfAborted();
    const heartbeat = startHeartbeat(address, this.id, this.#settings.leaseMs);
    heartbeat.on("error", (error) => hooks.warn(`the heartbeat thread has failed: ${String(error)}`));
    heartbeat.on("message", () => void this.register().catch(() => undefined));
    const onJoin = (address: object) => heartbeat.postMessage({ address });
    server.onJoin.add(onJoin);
    const queues = String(this.#settings.queues);
    const leaveProcess = joinProcess({ store: server.name, queues, tasks, handlesSignals, stop: () => this.stop() });
    this.#cleanUp = () => {
      server.onJoin.delete(onJoin);
      return heartbeat.terminate().finally(leaveProcess);
    };
    this.#dispatcher = new Dispatcher(this.#call, hooks, tasks, this.#settings, heartbeat);
    this.#dispatcher.restartClaim();
  }

  /** @internal */
  async register(): Promise<void> {
    const { concurrency: slots, leaseMs: lease_ms, queues } = this.#settings;
    const origin = { host: hostname(), pid: process.pid, sdk: `typescript/${VERSION}`, ...processIdentity() };
    const tasks = [...this.#catalog.tasks.values()].map(({ fields }) => fields);
    const limits = [...this.#catalog.limits.values()];
    const fields = { protocol: 1, ...origin, slots, lease_ms, queues, app: this.#catalog.name, tasks, limits };
    const nameTask = (error: unknown) => {
      if (!(error instanceof FlowFabricError)) throw error;
      const [, index, option] = /^tasks\[(\d+)\]\.(.+)/.exec(error.field) ?? [];
      const task = tasks[Number(index)];
      throw task ? new FlowFabricError(`${option} of task "${task.name}": ${error.message}`, error) : error;
    };
    const { warnings = [], neighbors = [] } = await this.#call<Registered>("register", fields).catch(nameTask);
    for (const warning of warnings) this.#connection.hooks.warn(warning);
    for (const { worker } of neighbors.filter(isDead)) await this.#call("leave", { worker, crashed: true });
    this.#dispatcher?.restartClaim();
  }

  readonly #call: Call = (route, fields, signal = this.#closed.signal, commands) => {
    const body = withField(
      JSON.stringify(route === "steps" ? fields : { worker: this.id, ...fields }),
      "commands",
      commands,
    );
    return this.#connection.call({ path: `/v1/worker/${route}`, body, signal, waitMs: WAIT_MS, persist: true });
  };

  async #drain(graceMs: number): Promise<void> {
    await this.#dispatcher?.drain(graceMs);
    this.#closed.abort();
    await this.#cleanUp?.();
    if (this.#dispatcher) await this.#call("leave", {}, AbortSignal.timeout(2000)).catch(() => undefined);
  }
}
