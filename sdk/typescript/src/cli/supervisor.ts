// Keeps the worker processes of `flowfabric work` running. It never loads the user's code, so nothing can block it.

import { type ChildProcess, fork, type StdioOptions } from "node:child_process";
import { dirname, join, relative } from "node:path";
import { runtimeOptions } from "../app-module.js";
import { pause } from "../client/connection.js";
import type { HealthAddress } from "../runtime/probes.js";
import { REPEAT_WINDOW_MS } from "../runtime/process.js";
import { MAX_TIMER_MS } from "../runtime/timers.js";
import { Server } from "../server.js";
import { say } from "./command.js";
import { onLauncherExit } from "./launcher.js";
import { CONFIG_STATUS, type Job, type Order, type Report } from "./messages.js";
import { SupervisorProbes } from "./probes.js";
import { Sources } from "./sources.js";

export type WorkPlan = { job: Job; processes: number; graceMs: number; health?: HealthAddress };

type Ending = { status: number | null; signal: string | null; hasStarted: boolean; isRetired: boolean; isIdle?: true };

const POLL_MS = 300;
const RELOAD_GRACE_MS = 1000;
const RESTART_INTERVAL_MS = 1000;
/** After its grace period, a process still has to release its runs. If it takes longer, it is blocked. */
const KILL_DELAY_MS = 10_000;

export class Supervisor {
  /** Each resolves when its process has exited. */
  readonly #children = new Map<ChildProcess, Promise<unknown>>();
  readonly #sources = new Sources();
  readonly #probes = new SupervisorProbes();
  readonly #runtimeOptions: string[];
  /** Aborted when the current processes must stop, to exit or to reload. */
  #generation = new AbortController();
  /** Set once the command must exit. */
  #status?: number;
  #firstSignalAt?: number;
  #hasWorked = false;
  #idleProcesses = 0;
  #consoleUrl?: string;
  /** Keeps the embedded server and its console running while a worker process is replaced. */
  #embedded?: Server;

  constructor(private readonly plan: WorkPlan) {
    this.#runtimeOptions = runtimeOptions(plan.job.module);
  }

