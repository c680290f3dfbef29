// One isolated process, as its worker sees it. It relays the process's requests, and kills it when its work must stop.

import { type ChildProcess, spawn } from "node:child_process";
import type { Readable } from "node:stream";
import { parseJson, stringifyJson } from "../client/json.js";
import { reportFailure, stepTimeoutError } from "../runtime/failure.js";
import { stepId } from "../runtime/history.js";
import type { Host } from "../runtime/invocation.js";
import type { CommandResult } from "../runtime/protocol.js";
import { clock, type RunningStep } from "../runtime/running-steps.js";
import { clearTimeout, MAX_TIMER_MS, now, setImmediate, setTimeout } from "../runtime/timers.js";
import type { Job } from "./isolated-run.js";
import { type Order, type Report, REPORT_FD } from "./messages.js";
import { killTree } from "./process-tree.js";

/** For exit handlers and telemetry. */
const EXIT_MS = 5000;
/** Even without a grace period, the process needs a moment to report that it is idle. */
const MIN_GRACE_MS = 1000;

export interface ProcessOwner {
  onIdle(process: IsolatedProcess): void;
  onExit(process: IsolatedProcess): void;
}

type StepNote = { clear(): void; timer?: NodeJS.Timeout; timeoutFields?: object };

export class IsolatedProcess {
  /** The tasks that the module defines. Set once the process is ready. */
  tasks?: ReadonlySet<string>;
  /** Why the process could not start. */
  failure?: string;
  job?: Job;
  busySince = 0;
  /** When the job's last lease ended. The job's code may still be running. */
  endedAt?: number;
  invocations = 0;
  residentBytes = 0;
  /** The process has been killed or asked to exit. */
  isLeaving = false;
  /** Set while the job waits for another run and doesn't need its slot. */
  endLoan?: () => void;
  readonly exited: Promise<void>;
  readonly #child: ChildProcess;
  readonly #notes = new Map<string, StepNote>();
  readonly #calls = new Map<number, AbortController>();
  #killTimer?: NodeJS.Timeout;
  /** A step has timed out, so the process is killed as soon as its invocation ends. */
  #hasOverdueStep = false;
  #onJobOver?: () => void;

