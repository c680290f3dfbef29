// The isolated processes of a worker. They are started when runs need them, reused, and replaced at their limits.

import { availableParallelism } from "node:os";
import { type AppModule, isolatedProgram, runtimeOptions } from "../app-module.js";
import { BadValue } from "../client/errors.js";
import { type Host, RELEASE_DELAY_MS } from "../runtime/invocation.js";
import { exceededLimit, type ProcessLimits } from "../runtime/recycling.js";
import { clearTimeout, now, setTimeout } from "../runtime/timers.js";
import { IsolatedProcess, type ProcessOwner } from "./isolated-process.js";
import type { Job } from "./isolated-run.js";
import type { Terms } from "./messages.js";

/** An invocation is long if it takes this time, and half as long as starting a process. */
const LONG_MS = 50;
/** A process that isn't idle this long after its invocation has finished occupies a slot. */
const LINGER_MS = 250;
const IDLE_MS = 60_000;

export type PoolOptions = { module?: AppModule; limits: ProcessLimits };

export class ProcessPool implements ProcessOwner {
  readonly #all = new Set<IsolatedProcess>();
  /** With the time at which each was started. */
  readonly #starting = new Map<IsolatedProcess, number>();
  /** The most recently used is last. */
  #idle: { process: IsolatedProcess; since: number }[] = [];
  #waiting: { job: Job; since: number }[] = [];
  readonly #cwd = process.cwd();
  #startupMs = 0;
  #freedAt = 0;
  /** A moving average. */
  #invocationMs = 0;
  #growthTimer?: NodeJS.Timeout;
  #isStopping = false;
  #onFirstReady?: () => void;

  /** `onChange` receives the IDs of all processes whenever one starts or exits. */
  constructor(
    private readonly host: Host,
    private readonly options: PoolOptions,
    private readonly slots: number,
    private readonly onChange: (pids: number[]) => void,
  ) {}