  /** Resolves with the command's exit status. */
  async run(): Promise<number> {
    if (this.plan.health) await this.#probes.listen(this.plan.health);
    for (const signal of ["SIGTERM", "SIGINT"]) process.on(signal, () => this.#onSignal());
    onLauncherExit(() => this.#exit(0));
    while (this.#status === undefined) {
      const { signal } = (this.#generation = new AbortController());
      this.#sources.clear();
      this.#idleProcesses = 0;
      const places = Array.from({ length: this.plan.processes }, () => this.#keepRunning(signal));
      await Promise.all([...places, this.plan.job.reload && this.#watchSources(signal)]);
      await Promise.all(this.#children.values());
    }
    this.#embedded?.close();
    return this.#status;
  }

  #onSignal(): void {
    this.#firstSignalAt ??= performance.now();
    if (performance.now() - this.#firstSignalAt < REPEAT_WINDOW_MS) return this.#exit(0);
    this.#status = 1;
    for (const child of this.#children.keys()) child.kill("SIGKILL");
  }

  #onIdle(): void {
    say(`a worker process was idle for ${this.plan.job.options.exitWhenIdle}, exiting`);
    if (++this.#idleProcesses === this.plan.processes) this.#exit(0);
  }

  #exit(status: number): void {
    this.#status ??= status;
    this.#probes.isDraining = true;
    this.#stopGeneration(this.plan.graceMs);
  }

  #stopGeneration(graceMs: number): void {
    if (this.#generation.signal.aborted) return;
    this.#generation.abort();
    for (const child of this.#children.keys()) {
      child.send({ type: "stop", graceMs } satisfies Order, () => undefined);
      setTimeout(() => child.kill("SIGKILL"), Math.min(graceMs + KILL_DELAY_MS, MAX_TIMER_MS)).unref();
    }
  }

  async #watchSources(signal: AbortSignal): Promise<void> {
    this.#sources.add(this.plan.job.module.file);
    for (; !signal.aborted; await pause(POLL_MS, signal)) {
      const changed = this.#sources.findChange();
      if (!changed) continue;
      say(`${relative(".", changed)} has changed, restarting`);
      this.#hasWorked = false;
      this.#stopGeneration(RELOAD_GRACE_MS);
    }
  }

  #watchProject(): void {
    for (const folder of new Set([dirname(this.plan.job.module.file), process.cwd()])) this.#sources.addFolder(folder);
  }

  /** Replaces one process whenever it ends. If no process has ever started its worker, another one won't either. */
  async #keepRunning(stopping: AbortSignal): Promise<void> {
    while (!stopping.aborted) {
      const earliestRestart = performance.now() + RESTART_INTERVAL_MS;
      const { status, signal, hasStarted, isRetired, isIdle } = await this.#runProcess();
      if (stopping.aborted || isRetired) continue;
      if (isIdle) return this.#onIdle();
      if (!hasStarted && !signal && !this.#hasWorked) {
        if (!this.plan.job.reload || status === CONFIG_STATUS) return this.#exit(1);
        this.#watchProject();
        return say("the worker could not start, waiting for a source file to change");
      }
      this.#probes.noteCrash();
      // Ctrl-C reaches the worker processes too, so this process may be about to receive it.
      await pause(Math.max(50, earliestRestart - performance.now()), stopping);
      const cause = signal ? `was killed by ${signal}` : `exited with status ${status}`;
      if (!stopping.aborted) say(`a worker process ${cause}, starting a replacement`);
    }
  }

  /** Resolves when the process exits, or after the grace period if its last runs keep a retiring process busy. */
  #runProcess(): Promise<Ending> {
    const program = join(__dirname, "worker-process.js");
    const stdio: StdioOptions | undefined = this.plan.health && ["inherit", "inherit", "inherit", "ipc", "pipe"];
    const child = fork(program, [JSON.stringify(this.plan.job)], { execArgv: this.#runtimeOptions, stdio });
    if (stdio && child.pid) this.#probes.watch(child);
    const ending: Ending = { status: null, signal: null, hasStarted: false, isRetired: false };
    const exited = new Promise<Ending>((resolve) => {
      const finish = (status: number | null, signal: string | null) => {
        this.#children.delete(child);
        resolve({ ...ending, status, signal });
      };
      child.on("close", finish).on("error", (error) => {
        say(`cannot control a worker process: ${error.message}`);
        if (child.pid === undefined) finish(1, null);
      });
    });
    this.#children.set(child, exited);
    return new Promise((resolve) => {
      void exited.then(resolve);
      child.on("message", (report: Report) => {
        if (report.type === "source" && report.file) this.#sources.add(report.file, report.modified);
        else if (report.type === "source") this.#watchProject();
        else if (report.type === "idle") ending.isIdle = true;
        else if (report.type === "started") {
          ending.hasStarted = true;
          this.#onStart(report);
        } else if (report.type === "retiring") {
          ending.isRetired = true;
          say(`worker process ${child.pid} ${report.reason}, replacing it`);
          setTimeout(resolve, Math.min(this.plan.graceMs, MAX_TIMER_MS), ending).unref();
        }
      });
    });
  }

  #onStart({ tasks, consoleUrl, embedded }: Report & { type: "started" }): void {
    this.#hasWorked = true;
    if (embedded?.store !== this.#embedded?.store) {
      this.#embedded?.close();
      this.#embedded = embedded && new Server(embedded.store, undefined, embedded.env);
      this.#embedded?.address().catch(() => undefined); // the worker processes report the store's problems
    }
    const queues = this.plan.job.options.queues?.join(", ");
    const limit = queues ? `, taking runs only from the queues: ${queues}` : "";
    say(`${tasks.join(", ") || "no tasks"} (worker started)${limit}`);
    if (consoleUrl !== this.#consoleUrl) say(`console: ${(this.#consoleUrl = consoleUrl)}`);
  }
}
