import { DefinedTask } from "./after-failure.js";
import { Checker } from "./check/checker.js";
import type { CheckOptions, CheckResult } from "./check/types.js";
import { Client, type ClientOptions } from "./client/client.js";
import {
  type AnySignals,
  type Contract,
  CONTRACT_OPTIONS,
  type SchemaInput,
  type SchemaOutput,
} from "./client/contract.js";
import { BadValue } from "./client/errors.js";
import type { PublishOptions } from "./client/events.js";
import { TaskHandle } from "./client/handle.js";
import type { FailedAttempt } from "./client/hooks.js";
import type { RunDefaults } from "./client/run-options.js";
import { checkOptions, type Duration, encode, milliseconds, type Schema } from "./client/values.js";
import type { Stored, ValueMode } from "./client/values.js";
import { checkStrict, checkTaskDefaults, defaultsOfBatch, define, type Definition } from "./definition.js";
import { serveIsolated } from "./isolation/host.js";
import type { Channel } from "./isolation/messages.js";
import { createLifespan, type Lifespan } from "./lifespan.js";
import type { BatchOptions, LimitOptions, TaskDefaults, TaskOptions } from "./options.js";
import { callingModule, Origins } from "./origins.js";
import { scopes } from "./runtime/scope.js";
import { Server } from "./server.js";
import type { BatchTask, Task } from "./task.js";
import type { ClientCertificate } from "./tls.js";
import { type Catalog, createWorker, type Worker, type WorkerOptions } from "./worker.js";

/** Options of an `App`. */
export interface AppOptions extends Pick<ClientOptions, "logger" | "encryptionKeys"> {
  /** With a name, the schedules and `on` of a task that you remove end ten minutes after its last worker stops. */
  name?: string;
  /** @deprecated This option has no effect. */
  strict?: 1;
  /** Options for all tasks. A task's own value replaces the default, even if it is 0 or `undefined`. */
  taskDefaults?: TaskDefaults;
  /** The API token for an `http(s)://` store. Defaults to `FF_API_TOKEN`. */
  token?: string;
  /** Presented to an `https://` store that requires mutual TLS. */
  clientCertificate?: ClientCertificate;
}

/** Without a schema, nothing converts the input back, so its type must survive JSON. */
type Unchanged<Input, V = "json"> = Input extends Stored<Input, V> ? Input : Input & Stored<Input, V>;
type Submitted<S, Input, V> = S extends Schema<infer Raw, unknown> ? Raw : Unchanged<Input, V>;
type Received<S, Input> = S extends Schema<unknown, infer Parsed> ? Parsed : Input;
type Returned<S, Result, V> = S extends Schema<unknown, infer Parsed> ? Parsed : Stored<Awaited<Result>, V>;
type Allowed<S> = S extends Schema<infer Raw, unknown> ? Raw | PromiseLike<Raw> : unknown;
type Derived<Input> = { defaults?: (input: Input) => RunDefaults };
type ContractHandler<I, R, S, E, V> = (task: Task<S, SchemaInput<E>, V>, input: SchemaOutput<I>) => Allowed<R>;
type ContractHandle<I, R, S, E, V> = DefinedTask<SchemaInput<I>, SchemaOutput<R>, S, SchemaOutput<E>, V>;
type BatchHandler<Item, Result> = (task: BatchTask, items: Item[]) => Promise<Result[] | void> | Result[] | void;

/** Defines tasks, submits runs and starts workers. It connects on first use, and keeps no process alive. */
export class App extends Client {
  readonly #catalog: Catalog;
  readonly #taskDefaults: TaskDefaults;
  readonly #origins = new Origins();
  readonly #workers = new Set<ReturnType<typeof createWorker>>();
  /** @internal Resolves once the running workers have registered the latest tasks and limits. */
  registered: Promise<unknown> = Promise.resolve();

  /** `store` is a SQLite file, a `postgres://` or `valkey://` URL, or the `http(s)://` URL of an ff-server. */
  constructor(store: string, options: AppOptions = {}) {
    checkOptions(options, ["name", "strict", "taskDefaults", "token", "clientCertificate", "logger", "encryptionKeys"]);
    checkStrict(options.strict);
    super(new Server(store, options.token ?? process.env.FF_API_TOKEN, {}, options.clientCertificate), options);
    (this.connection.transport as Server).onWarning = (message) => this.connection.hooks.warn(message);
    this.#catalog = { app: options.name, tasks: new Map(), limits: new Map() };
    this.#taskDefaults = options.taskDefaults ? checkTaskDefaults(options.taskDefaults, this.connection.keys) : {};
    this.connection.currentRunId = () => scopes.getStore()?.task.id;
    this.connection.whileWaiting = (wait) => {
      const run = scopes.getStore()?.run;
      return run ? run.host.lendSlot(run, wait) : wait();
    };
  }

