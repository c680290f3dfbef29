// The driver for the sagas of sdk/conformance.

import { existsSync, openSync, unlinkSync, writeSync } from "node:fs";
import { setTimeout } from "node:timers/promises";
import { App, CancelRequested, type FailedRunWithSteps, StepFailed, type Task } from "flowfabric";

type Effect = {
  op: "effect";
  id: string;
  ms: number;
  retries: number;
  failures: number;
  at_most_once: boolean;
  undo_ms: number;
  undo_failures?: number;
  patience_ms?: number;
  release?: boolean;
  limits?: string[];
};
type Undo = { op: string; id: string; undo_failures: number };
type SagaNode = { op: "saga"; id: string; eager: boolean; body: Node[]; undos: Undo[] };
type Node = { id: string; version?: string } & (
  | Effect
  | SagaNode
  | { op: "sleep"; ms: number }
  | { op: "signal"; name?: string; cleanup?: boolean }
  | { op: "approval" | "fault" }
  | { op: "throw"; attempts?: number }
  | { op: "catch"; body: Node[] }
  | { op: "start"; body: Node[] }
  | { op: "children"; branches: Node[][] }
  | { op: "parallel"; join: "fail_fast" | "settled" | "group" | "first"; branches: Node[][] }
);
type Saga = { eager: boolean; effects: Effect[] };
type Input = { program: string; body: unknown };

const { FF_URL = "", LEDGER = "", SLOTS, LEASE_S, CODE_VERSION } = process.env;
const logger = { warn: () => undefined };
const app = new App(FF_URL, { logger });
// Only saga recovery sets CODE_VERSION and needs strict tasks.
const strictApp = CODE_VERSION ? new App(FF_URL, { logger, name: "strict", strict: 1 }) : undefined;
const ledger = openSync(LEDGER, "a");
const calls = new Map<string, number>();
let callNumber = 0;

class Unavailable extends Error {}

class Interpreter {
  #isAsked = false;

  constructor(
    private readonly task: Task,
    private readonly taskName: string,
    private readonly program: string,
    private readonly top: string,
  ) {
    this.#note("invoke", top);
  }

  async saga({ id, eager, body }: SagaNode): Promise<void> {
    const saga: Saga = { eager, effects: [] };
    try {
      await this.#block(body, saga);
    } catch (error) {
      for (const effect of this.#isAsked ? [...saga.effects].reverse() : []) await this.#undo(effect);
      throw error;
    }
    this.#note("commit", id, { version: CODE_VERSION });
  }

  async runDeclaredUndos(undos: Undo[], failure: FailedRunWithSteps): Promise<void> {
    for (const { op, id, undo_failures } of undos) {
      for (const key of op === "children" ? failure.stepKeys(id) : [undefined]) {
        const fields = { failed_run: failure.runId, step_key: key, receipt: failure.stepResult(id) };
        const name = `undo ${id}`;
        await this.task.step(name, this.#work(name, 0, undo_failures, fields), { undoes: [id], key, retries: 1 });
      }
    }
  }

  async #block(block: Node[], saga: Saga): Promise<void> {
    for (const node of block) {
      if (node.version && node.version !== CODE_VERSION) continue;
      if (node.op === "saga") {
        await this.saga(node);
      } else if (node.op === "parallel") {
        const branches = node.branches.map((branch) => this.#block(branch, saga));
        if (node.join === "settled") await Promise.allSettled(branches);
        await (node.join === "first" ? Promise.race(branches) : Promise.all(branches));
      } else if (node.op === "catch") {
        await this.#block(node.body, saga).catch((error: unknown) => {
          if (!(error instanceof StepFailed || error instanceof CancelRequested)) throw error;
        });
      } else {
        await this.#recordErrors(node, saga);
      }
    }
  }

