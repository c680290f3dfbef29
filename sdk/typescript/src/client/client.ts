import { Connection, openTransport, type Transport } from "./connection.js";
import { type Contract, type SchemaInput, type SchemaOutput, specOf } from "./contract.js";
import { describeRun, queryString, type RunDescription, type RunStatus } from "./descriptions.js";
import { decryptDescription } from "./encrypted-parts.js";
import { BadValue } from "./errors.js";
import { publish, type PublishOptions } from "./events.js";
import { childSpec, type ChildTask, TaskHandle } from "./handle.js";
import { Hooks, type Logger, type Middleware } from "./hooks.js";
import { type EncryptionKeys, loadKeyring } from "./keyring.js";
import { type PauseTarget, readPaused, setPaused } from "./pausing.js";
import { relay } from "./relay.js";
import { findRun, Run } from "./run.js";
import type { TokenSource } from "./run-token.js";
import {
  deleteSchedule,
  listSchedules,
  putSchedule,
  type ScheduleDescription,
  type ScheduleOptions,
} from "./schedules.js";
import { checkOptions } from "./values.js";

/** Options of a `Client`. */
export interface ClientOptions {
  /** The server's API token. */
  token?: string;
  /** Encrypts the values that are stored, as in `[["k2", newKey], ["k1", oldKey]]`. Defaults to `FF_ENCRYPTION_KEYS`. */
  encryptionKeys?: EncryptionKeys;
  /** Defaults to `console`. */
  logger?: Logger;
  /** Defaults to the global `fetch`. */
  fetch?: typeof fetch;
}

/** Options of `client.run`. */
export interface RunAccess {
  token?: TokenSource;
}

/** Selects runs. A run must match all fields. */
export interface RunFilter {
  task?: string;
  status?: RunStatus | readonly RunStatus[];
  tags?: Record<string, string>;
  /** The ID of a run, or `"none"` for runs without a parent. */
  parent?: string;
  queue?: string;
  key?: string;
  /** `true` selects only dismissed runs, and `false` omits them. */
  dismissed?: boolean;
  /** The most runs to return. By default there is no limit. */
  limit?: number;
}

/** The result of `countRuns`. */
export interface RunCounts {
  /** Statuses without runs are omitted. */
  byStatus: Partial<Record<RunStatus, number>>;
  /** The statuses whose count is a lower bound, because the server stopped counting. */
  more: RunStatus[];
}

const FILTERS = ["task", "status", "tags", "parent", "queue", "key", "dismissed"];

function filterQuery({ status, tags = {}, dismissed, ...rest }: Omit<RunFilter, "limit">) {
  const tag = Object.entries(tags).map((pair) => pair.join("="));
  return { ...rest, tag, dismissed: dismissed?.toString(), status: status && [status].flat().join(",") };
}

/** Submits, signals and reads runs. It needs only `fetch`. Import it from `flowfabric/client` outside Node. */
export class Client {
  /** @internal */
  readonly connection: Connection;

  constructor(url: string, options?: ClientOptions);
  /** @internal */
  constructor(server: string | Transport, options?: ClientOptions);
  constructor(server: string | Transport, options: ClientOptions = {}) {
    const transport = typeof server === "object" ? server : openTransport(server, options.token, options.fetch);
    this.connection = new Connection(transport, new Hooks(options.logger), loadKeyring(options.encryptionKeys));
  }

  /** Refers to a task that is defined elsewhere, by contract or name. The fields of `Input` are a Python task's named arguments. */
  remote<I, R, S, E>(contract: Contract<I, R, S, E>): TaskHandle<SchemaInput<I>, SchemaOutput<R>, S, SchemaOutput<E>>;
  remote<Input = unknown, Result = unknown>(name: string): TaskHandle<Input, Result>;
  remote(task: string | Contract): unknown {
    return new TaskHandle<unknown, unknown, unknown>(
      typeof task === "string" ? { name: task } : specOf(task),
      this.connection,
    );
  }

  /** Returns the newest run with that key or ID, or undefined if there is none. */
  find<Result = unknown>(keyOrId: string): Promise<Run<Result> | undefined> {
    return findRun(this.connection, keyOrId);
  }

  /** Refers to a run by its ID, without a request. With a `token` from `run.token()`, it needs no API token. */
  run<I, R, S, E>(
    contract: Contract<I, R, S, E>,
    id: string,
    options?: RunAccess,
  ): Run<SchemaOutput<R>, S, SchemaOutput<E>>;
  run<Result = unknown>(id: string, options?: RunAccess): Run<Result>;
  run(first: string | Contract, second?: string | RunAccess, third?: RunAccess): unknown {
    const [spec, id, options] = typeof first === "string" ? [undefined, first, second] : [specOf(first), second, third];
    if (typeof id !== "string") throw new BadValue("id", "it is missing", "pass the ID of a run");
    return new Run<unknown, unknown>(this.connection, id, { spec, token: (options as RunAccess | undefined)?.token });
  }