  /** Defines a task. The types of its input and result come from a contract, from schemas or from the handler. */
  task<I, R, S, E, V>(
    contract: Contract<I, R, S, E, V>,
    handler: NoInfer<ContractHandler<I, R, S, E, V>>,
  ): ContractHandle<I, R, S, E, V>;
  task<I, R, S, E, V>(
    contract: Contract<I, R, S, E, V>,
    options: TaskOptions,
    handler: NoInfer<ContractHandler<I, R, S, E, V>>,
  ): ContractHandle<I, R, S, E, V>;
  task<Input = void, Result = void>(
    name: string,
    handler: (task: Task, input: Input) => Result,
  ): DefinedTask<Unchanged<Input>, Stored<Awaited<Result>, "json">>;
  task<
    Input = void,
    Result = void,
    S extends Schema | undefined = undefined,
    R extends Schema | undefined = undefined,
    V extends ValueMode = "json",
  >(
    name: string,
    options: TaskOptions & { input?: S; result?: R; values?: V } & Derived<Submitted<S, Input, NoInfer<V>>>,
    handler: (
      task: Task<AnySignals, unknown, NoInfer<V>>,
      input: Received<S, Input>,
    ) => R extends Schema ? Allowed<R> : Result,
  ): DefinedTask<Submitted<S, Input, V>, Returned<R, Result, V>, AnySignals, unknown, V>;
  task(task: string | Contract, options: object, handler?: unknown): unknown {
    return this.#add(task, handler ? options : {}, handler ?? options, false);
  }

  /** Defines a task whose handler gets the inputs of several runs. It may return a result or an `Error` for each. */
  batch<I, R, S, E, V>(
    contract: Contract<I, R, S, E, V>,
    options: BatchOptions,
    handler: NoInfer<BatchHandler<SchemaOutput<I>, SchemaInput<R> | Error>>,
  ): ContractHandle<I, R, S, E, V>;
  batch<Item, Result = void, S extends Schema | undefined = undefined, V extends ValueMode = "json">(
    name: string,
    options: BatchOptions & { input?: S; values?: V } & Derived<Submitted<S, Item, NoInfer<V>>>,
    handler: BatchHandler<Received<S, Item>, Result>,
  ): DefinedTask<Submitted<S, Item, V>, Stored<Exclude<Result, Error>, V>, AnySignals, unknown, V>;
  batch(task: string | Contract, options: object, handler: unknown): unknown {
    return this.#add(task, options, handler, true);
  }