  async #recordErrors(node: Node, saga: Saga): Promise<void> {
    try {
      await this.#leaf(node, saga);
    } catch (error) {
      if (error instanceof StepFailed || error instanceof Unavailable) this.#note("error", node.id);
      if (error instanceof CancelRequested && !this.taskName.startsWith("undoing_")) {
        this.#isAsked = true;
        if (node.op === "children") await this.#undo(node);
      }
      throw error;
    }
  }

  async #leaf(node: Node, saga: Saga): Promise<void> {
    const { task, program } = this;
    if (node.op === "throw" && task.attempt < (node.attempts ?? 1)) throw new Unavailable();
    if (node.op === "fault" && existsSync(this.#fileOf(node.id))) {
      unlinkSync(this.#fileOf(node.id));
      throw new Unavailable();
    }
    if (node.op === "sleep") await task.sleep(node.id, node.ms);
    if (node.op === "signal") await task.signal(node.name ?? node.id, { key: node.id, cleanup: node.cleanup });
    if (node.op === "approval") await task.approval(node.id, "Proceed?");
    if (node.op === "start") await task.start(node.id, app.remote<Input>(this.taskName), { program, body: node.body });
    if (node.op === "children") {
      const inputs = node.branches.map((body) => ({ program, body }));
      await task.all(node.id, app.remote<Input>(this.taskName), inputs);
    }
    if (node.op === "effect" && node.release) {
      await this.#effect(node).finally(() => this.#undo(node));
    } else if (node.op === "effect") {
      if (saga.eager) saga.effects.push(node);
      await this.#effect(node);
      if (!saga.eager) saga.effects.push(node);
    }
  }

  #effect({ id, ms, failures, retries, limits, at_most_once, patience_ms }: Effect): Promise<unknown> {
    const options = at_most_once ? { atMostOnce: true } : { retries, limits };
    const step = this.task.step(id, this.#work(id, ms, failures), options);
    return patience_ms ? this.task.race([step, this.task.sleep(`patience ${id}`, patience_ms)]) : step;
  }

  #undo({ id, undo_ms = 0, undo_failures = 0 }: { id: string; undo_ms?: number; undo_failures?: number }) {
    const name = `undo ${id}`;
    return this.task.step(name, this.#work(name, undo_ms, undo_failures), { cleanup: true, retries: 1 });
  }

  /** The step's function returns its idempotency key as a receipt. */
  #work(id: string, ms: number, failures: number, fields: object = {}) {
    return async ({ idempotencyKey: key }: { idempotencyKey: string }): Promise<string> => {
      const call = `${process.pid}.${callNumber++}`;
      this.#note("start", id, { call, key, ...fields });
      await setTimeout(ms);
      for (let delay = 10; existsSync(this.#fileOf(id)); delay = Math.min(2 * delay, 300)) await setTimeout(delay);
      const count = (calls.get(`${this.program} ${id}`) ?? 0) + 1;
      calls.set(`${this.program} ${id}`, count);
      this.#note(count <= failures ? "fail" : "end", id, { call });
      if (count <= failures) throw new Unavailable();
      return key;
    };
  }

  #fileOf(id: string): string {
    return `${LEDGER}.${this.program}.${id}`;
  }

  #note(event: string, id: string, fields: object = {}): void {
    const { program, top } = this;
    writeSync(ledger, `${JSON.stringify({ program, run: this.task.id, top, event, id, ...fields })}\n`);
  }
}

function define(owner: App, name: string): void {
  const options = {
    queue: name.startsWith("hasty_") ? "hasty_sagas" : "sagas",
    retries: 1,
    backoff: [20],
    ...(name.startsWith("hasty_") && { cancellation: "all" as const }), // so that steps are interrupted
    ...(name.endsWith("once") && { cancellation: "once" as const }),
  };
  const defined = owner.task(name, options, (task, { program, body }: Input) => {
    const [top] = body as [SagaNode];
    return new Interpreter(task, name, program, top.id).saga(top);
  });
  if (!name.startsWith("undoing_")) return;
  defined.afterFailure((task, failure) => {
    const { program, body } = failure.input as Input;
    const [top] = body as [SagaNode];
    return new Interpreter(task, name, program, top.id).runDeclaredUndos(top.undos, failure);
  });
}

app.limit("single", { each: true, running: 1 });
for (const prefix of ["", "hasty_", "undoing_"]) {
  for (const cancellation of ["all", "once"]) {
    for (const style of ["concurrent", "sequential"]) {
      define(app, `${prefix}${style}_${cancellation}`);
      if (strictApp && prefix === "undoing_") define(strictApp, `${prefix}strict_${style}_${cancellation}`);
    }
  }
}

const settings = { concurrency: Number(SLOTS), lease: Number(LEASE_S) * 1000 };
const strictWorker = await strictApp?.worker({ queues: ["sagas"], grace: "1h", ...settings });
const worker = await app.worker({ queues: ["sagas"], grace: "1h", ...settings });
await app.worker({ queues: ["hasty_sagas"], grace: "20ms", ...settings });
process.stdin.once("data", () => void Promise.all([worker.stop(), strictWorker?.stop()]));
process.stdin.on("end", () => process.exit()).resume(); // Running steps would wait for the whole grace period.
