// The driver for the random sagas of sdk/conformance. It also runs on releases that lack the option `cancellation`.

import { openSync, writeSync } from "node:fs";
import { setTimeout } from "node:timers/promises";
import { App, CancelRequested, StepFailed, type Task } from "flowfabric";

type Effect = { op: "effect"; ms: number; undo_ms: number; retries: number; failures: number; patience_ms?: number };
type SagaNode = { op: "saga"; id: string; eager: boolean; body: Node[] };
type Node = { id: string } & (
  | Effect
  | SagaNode
  | { op: "sleep"; ms: number }
  | { op: "signal" }
  | { op: "throw" }
  | { op: "children"; branches: Node[][] }
  | { op: "parallel"; join: "fail_fast" | "settled" | "group"; branches: Node[][] }
);
type Saga = { eager: boolean; effects: (Effect & Node)[] };
type Input = { program: string; body: unknown };

const { FF_URL = "", LEDGER = "", SLOTS, LEASE_S, GRACE_MS } = process.env;
const app = new App(FF_URL, { logger: { warn: () => undefined } });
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
      for (const effect of this.#isAsked ? [...saga.effects].reverse() : []) await this.#undo(effect.id, effect.undo_ms);
      throw error;
    }
    this.#note("commit", id);
  }

  async #block(block: Node[], saga: Saga): Promise<void> {
    for (const node of block) {
      if (node.op === "saga") {
        await this.saga(node);
      } else if (node.op === "parallel") {
        const branches = node.branches.map((branch) => this.#block(branch, saga));
        if (node.join === "settled") await Promise.allSettled(branches);
        await Promise.all(branches);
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
      if (error instanceof CancelRequested) {
        this.#isAsked = true;
        if (node.op === "children") await this.#undo(node.id, 0);
      }
      throw error;
    }
  }

  async #leaf(node: Node, saga: Saga): Promise<void> {
    const { task, program } = this;
    if (node.op === "throw" && task.attempt === 0) throw new Unavailable();
    if (node.op === "sleep") await task.sleep(node.id, node.ms);
    if (node.op === "signal") await task.signal(node.id);
    if (node.op === "children") {
      const inputs = node.branches.map((body) => ({ program, body }));
      await task.all(node.id, app.remote<Input>(this.taskName), inputs);
    }
    if (node.op === "effect") {
      if (saga.eager) saga.effects.push(node);
      const step = task.step(node.id, () => this.#work(node.id, node.ms, node.failures), { retries: node.retries });
      await (node.patience_ms ? task.race([step, task.sleep(`patience ${node.id}`, node.patience_ms)]) : step);
      if (!saga.eager) saga.effects.push(node);
    }
  }

  #undo(id: string, ms: number): Promise<unknown> {
    return this.task.step(`undo ${id}`, () => this.#work(`undo ${id}`, ms, 0), { cleanup: true });
  }

  async #work(id: string, ms: number, failures: number): Promise<void> {
    const call = `${process.pid}.${callNumber++}`;
    const began = performance.now();
    this.#note("start", id, { call });
    await setTimeout(ms);
    const count = (calls.get(`${this.program} ${id}`) ?? 0) + 1;
    calls.set(`${this.program} ${id}`, count);
    this.#note(count <= failures ? "fail" : "end", id, { call, ms: performance.now() - began });
    if (count <= failures) throw new Unavailable();
  }

  #note(event: string, id: string, fields: object = {}): void {
    const { program, top } = this;
    writeSync(ledger, `${JSON.stringify({ program, run: this.task.id, top, event, id, ...fields })}\n`);
  }
}

for (const cancellation of process.argv.includes("--only-all") ? ["all"] : ["all", "once"]) {
  for (const name of [`concurrent_${cancellation}`, `sequential_${cancellation}`]) {
    const options = { retries: 1, backoff: ["20ms"], ...(cancellation === "once" && { cancellation: "once" as const }) };
    app.task(name, options, (task, { program, body }: Input) => {
      const [top] = body as [SagaNode];
      return new Interpreter(task, name, program, top.id).saga(top);
    });
  }
}

await app.worker({ concurrency: Number(SLOTS), lease: Number(LEASE_S) * 1000, grace: Number(GRACE_MS) });
process.stdin.on("end", () => void app.close()).resume();