  /** `words` are the arguments of the runtime. */
  constructor(
    private readonly host: Host,
    private readonly owner: ProcessOwner,
    words: string[],
    cwd: string,
  ) {
    // A group of its own keeps Ctrl-C from the process. Windows kills a child that isn't detached with its parent.
    const options = { cwd, detached: process.platform !== "win32", windowsHide: true };
    this.#child = spawn(process.execPath, words, {
      ...options,
      stdio: ["ignore", "inherit", "inherit", "pipe", "ipc"],
    });
    this.#child.on("error", (error) => (this.failure ??= error.message));
    this.#child.on("exit", () => this.job && killTree(this.#child.pid!)); // subprocesses must not overlap with a retry
    readLines(this.#child.stdio?.[REPORT_FD] as Readable | undefined, (line) =>
      this.#handle(parseJson(line) as Report),
    );
    this.exited = new Promise((resolve) => {
      this.#child.on("close", (status, signal) => {
        this.#onClose(signal ? `was killed by ${signal}` : `exited with status ${status}`);
        resolve();
      });
    });
  }

  get pid(): number | undefined {
    return this.#child.pid;
  }

  run(job: Job): void {
    this.job = job;
    this.busySince = now();
    this.invocations++;
    const over = new Promise<void>((resolve) => (this.#onJobOver = resolve));
    for (const run of job) {
      run.onInterrupted = () => job.every(({ outcome }) => outcome) && this.#interrupt(job);
      run.noteAbandonedCall(over);
    }
    job[0].onShutdown = (notice) => this.job === job && this.#send({ type: "shutdown", notice });
    const claims = job.map(({ claim, timeLeftMs }) => {
      return claim.timeout_ms === undefined ? claim : { ...claim, timeout_ms: timeLeftMs };
    });
    const shutdown = job[0].handover.notice;
    this.#send({ type: "run", claims, keys: this.host.keys.entries(), shutdown });
  }

  /** Cleanup outlasts a lost lease, and so does a step that a failure handler waits for. */
  #interrupt(job: Job): void {
    const [{ isLost, steps, sparedCalls }] = job;
    if (isLost && [...steps.values()].some(({ isCleanup }) => isCleanup)) this.#startGracePeriod(job);
    else if (sparedCalls && job.length === 1) sparedCalls.add(() => this.job === job && this.kill());
    else this.kill();
  }

  kill(): void {
    this.isLeaving = true;
    const { pid, exitCode, signalCode } = this.#child;
    if (pid && exitCode === null && !signalCode) killTree(pid);
  }

  /** The process must be idle. */
  askToExit(): void {
    this.isLeaving = true;
    this.#send({ type: "exit" });
    this.#killTimer ??= setTimeout(() => this.kill(), EXIT_MS);
  }

  #send(order: Order): void {
    try {
      if (this.#child.connected) this.#child.send(stringifyJson(order), () => undefined);
    } catch (error) {
      // A value can be nested too deeply for JSON.stringify. The run must fail in the end, so this counts as a crash.
      this.host.hooks.warn(`cannot pass a value to an isolated process: ${String(error)}`);
      killTree(this.#child.pid!);
    }
  }

  #handle(report: Report): void {
    const { job } = this;
    switch (report.type) {
      case "ready":
        this.tasks = new Set(report.tasks);
        return this.owner.onIdle(this);
      case "failed":
        return void (this.failure = report.reason);
      case "command":
        return this.#relayCommand(report);
      case "call":
        return void this.#relayCall(report);
      case "abort":
        return this.#calls.get(report.id)?.abort();
      case "lost":
        return job?.find(({ claim }) => claim.lease === report.lease)?.lose();
      case "delayUndos":
        return job && this.host.delayUndos?.(job[0]);
      case "extendTimeout":
        return job?.[0].extendTimeout(report.byMs);
      case "lend":
        this.#endLoan();
        if (report.isLent && job)
          void this.host.lendSlot(job[0], () => new Promise<void>((end) => (this.endLoan = end)));
        return;
      case "firstStep":
        return job && void (job[0].hasSteps = true);
      case "stepStarted":
        return this.#noteStep({ ...report.step, startedAt: clock() - Math.max(0, Date.now() - report.sentAt) });
      case "stepTimeout":
        return this.#enforceTimeout(report.id, report.fields);
      case "stepEnded":
        job?.[0].steps.delete(report.id);
        return this.#clearNote(report.id);
      case "idle":
        if (this.isLeaving) return;
        this.residentBytes = report.residentBytes;
        this.#finishJob();
        return this.owner.onIdle(this);
    }
  }

  #relayCommand({ id, body, lease, ends: endedLease }: Report & { type: "command" }): void {
    const { job } = this;
    const ends = job?.find(({ claim }) => claim.lease === endedLease);
    if (ends) ends.outcome ??= "completed"; // the real outcome matters only in the process
    if (ends && this.#hasOverdueStep) this.kill();
    const resolve = (value: CommandResult) => {
      if (value.error?.code === "lease_lost") ends?.lose();
      this.#send({ type: "result", id, value });
      if (ends && job === this.job && job?.every(({ outcome }) => outcome)) this.#startGracePeriod(job);
    };
    this.host.sender.add({ body, lease, ends, resolve });
  }

  async #relayCall({ id, route, fields }: Report & { type: "call" }): Promise<void> {
    const controller = new AbortController();
    this.#calls.set(id, controller);
    const result = await this.host.call(route, fields, controller.signal).then(
      (value) => ({ value }),
      (error: unknown) => ({ error: String(error) }),
    );
    this.#calls.delete(id);
    this.#send({ type: "result", id, ...result });
  }

  /** Steps that the invocation has abandoned may still be running. */
  #startGracePeriod([{ claim }]: Job): void {
    const graceMs = Math.min(Math.max(this.host.settings.graceMs, MIN_GRACE_MS), MAX_TIMER_MS);
    this.endedAt ??= now();
    this.#killTimer ??= setTimeout(() => {
      const reason = `whose code is still running ${graceMs} ms after its invocation ended`;
      this.host.hooks.warn(`killing the process of run ${claim.run}, ${reason}`);
      this.kill();
    }, graceMs);
  }

  #noteStep(step: RunningStep): void {
    this.job?.[0].steps.set(stepId(step), step);
    this.#notes.set(stepId(step), { clear: this.host.runningSteps.add(step) });
  }

  #enforceTimeout(id: string, timeoutFields: object): void {
    const [step, note] = [this.job?.[0].steps.get(id), this.#notes.get(id)];
    if (!step || !note) return;
    // If the worker was blocked, the report that the step has finished is read before the immediate runs.
    const killIfRunning = () => this.#notes.get(id) === note && this.#stopOverdueStep(id);
    const delayMs = Math.min(Math.ceil(timeLeftMs(step)) + 1, MAX_TIMER_MS);
    Object.assign(note, { timeoutFields, timer: setTimeout(() => setImmediate(killIfRunning), Math.max(delayMs, 0)) });
  }

  /** Healthy steps get the grace period first. If the overdue step blocks them, the process's watchdog kills it. */
  #stopOverdueStep(id: string): void {
    const hasHealthyStep = [...this.job![0].steps.values()].some((step) => timeLeftMs(step) > 1);
    if (!hasHealthyStep && !this.#hasOverdueStep) return this.kill();
    this.#hasOverdueStep = true;
    this.#send({ type: "timeOut", id });
    this.#killTimer ??= setTimeout(() => this.kill(), Math.min(this.host.settings.graceMs, MAX_TIMER_MS));
  }

  #clearNote(id: string): void {
    clearTimeout(this.#notes.get(id)?.timer);
    this.#notes.get(id)?.clear();
    this.#notes.delete(id);
  }

  #endLoan(): void {
    this.endLoan?.();
    this.endLoan = undefined;
  }

  #finishJob(): void {
    for (const id of this.#notes.keys()) this.#clearNote(id);
    for (const call of this.#calls.values()) call.abort();
    for (const run of this.job ?? []) run.onInterrupted = undefined;
    this.#endLoan();
    this.#onJobOver?.();
    this.#hasOverdueStep = false;
    clearTimeout(this.#killTimer);
    this.job = this.endedAt = this.#killTimer = undefined;
  }

  /** All reports have been read, so a step that returned just before the kill is saved. */
  #onClose(cause: string): void {
    this.failure ??= `the process ${cause}`;
    if (this.job?.some(({ outcome }) => !outcome)) this.#reportDeath(this.job, cause);
    this.#finishJob();
    this.owner.onExit(this);
  }

  #reportDeath(job: Job, cause: string): void {
    const [first] = job;
    const overdue = [...first.steps.values()].filter((step) => timeLeftMs(step) <= 1);
    for (const step of overdue) void this.#reportTimeout(job, step);
    const isCrash = !this.isLeaving && overdue.length === 0 && job.some(({ timeLeftMs }) => timeLeftMs > 0);
    if (isCrash) {
      const { run, task } = first.claim;
      this.host.hooks.warn(`the process of run ${run} of task ${task} ${cause}, which counts as a worker crash`, true);
    }
    for (const run of job.filter(({ outcome }) => !outcome)) {
      // The server ends a run that is past its timeout.
      if (run.timeLeftMs <= 0) run.lose();
      else if (isCrash) void run.end("interrupted", "release", { crashed: true });
      else run.release();
    }
  }

  async #reportTimeout([run]: Job, running: RunningStep): Promise<void> {
    const { name, key, attempt, startedAfter, timeoutMs = 0 } = running;
    run.steps.delete(stepId(running));
    const { timeoutFields } = this.#notes.get(stepId(running))!;
    const fields = { ...timeoutFields, name, key, attempt, started_after: startedAfter, took_ms: timeoutMs };
    const state = (await run.post("fail_step", fields)).step?.state;
    const about = { task: run.claim.task, runId: run.claim.run, step: name, attempt, final: false };
    const error = stepTimeoutError(name, timeoutMs);
    if (state) await reportFailure(this.host.hooks, { ...about, error, willRetry: state !== "failed" });
  }
}

const timeLeftMs = ({ startedAt, timeoutMs = Infinity }: RunningStep) => startedAt + timeoutMs - clock();

/** Drops an incomplete last line, which a killed process can leave. */
function readLines(stream: Readable | undefined, onLine: (line: string) => void): void {
  let incomplete = "";
  stream?.setEncoding("utf8").on("error", () => undefined);
  stream?.on("data", (text: string) => {
    const lines = text.split("\n");
    lines[0] = incomplete + lines[0];
    incomplete = lines.pop()!;
    for (const line of lines) onLine(line);
  });
}
