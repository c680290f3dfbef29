// An invocation that delivers a run's stored outcomes, starts no operation and sends no command.
//
// It relies only on what all plans have in common, so a new kind of step needs no code here.

import { BadValue } from "../client/errors.js";
import { Hooks } from "../client/hooks.js";
import type { Definition } from "../definition.js";
import { type SavedStep, stepId } from "../runtime/history.js";
import { type Host, Invocation } from "../runtime/invocation.js";
import { callHandler } from "../runtime/invoke.js";
import type { Operation, Plan } from "../runtime/operation.js";
import type { CommandResult } from "../runtime/protocol.js";
import type { StoredRun } from "./histories.js";

const ignore = () => undefined;

/** No step executes, so only these parts of a worker are needed. */
const HOST = {
  hooks: new Hooks({ warn: ignore }),
  keys: { checkMessageSize: ignore }, // the checker has decrypted the run
  settings: { graceMs: 0 },
  histories: { put: ignore },
  watcher: { watch: (run: Invocation) => run.stop("suspended") }, // no news can arrive
  lendSlot: <T>(_run: Invocation, wait: () => Promise<T>) => wait(),
} as unknown as Host;

export class Replay extends Invocation {
  override readonly isDryRun = true;
  /** Called before the handler receives a step's outcome. */
  onStep?: (step: SavedStep) => void;
  /** What left the handler. */
  thrown?: { error: unknown };
  /** The result, or the input to continue with, as JSON. */
  result?: string;
  undecodable?: { step?: string; error: unknown };
  /** A stored step, and the kind that the handler used it as. */
  conflict?: { step: SavedStep; kind: string };
  /** The steps that the handler used, and how. */
  readonly reached = new Map<SavedStep, Plan>();

  constructor(
    readonly stored: StoredRun,
    definition: Definition,
  ) {
    // A history has no creation time or retries, so the handler sees the last attempt of a new run.
    super({ ...stored, created_at: Date.now(), lease: "" }, { ...definition }, HOST);
    for (const step of stored.history?.steps ?? []) this.history.record({ ...step, unconfirmed: false });
    this.history.markSeen(stored.history?.last);
  }

  /** Resolves once the replay has finished. */
  play(onlyInput = false): Promise<void> {
    const { handler } = this.definition;
    this.definition.handler = async (task, input) => {
      try {
        return onlyInput ? this.stop("suspended") : await handler(task, input);
      } catch (error) {
        if (!this.outcome) this.thrown = { error };
        throw error;
      }
    };
    return new Promise((resolve) => {
      this.onEnd = resolve;
      callHandler([this]).catch((error: unknown) => {
        this.undecodable = { error };
        this.stop("failed");
      });
    });
  }

  /** In the order in which they finished, followed by the open ones. */
  get skippedSteps(): SavedStep[] {
    return (this.unusedSteps() as SavedStep[]).map(({ name, key }) => this.history.step(name, key));
  }

  override open<T>(name: string, keys: string[], plan: Plan<T>, isCleanup: boolean): Operation<T> {
    const stored = keys.flatMap((key) => this.history.steps.get(stepId({ name, key })) ?? []);
    const other = stored.find(({ kind, state }) => kind !== plan.kind && state !== "withdrawn" && state !== "absent");
    if (other) this.conflict ??= { step: other, kind: plan.kind };
    const replayed: Plan<T> = {
      ...plan,
      concurrency: 0, // so `perform` is never called
      isUnordered: plan.isUnordered && stored.length > 0, // a new step must not hold back the other branches
      read: (first, steps) => this.#read(plan, first, steps),
    };
    const operation = super.open(name, keys, replayed, isCleanup);
    for (const step of operation.steps) this.reached.set(step, plan);
    return operation;
  }

  override replaceSteps(operation: Operation, keys: string[]): void {
    super.replaceSteps(operation, keys);
    for (const step of operation.steps) this.reached.set(step, operation.plan);
  }

  override send(type: string, fields: { name?: string }, json?: string): Promise<CommandResult> {
    if (type === "reject") this.undecodable ??= { step: fields.name, error: this.failure };
    if (type === "finish" || type === "continue_as_new") this.result = json;
    if (type === "deliver_cancel") this.stop("suspended"); // a request without a record is not part of the history
    return Promise.resolve({});
  }

  /** Notices a value that doesn't fit its schema, even if the handler catches that error. */
  #read<T>(plan: Plan<T>, first: SavedStep, steps: SavedStep[]): T | PromiseLike<T> {
    const note = (error: unknown) => {
      if (error instanceof BadValue) this.undecodable ??= { step: first.name, error };
    };
    for (const step of steps) this.onStep?.(step);
    try {
      const value = plan.read(first, steps);
      if (value instanceof Promise) value.catch(note);
      return value;
    } catch (error) {
      note(error);
      throw error;
    }
  }
}
