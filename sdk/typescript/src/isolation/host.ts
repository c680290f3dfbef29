// Executes one invocation at a time inside an isolated process. All its requests go through the worker, so its commands
// share commits with those of other runs. isolated-process.ts has the other end of every message.

import { AsyncResource } from "node:async_hooks";
import type { Hooks } from "../client/hooks.js";
import { parseJson } from "../client/json.js";
import type { Definition } from "../definition.js";
import { endUndecryptable } from "../runtime/ending.js";
import { HistoryCache, stepId } from "../runtime/history.js";
import { type Command, type Host, Invocation, type Runs } from "../runtime/invocation.js";
import { invoke } from "../runtime/invoke.js";
import { containRejections } from "../runtime/process.js";
import type { Call, CommandResult } from "../runtime/protocol.js";
import { type RunningStep, RunningSteps } from "../runtime/running-steps.js";
import { Stragglers } from "../runtime/stragglers.js";
import { setImmediate, setInterval, setTimeout } from "../runtime/timers.js";
import { Watcher } from "../runtime/watcher.js";
import { WorkerKeys } from "../runtime/worker-keys.js";
import type { Channel, Order } from "./messages.js";

const TICK_MS = 250;
const POLL_MS = 10;

type Result = Order & { type: "result" };

/** Resolves when the worker asks the process to exit. */
export function serveIsolated(channel: Channel, hooks: Hooks, tasks: ReadonlyMap<string, Definition>): Promise<void> {
  const host = new IsolatedHost(channel, hooks, tasks);
  containRejections();
  return new Promise((exit) => {
    process.on("message", (text: string) => {
      const order = parseJson(text) as Order;
      if (order.type === "run") void host.execute(order);
      else if (order.type === "result") host.receive(order);
      else if (order.type === "shutdown") host.held.forEach((run) => run.noteShutdown(order.notice));
      else if (order.type === "timeOut") host.timeOut(order.id);
      else exit();
    });
    channel.report({ type: "ready", tasks: [...tasks.keys()] });
  });
}

class IsolatedHost implements Host {
  readonly held = new Map<string, Invocation>();
  readonly context = new AsyncResource("flowfabric.worker");
  readonly sender = { add: (command: Command) => this.#send(command) };
  readonly watcher = new Watcher(this);
  readonly endUndecryptable = endUndecryptable;
  readonly delayUndos = () => this.channel.report({ type: "delayUndos" });
  readonly histories = new HistoryCache();
  readonly runningSteps = { add: (step: RunningStep) => this.#noteStep(step) };
  readonly stragglers = new Stragglers();
  readonly settings: { graceMs: number };
  /** Those of the worker, because the module may have read other keys than the worker has registered. */
  keys!: WorkerKeys;
  readonly #watchdogNotes = new RunningSteps((page) => this.channel.share(page));
  readonly #callbacks = new Map<number, (result: Result) => void>();
  readonly #timeouts = new Map<string, () => void>();
  #lastId = 0;
  #openCommands = 0;
  #loans = 0;
  /** Set until the worker knows that this process is idle. */
  #clearRunNote?: () => void;

  constructor(
    private readonly channel: Channel,
    readonly hooks: Hooks,
    private readonly tasks: ReadonlyMap<string, Definition>,
  ) {
    this.settings = channel.terms;
    setInterval(() => this.running().forEach((run) => this.watcher.watch(run)), TICK_MS);
  }

  async execute({ claims, keys, shutdown }: Order & { type: "run" }): Promise<void> {
    this.keys ??= new WorkerKeys(keys);
    const runs = claims.map((claim) => new Invocation(claim, this.tasks.get(claim.task)!, this)) as Runs;
    for (const run of runs) this.held.set(run.claim.lease, run);
    if (shutdown) runs[0].noteShutdown(shutdown);
    const timeoutMs = Math.max(...claims.map(({ timeout_ms = Infinity }) => timeout_ms));
    this.#clearRunNote = this.#watchdogNotes.addRun(runs[0].claim.lease, timeoutMs);
    await runs[0].load();
    for (const run of runs) run.isLoaded = true;
    invoke(runs);
  }

  receive(result: Result): void {
    this.#callbacks.get(result.id)?.(result);
    this.#callbacks.delete(result.id);
  }

  readonly call: Call = <T>(route: string, fields: object, signal?: AbortSignal) =>
    new Promise<T>((resolve, reject) => {
      const abort = () => this.channel.report({ type: "abort", id });
      const id = this.#expect(({ value, error }) => {
        signal?.removeEventListener("abort", abort);
        if (error === undefined) resolve(value as T);
        else reject(new Error(error));
      });
      signal?.addEventListener("abort", abort);
      this.channel.report({ type: "call", id, route, fields });
    });