  /** The tasks that this app defines, by name. */
  get tasks(): ReadonlyMap<string, TaskHandle> {
    return new Map([...this.#catalog.tasks].map(([name, { spec }]) => [name, new TaskHandle(spec, this.connection)]));
  }

  /**
   * Defines a limit that tasks, runs and steps can name in `limits`. It takes effect when a worker starts. A run or step
   * that names a limit which has never been defined waits until you define it.
   */
  limit(name: string, options: LimitOptions): void {
    checkOptions(options, ["running", "open", "per", "each"]);
    encode(options, "options"); // rejects NaN, which would be sent as null and mean no limit
    const { running, open, per = {}, each } = options;
    for (const [bound, most] of Object.entries({ running, open })) {
      if (most === 0) throw new BadValue(bound, "must be at least 1, got 0", "omit the option for no limit");
    }
    const seconds = (size: string) => milliseconds(size as Duration, "per") / 1000;
    const windows = Object.entries(per).map(([size, most]) => `${seconds(size)}s=${most}`);
    const fields = { name: each ? `${name}:*` : name, running, open, per: windows.join() || undefined };
    this.#catalog.limits.set(fields.name, fields);
    this.#updateWorkers();
  }

  /** @internal A task that was defined after a worker started must be subscribed before the event is stored. */
  override async publish(name: string, value?: unknown, options?: PublishOptions): Promise<string> {
    await this.registered;
    return super.publish(name, value, options);
  }

  /** Calls `hook` after each failed attempt of a step or a run in this process. Its own errors are only logged. */
  onFailure(hook: (failure: FailedAttempt) => unknown): void {
    this.connection.hooks.onFailure.push(hook);
  }

  /** Starts a worker. It replaces a worker of this process with the same store, `queues` and a task in common. */
  async worker(options: WorkerOptions = {}): Promise<Worker> {
    const worker = createWorker(this.connection, this.#catalog, options);
    this.#workers.add(worker);
    void worker.stopped.then(() => this.#workers.delete(worker));
    await worker.start().catch((error: unknown) => worker.stop().then(() => Promise.reject(error)));
    return worker.handle;
  }

  /** Returns a worker for Next.js or NestJS. After SIGTERM, it finishes its runs before the framework shuts down. */
  lifespan(options: WorkerOptions = {}): Lifespan {
    return createLifespan((workerOptions) => this.worker(workerOptions), options);
  }

  /**
   * Replays the started, unfinished runs of this app's tasks, newest first, to learn which of them the local code would
   * break. No step function, hook or middleware is called, and nothing is written. Code outside steps does run, but its
   * submissions, events and signals are not sent. For a run that has no steps, only the input is checked.
   */
  check(options: CheckOptions = {}): Promise<CheckResult[]> {
    return this.checker().check(options);
  }

  /** @internal */
  checker(): Checker {
    return new Checker(this.connection, this.#catalog.tasks);
  }

  /** @internal The server checks this too, but knows a task's schedules only once they have been deployed. */
  protected override declaresSchedule(name: string): boolean {
    const task = String(name).replace(/#\d+$/, "");
    const declared = this.#catalog.tasks.get(task)?.fields.schedules ?? [];
    return declared.some((_, index) => name === (index ? `${task}#${index + 1}` : task));
  }

  /** @internal Makes this process execute the isolated runs of the worker that started it. */
  serveIsolated(channel: Channel): Promise<void> {
    return serveIsolated(channel, this.connection.hooks, this.#catalog.tasks);
  }

  /** Returns the URL of the web console. For an embedded server it contains a token, so keep it secret. */
  async consoleUrl(): Promise<string> {
    const { url } = this.connection.transport as Server;
    return url ? `${url}/` : (await this.connection.post<{ url: string }>("/v1/console", {})).url;
  }

  /** Stops the app's workers and closes its connections. An embedded server stops once no process uses it. */
  async close(): Promise<void> {
    await Promise.all([...this.#workers].map((worker) => worker.stop()));
    (this.connection.transport as Server).close();
  }

  /** Calls `close`, for `await using`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  /** A later definition comes from a hot reload and replaces the first. */
  #add(task: string | Contract, options: object, handler: unknown, isBatch: boolean): unknown {
    const { name, ...declared } = typeof task === "object" ? task : { name: task };
    const repeated = typeof task === "object" && CONTRACT_OPTIONS.find((option) => option in options);
    if (repeated) throw new BadValue(repeated, `the task "${name}" has a contract`, "set this option in the contract");
    const { keys } = this.connection;
    const defaults = isBatch ? defaultsOfBatch(this.#taskDefaults) : this.#taskDefaults;
    const merged = { ...defaults, ...options, ...declared };
    const definition = define(name, merged, handler as never, isBatch, keys);
    // eslint-disable-next-line @typescript-eslint/unbound-method -- it only marks a stack frame
    const module = callingModule(App.prototype[isBatch ? "batch" : "task"]);
    const warning = this.#origins.record(name, module, String(handler), this.#workers.size > 0);
    if (warning) this.connection.hooks.warn(warning);
    if (definition.fields.on && definition.spec.defaults) {
      const problem = `task ${name} has both "on" and "defaults", but defaults don't apply to the runs that events start`;
      this.connection.hooks.warn(`${problem}. Subscribe another task that submits ${name} in a step.`);
    }
    if (definition.fields.retention_ms === 0) {
      const problem = `task ${name} has a retention of 0, which selects the server's default`;
      this.connection.hooks.warn(`${problem}. To delete runs sooner, use a duration such as "1s".`);
    }
    this.#install(definition);
    return new DefinedTask(definition, this.connection, (changed) => this.#install(changed));
  }

  #install(definition: Definition): void {
    this.#catalog.tasks.set(definition.name, definition);
    this.#updateWorkers();
  }

  /** Definitions that are made together are registered together, by the last update. */
  #updateWorkers(): void {
    if (this.#workers.size === 0) return;
    const update = () => Promise.all(this.registered === latest ? [...this.#workers].map((one) => one.register()) : []);
    const warn = (error: unknown) => this.connection.hooks.warn(`cannot register the new tasks: ${String(error)}`);
    const latest: Promise<unknown> = (this.registered = this.registered.then(update).catch(warn));
  }
}
