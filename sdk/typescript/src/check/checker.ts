// Selects the runs to check, and replays each within the time limit.

import type { Connection } from "../client/connection.js";
import { inInput, inStep } from "../client/encrypted-parts.js";
import { BadValue, DecryptionFailed, RunNotFound } from "../client/errors.js";
import { checkCount, checkOptions, checkText } from "../client/values.js";
import type { Definition } from "../definition.js";
import { FailedSteps } from "../runtime/failed-steps.js";
import { clearTimeout, now, setTimeout } from "../runtime/timers.js";
import { countOtherRuns, listOpenRuns, readRun, type StoredRun } from "./histories.js";
import { Replay } from "./replay.js";
import type { CheckOptions, CheckResult } from "./types.js";
import { resultOf } from "./verdicts.js";

export const TIME_LIMIT_MS = 10_000;
const MAX_REREADS = 3;

export class Checker {
  isCutShort = false;
  /** Counts the runs that were left out, by task. */
  readonly undefinedTasks = new Map<string, number>();
  /** Called with the run's ID before each replay, and without one after it. */
  onReplay?: (runId?: string) => void;
  /** Runs whose code has blocked an earlier process. */
  blocking: readonly string[] = [];

  constructor(
    private readonly connection: Connection,
    private readonly tasks: ReadonlyMap<string, Definition>,
  ) {}

  async check(options: CheckOptions): Promise<CheckResult[]> {
    checkOptions(options, ["task", "run", "limit"]);
    const { task, run, limit = 1000 } = options;
    checkCount(limit, "limit", 1);
    const name = task === undefined ? task : this.#findTask(typeof task === "string" ? task : task?.name).name;
    if (run === undefined) return this.#checkOpenRuns(name, limit);
    const stored = await this.#read(typeof run === "string" ? run : run?.id, name);
    return [await this.#checkRun(stored, true)];
  }

  /** Completes `undefinedTasks`, because a run that has not started has no history to list. */
  async countUnstartedRuns(): Promise<void> {
    for await (const [task, count] of countOtherRuns(this.connection, this.tasks)) {
      this.undefinedTasks.set(task, Math.max(this.undefinedTasks.get(task) ?? 0, count));
    }
  }

  async prepare(run: string, task?: string): Promise<Replay> {
    return this.#toReplay(await this.#read(run, task));
  }

  #read(run: string, task?: string): Promise<StoredRun> {
    checkText(run, "run", 1);
    return readRun(this.connection, run, task);
  }

  async #toReplay(stored: StoredRun): Promise<Replay> {
    const definition = this.#findTask(stored.task);
    const steps = stored.history?.steps ?? [];
    await this.connection.keys.decrypt([...inInput(stored), ...steps.flatMap((step) => inStep(step, "value"))]);
    const replay = new Replay(stored, definition);
    if (definition.isFailureHandler) replay.failedSteps = await this.#readFailedSteps(stored);
    return replay;
  }

  async #readFailedSteps(handler: StoredRun & { input?: { run_id?: string } }): Promise<FailedSteps> {
    try {
      const steps = (await this.#read(handler.input?.run_id ?? "")).history?.steps ?? [];
      await this.connection.keys.decrypt(steps.flatMap((step) => inStep(step, "value")));
      return new FailedSteps(steps);
    } catch (error) {
      return new FailedSteps(error as Error);
    }
  }

  #findTask(name = ""): Definition {
    const definition = this.tasks.get(name);
    if (definition) return definition;
    throw new BadValue("task", `this app does not define the task "${name}"`, "use the app that defines it");
  }

  async #checkOpenRuns(only: string | undefined, limit: number): Promise<CheckResult[]> {
    const results: CheckResult[] = [];
    for await (const stored of listOpenRuns(this.connection, only)) {
      const { run, task = "", more } = stored;
      if (!this.tasks.has(task)) {
        this.undefinedTasks.set(task, (this.undefinedTasks.get(task) ?? 0) + 1);
        continue;
      }
      this.isCutShort = results.length === limit;
      if (this.isCutShort) break;
      try {
        results.push(await this.#checkRun(more ? await readRun(this.connection, run) : stored, false));
      } catch (error) {
        if (!(error instanceof RunNotFound)) throw error; // otherwise it was deleted after it was listed
      }
    }
    return results;
  }

  /** A read can miss a step that finishes meanwhile, so a finding counts only if the run has not moved on. */
  async #checkRun(stored: StoredRun, isNamed: boolean, rereads = MAX_REREADS): Promise<CheckResult> {
    const result = await this.#replay(stored, isNamed);
    if (result.verdict === "ok") return { ...result, message: this.#describeQueue(stored) };
    if (rereads === 0) return result;
    const current = await readRun(this.connection, stored.run);
    return progressOf(current) === progressOf(stored) ? result : this.#checkRun(current, isNamed, rereads - 1);
  }

  /** Doesn't affect the verdict, because a worker can be given other queues. */
  #describeQueue({ queue = "", names_queue }: StoredRun): string {
    if (!names_queue || [...this.tasks.values()].some((task) => task.queue === queue)) return "";
    return `the run stays in the queue "${queue}", which no task of this code uses; keep a worker on that queue`;
  }

  async #replay(stored: StoredRun, isNamed: boolean): Promise<CheckResult> {
    let replay: Replay;
    try {
      replay = await this.#toReplay(stored);
    } catch (error) {
      if (!(error instanceof DecryptionFailed)) throw error;
      return { runId: stored.run, task: stored.task, verdict: "undecodable", message: error.message };
    }
    // The handler of a task without steps is its side effect, which a check must not repeat unasked.
    const onlyInput = !stored.history?.steps?.length && !isNamed;
    if (!this.blocking.includes(stored.run) && (await this.#playInTime(replay, onlyInput))) return resultOf(replay);
    const message = `the code takes over ${TIME_LIMIT_MS / 1000} s`;
    return { runId: stored.run, task: replay.definition.name, verdict: "raises", message };
  }

  async #playInTime(replay: Replay, onlyInput: boolean): Promise<boolean> {
    const began = now();
    const timer = setTimeout(() => {
      replay.stop("suspended");
      replay.controller.abort();
    }, TIME_LIMIT_MS);
    this.onReplay?.(replay.stored.run);
    await replay.play(onlyInput);
    this.onReplay?.();
    clearTimeout(timer);
    return !replay.controller.signal.aborted && now() - began < TIME_LIMIT_MS;
  }
}

const progressOf = ({ history, error_type }: StoredRun) =>
  [history?.id, history?.last, history?.steps?.length, error_type].join();