  /** The processes that hold no lease, and are still running abandoned steps. */
  get lingering(): number {
    let count = 0;
    for (const { endedAt = Infinity } of this.#all) if (now() - endedAt > LINGER_MS) count++;
    return count;
  }

  /** Starts the first process, and throws unless its module defines the isolated tasks. */
  async start(names: string[]): Promise<void> {
    const first = this.#startProcess(names[0]!);
    await Promise.race([first.exited, new Promise<void>((resolve) => (this.#onFirstReady = resolve))]);
    const missing = names.find((name) => !first.tasks?.has(name));
    if (missing === undefined || this.#isStopping) return;
    const { file } = this.options.module!;
    if (!first.tasks) throw new BadValue("module", `a process cannot load ${file}: ${first.failure}`, "", "config");
    const advice = "make that module import the file that defines the task";
    throw new BadValue("module", `the app in ${file} has no task "${missing}"`, advice, "config");
  }

  run(job: Job): void {
    // A run that has timed out can be claimed again before the worker hears that its lease is lost.
    const ids = new Set(job.map(({ claim }) => claim.run));
    for (const other of this.#all) for (const run of other.job ?? []) if (ids.has(run.claim.run)) run.lose();
    this.#waiting.push({ job, since: now() });
    this.#assign();
  }

  /** One process stays, so that the next run doesn't wait for a start. */
  stopIdleProcesses(): void {
    while (this.#idle.length > 1 && now() - this.#idle[0]!.since > IDLE_MS) this.#idle.shift()!.process.askToExit();
  }

  /** The runs must have been released. Failure hooks and exit handlers get `atMostMs`. */
  async stop(atMostMs: number): Promise<void> {
    this.#isStopping = true;
    clearTimeout(this.#growthTimer);
    for (const { process } of this.#idle.splice(0)) process.askToExit();
    for (const process of this.#starting.keys()) process.kill();
    const timer = setTimeout(() => this.#all.forEach((process) => process.kill()), atMostMs);
    await Promise.all([...this.#all].map(({ exited }) => exited));
    clearTimeout(timer);
  }

  onIdle(process: IsolatedProcess): void {
    const startedAt = this.#starting.get(process);
    this.#starting.delete(process);
    if (startedAt === undefined) {
      this.#freedAt = now();
      this.#invocationMs += (now() - process.busySince - this.#invocationMs) / 8;
    } else this.#startupMs = now() - startedAt;
    this.#onFirstReady?.();
    const isSpent = exceededLimit(this.options.limits, process.invocations, () => process.residentBytes);
    if (isSpent || this.#isStopping) process.askToExit();
    else if (!process.isLeaving) this.#idle.push({ process, since: now() });
    if (isSpent && !this.#isStopping) this.#addProcess();
    this.#assign();
  }

  onExit(process: IsolatedProcess): void {
    this.#all.delete(process);
    this.#idle = this.#idle.filter((idle) => idle.process !== process);
    this.#reportPids();
    if (this.#starting.delete(process)) {
      const problem = `a process cannot load ${this.options.module?.file}: ${process.failure}`;
      for (const { job } of this.#waiting.splice(0)) this.#refuse(job, problem);
    }
    this.#assign();
  }

  #assign(): void {
    this.#waiting = this.#waiting.filter(({ job }) => job.some(({ outcome }) => !outcome));
    while (this.#waiting.length > 0 && this.#idle.length > 0) {
      const job = this.#waiting.shift()!.job.filter(({ outcome }) => !outcome) as Job;
      const { process } = this.#idle.pop()!;
      if (process.tasks?.has(job[0].claim.task)) process.run(job);
      else {
        process.askToExit(); // the module may have been edited since
        this.#refuse(job, `the app in ${this.options.module?.file} has no such task`);
      }
    }
    if (this.#waiting.length === 0 || this.#isStopping) return;
    this.#grow();
    this.#growthTimer ??= setTimeout(() => {
      this.#growthTimer = undefined;
      this.#assign();
    }, LONG_MS / 2);
  }

  /** Short runs share a few processes, because waiting for one takes less time than starting another. */
  #grow(): void {
    const usable = [...this.#all].filter(({ isLeaving, endLoan }) => !isLeaving && !endLoan).length;
    const cores = availableParallelism();
    const next = this.#waiting[this.#starting.size];
    if (!next || usable >= this.slots || this.#starting.size >= cores) return;
    const stalledMs = now() - Math.max(this.#freedAt, next.since);
    const isLong = Math.max(stalledMs, this.#invocationMs) > Math.max(LONG_MS, this.#startupMs / 2);
    const hasBacklog = now() - next.since > this.#startupMs && usable < 2 * cores;
    if (usable === this.#starting.size || isLong || hasBacklog) this.#addProcess();
  }

  #addProcess(): void {
    try {
      this.#startProcess(this.#waiting[0]?.job[0].claim.task ?? "");
    } catch (error) {
      for (const { job } of this.#waiting.splice(0)) this.#refuse(job, (error as Error).message);
    }
  }

  #startProcess(task: string): IsolatedProcess {
    const { module } = this.options;
    if (!module) {
      const problem = `the task "${task}" is isolated, so its processes need a module to import`;
      const advice =
        'name the file that exports your App, as in app.worker({ module: "tasks.js" }), or use flowfabric work';
      throw new BadValue("module", problem, advice, "config");
    }
    const terms: Terms = { module, graceMs: this.host.settings.graceMs, workerPid: process.pid };
    const words = [...runtimeOptions(module), isolatedProgram(module), JSON.stringify(terms)];
    const started = new IsolatedProcess(this.host, this, words, this.#cwd);
    this.#all.add(started);
    this.#starting.set(started, now());
    this.#reportPids();
    return started;
  }

  #reportPids(): void {
    this.onChange([...this.#all].flatMap(({ pid }) => pid ?? []));
  }

  #refuse(job: Job, problem: string): void {
    const { run, task } = job[0].claim;
    if (!job[0].outcome) this.host.hooks.warn(`run ${run} of task ${task} goes back to its queue: ${problem}`, true);
    for (const each of job) each.release(RELEASE_DELAY_MS);
  }
}