  running(): Invocation[] {
    return [...this.held.values()].filter(({ isLoaded, outcome }) => isLoaded && !outcome);
  }

  enforceTimeout(step: RunningStep, fields: object, timeOut: () => void): void {
    this.#timeouts.set(stepId(step), timeOut);
    this.channel.report({ type: "stepTimeout", id: stepId(step), fields });
  }

  timeOut(id: string): void {
    this.#timeouts.get(id)?.();
    for (const run of this.held.values()) run.releaseAtBoundary();
  }

  onTimeoutExtended(run: Invocation, byMs: number): void {
    if (run.outcome) return;
    this.#clearRunNote?.();
    this.#clearRunNote = this.#watchdogNotes.addRun(run.claim.lease, run.timeLeftMs);
    this.channel.report({ type: "extendTimeout", byMs });
  }

  onFirstStep(): void {
    this.channel.report({ type: "firstStep" });
  }

  /** Steps that may be undone continue, because the worker kills this process unless a handler waits for them. */
  onLeaseLost(run: Invocation): void {
    run.sparedCalls?.keep();
    void run.whenCallsAreOver().then(() => run.sparedCalls?.abort());
  }

  /** The worker kills this process for a lost lease, so a result that has just been rejected is sent again first. */
  forget({ claim: { lease } }: Invocation): void {
    setImmediate(() => {
      this.channel.report({ type: "lost", lease });
      this.held.delete(lease);
      this.#reportIfIdle();
    });
  }

  lendSlot<T>(run: Invocation, wait: () => Promise<T>): Promise<T> {
    if (run.outcome) return wait();
    if (this.#loans++ === 0) this.channel.report({ type: "lend", isLent: true });
    return wait().finally(() => --this.#loans === 0 && this.channel.report({ type: "lend", isLent: false }));
  }

  #expect(callback: (result: Result) => void): number {
    this.#callbacks.set(++this.#lastId, callback);
    return this.#lastId;
  }

  #send(command: Command): void {
    const ends = command.ends?.claim.lease;
    this.#openCommands++;
    const id = this.#expect(({ value }) => {
      this.#openCommands--;
      command.resolve(value as CommandResult);
      if (ends) this.held.delete(ends);
      if (ends) setImmediate(() => this.#reportIfIdle()); // by then, the failure hooks have started
    });
    this.channel.report({ type: "command", id, body: command.body, lease: command.lease, ends });
  }

  #noteStep(step: RunningStep): () => void {
    const clearNote = this.#watchdogNotes.add(step);
    this.channel.report({ type: "stepStarted", step, sentAt: Date.now() });
    return () => {
      clearNote();
      this.#timeouts.delete(stepId(step));
      // The worker may not know yet that the lease is lost, and must not take an abandoned step for a finished one.
      if (this.held.get(step.lease)?.isLost) return;
      this.channel.report({ type: "stepEnded", id: stepId(step) });
    };
  }

  #reportIfIdle(): void {
    if (this.held.size > 0 || !this.#clearRunNote) return;
    if (this.#openCommands + this.stragglers.size + this.hooks.active > 0) {
      return void setTimeout(() => this.#reportIfIdle(), POLL_MS);
    }
    this.#clearRunNote();
    this.#clearRunNote = undefined;
    this.watcher.request?.abort();
    this.channel.report({ type: "idle", residentBytes: process.memoryUsage.rss() });
  }
}