  /**
   * Publishes an event, and resolves with its ID once it is stored. It starts, wakes and cancels runs through `on`,
   * `task.listen` and `cancelOn`. A replay of a handler doesn't publish the event again.
   */
  publish(name: string, value?: unknown, options: PublishOptions = {}): Promise<string> {
    return publish(this.connection, name, value, options);
  }

  /** Yields the matching runs, newest first. */
  async *runs(filter: RunFilter = {}): AsyncGenerator<RunDescription> {
    checkOptions(filter, [...FILTERS, "limit"]);
    const { limit = Infinity, ...rest } = filter;
    const query = filterQuery(rest);
    let after: string | undefined;
    for (let left = limit; left !== 0;) {
      const path = `/v1/runs${queryString({ ...query, after, limit: String(Math.min(left, 200)) })}`;
      const page = await this.connection.call<{ runs: object[]; next?: string }>({ path });
      for (const run of page.runs) yield describeRun(await decryptDescription(this.connection.keys, run));
      if (!page.next) return;
      [after, left] = [page.next, left - page.runs.length];
    }
  }

  /** Counts the matching runs by status. A backlog is counted in full if you filter by status, task or queue. */
  async countRuns(filter: Omit<RunFilter, "limit"> = {}): Promise<RunCounts> {
    checkOptions(filter, FILTERS);
    const path = `/v1/counts${queryString(filterQuery(filter))}`;
    const { counts, more } = await this.connection.call<{ counts: RunCounts["byStatus"]; more: RunStatus[] }>({ path });
    return { byStatus: counts, more };
  }

  /** Pauses a queue, task or schedule. Runs that are executing continue, and submissions are still accepted. */
  pause(target: PauseTarget): Promise<void> {
    return setPaused(this.connection, target, true);
  }

  /** Resumes a queue, task or schedule. */
  resume(target: PauseTarget): Promise<void> {
    return setPaused(this.connection, target, false);
  }

  /** Returns whether a queue, task or schedule is paused. */
  isPaused(target: PauseTarget): Promise<boolean> {
    return readPaused(this.connection, target);
  }

  /** Starts a run of a schedule now, even if the schedule is paused or its previous run is unfinished. */
  async runSchedule<Result = unknown>(name: string): Promise<Run<Result>> {
    type Started = { Created: { execution_id: string } };
    const started = await this.connection.post<Started>("/v1/ops/run_schedule", { name });
    return this.run<Result>(started.Created.execution_id);
  }

  /**
   * Creates or replaces a schedule at run time, such as one for each user. Deploys never change it. If `cron` and `zone`
   * are unchanged, it keeps its next time. A paused schedule stays paused.
   */
  async schedule<I, R>(
    name: string,
    cron: string,
    task: ChildTask<I, R>,
    input: NoInfer<I>,
    options: ScheduleOptions = {},
  ): Promise<void> {
    this.#checkUndeclared(name);
    await putSchedule(this.connection, { name, cron, spec: childSpec(task), input }, options);
  }

  /** Deletes a schedule, and returns whether it existed. Its runs are not affected. */
  async unschedule(name: string): Promise<boolean> {
    this.#checkUndeclared(name);
    return deleteSchedule(this.connection, name);
  }

  /** Yields the store's schedules by name, including those that tasks declare. */
  async *schedules(filter: { task?: string | { readonly name: string } } = {}): AsyncGenerator<ScheduleDescription> {
    checkOptions(filter, ["task"]);
    yield* listSchedules(this.connection, typeof filter.task === "object" ? filter.task?.name : filter.task);
  }

  /** @internal */
  protected declaresSchedule?(name: string): boolean;

  #checkUndeclared(name: string): void {
    if (!this.declaresSchedule?.(name)) return;
    throw new BadValue("name", `a task declares the schedule "${name}"`, "change it in the task, or use another name");
  }

  /** Answers a browser's request for a run's status or stream, if it has that run's token. Use it as a GET route. */
  relay(request: Request): Promise<Response> {
    return relay(this.connection, request);
  }

  /** Adds middleware around every submission, invocation and step attempt. The first one added is the outermost. */
  use(middleware: Middleware): void {
    this.connection.hooks.middleware.push(middleware);
  }
}
