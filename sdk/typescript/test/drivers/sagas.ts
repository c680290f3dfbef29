// The driver for the sagas of sdk/conformance. With `--released`, it avoids the options that older releases lack.

import { existsSync, openSync, writeSync } from "node:fs";
import { setTimeout } from "node:timers/promises";
import { App, CancelRequested, StepFailed, type Task } from "flowfabric";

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
type SagaNode = { op: "saga"; id: string; eager: boolean; body: Node[] };
type Node = { id: string } & (
  | Effect
  | SagaNode
  | { op: "sleep"; ms: number }
  | { op: "signal"; name?: string; cleanup?: boolean }
  | { op: "approval" }
  | { op: "throw"; attempts?: number }
  | { op: "catch"; body: Node[] }
  | { op: "start"; body: Node[] }
  | { op: "children"; branches: Node[][] }
  | { op: "parallel"; join: "fail_fast" | "settled" | "group" | "first"; branches: Node[][] }
);
type Saga = { eager: boolean; effects: Effect[] };
type Input = { program: string; body: unknown };

const { FF_URL = "", LEDGER = "", SLOTS, LEASE_S } = process.env;
const app = new App(FF_URL, { logger: { warn: () => undefined } });
const isReleased = process.argv.includes("--released");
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
    this.#note("commit", id);
  }

  async #block(block: Node[], saga: Saga): Promise<void> {
    for (const node of block) {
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
      if (error instanceof CancelRequested) {
        this.#isAsked = true;
        if (node.op === "children") await this.#undo(node);
      }
      throw error;
    }
  }

  async #leaf(node: Node, saga: Saga): Promise<void> {
    const { task, program } = this;
    if (node.op === "throw" && task.attempt < (node.attempts ?? 1)) throw new Unavailable();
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
    const options = at_most_once && !isReleased ? { atMostOnce: true } : { retries, limits };
    const step = this.task.step(id, () => this.#work(id, ms, failures), options);
    return patience_ms ? this.task.race([step, this.task.sleep(`patience ${id}`, patience_ms)]) : step;
  }

  #undo({ id, undo_ms = 0, undo_failures = 0 }: { id: string; undo_ms?: number; undo_failures?: number }) {
    const name = `undo ${id}`;
    return this.task.step(name, () => this.#work(name, undo_ms, undo_failures), { cleanup: true, retries: 1 });
  }

  async #work(id: string, ms: number, failures: number): Promise<void> {
    const call = `${process.pid}.${callNumber++}`;
    this.#note("start", id, { call });
    await setTimeout(ms);
    while (existsSync(`${LEDGER}.${this.program}.${id}`)) await setTimeout(10);
    const count = (calls.get(`${this.program} ${id}`) ?? 0) + 1;
    calls.set(`${this.program} ${id}`, count);
    this.#note(count <= failures ? "fail" : "end", id, { call });
    if (count <= failures) throw new Unavailable();
  }

  #note(event: string, id: string, fields: object = {}): void {
    const { program, top } = this;
    writeSync(ledger, `${JSON.stringify({ program, run: this.task.id, top, event, id, ...fields })}\n`);
  }
}

function define(name: string, queue: string): void {
  const options = {
    queue,
    retries: 1,
    backoff: [20],
    ...(name.startsWith("hasty_") && !isReleased && { cancellation: "all" as const }), // so that steps are interrupted
    ...(name.endsWith("once") && { cancellation: "once" as const }),
  };
  app.task(name, options, (task, { program, body }: Input) => {
    const [top] = body as [SagaNode];
    return new Interpreter(task, name, program, top.id).saga(top);
  });
}

app.limit("single", { each: true, running: 1 });
for (const prefix of ["", "hasty_"]) {
  for (const cancellation of isReleased ? ["all"] : ["all", "once"]) {
    for (const style of ["concurrent", "sequential"]) define(`${prefix}${style}_${cancellation}`, `${prefix}sagas`);
  }
}

const settings = { concurrency: Number(SLOTS), lease: Number(LEASE_S) * 1000 };
await app.worker({ queues: ["sagas"], grace: "1h", ...settings });
await app.worker({ queues: ["hasty_sagas"], grace: "20ms", ...settings });
process.stdin.on("end", () => process.exit()).resume(); // Running steps would wait for the whole grace period.
