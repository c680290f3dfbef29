// The driver for the random programs of sdk/conformance. Each branch has an AbortSignal that cancels it.

import { createInterface } from "node:readline";
import { App, CancelRequested, type Child, type Duration, StepFailed, type Task, TimeoutError } from "flowfabric";

type Block = Node[];
type Leaf = { id: string; cleanup?: boolean } & (
  | { op: "step"; retries: number }
  | { op: "sleep"; ms: number }
  | { op: "signal"; name: string; ms?: number }
  | { op: "children"; count: number; branches?: Block[] }
  | { op: "run" | "start"; body: Block }
  | { op: "result"; child: string }
  | { op: "throw" }
  | { op: "padding"; count: number; length: number }
);
type Try = { op: "try"; body: Block; catch?: Block; rethrow?: boolean; finally?: Block };
type Race = { op: "race"; id?: string; branches: Block[]; after?: Block; losers: "cancel" | "await" | "leave" };
type Node = Leaf | Try | Race | { op: "all"; branches: Block[] };
type Input = { program: string; body: unknown };

const { FF_URL = "", SLOTS, LEASE_S, GRACE = "1h", CANCELLATION } = process.env;
const app = new App(FF_URL, { logger: { warn: () => undefined } });
const calls: { resolve(value: unknown): void; reject(error: Error): void }[] = [];
const report = (message: object) => process.stdout.write(`${JSON.stringify(message)}\n`);

/** A cancellation is raised once, so that the branch can clean up. A second one interrupts the cleanup. */
class Branch {
  isDone = false;
  readonly done: Promise<void>;
  #controller = new AbortController();

  constructor(body: (branch: Branch) => Promise<void>) {
    this.done = body(this).finally(() => (this.isDone = true));
    this.done.catch(() => undefined);
  }

  get signal(): AbortSignal {
    return this.#controller.signal;
  }

  cancel(): void {
    const controller = this.#controller;
    this.#controller = new AbortController();
    controller.abort();
  }

  /** Waits for something that is not a step, unless the branch is cancelled first. */
  wait<T>(promise: Promise<T>): Promise<T> {
    const { signal } = this;
    return new Promise((resolve, reject) => {
      signal.addEventListener("abort", () => reject(signal.reason as Error));
      promise.then(resolve, reject);
    });
  }

  waitFor(branches: Branch[]): Promise<unknown> {
    return this.wait(Promise.allSettled(branches.map(({ done }) => done)));
  }

  async cancelAll(branches: Branch[]): Promise<void> {
    const unfinished = branches.filter(({ isDone }) => !isDone);
    for (const branch of unfinished) branch.cancel();
    if (unfinished.length > 0) await this.waitFor(unfinished);
  }
}

class Interpreter {
  readonly trace: [string, unknown][] = [];
  readonly #children = new Map<string, Child<unknown>>();
  #cleanup = false;

  constructor(
    private readonly task: Task,
    private readonly taskName: string,
    private readonly program: string,
  ) {}

  spawn(block: Block): Branch {
    return new Branch((branch) => this.#block(block, branch));
  }

  async #block(block: Block, branch: Branch): Promise<void> {
    for (const node of block) {
      if (node.op === "try") await this.#attempt(node, branch);
      else if (node.op === "all") await this.#all(node.branches, branch);
      else if (node.op === "race") await this.#race(node, branch);
      else await this.#recordLeaf(node, branch);
    }
  }

  async #attempt(node: Try, branch: Branch): Promise<void> {
    try {
      await this.#block(node.body, branch);
    } catch (error) {
      if (!node.catch || !(error instanceof StepFailed || error instanceof CancelRequested)) throw error;
      await this.#block(node.catch, branch);
      if (node.rethrow) throw error;
    } finally {
      await this.#block(node.finally ?? [], branch);
    }
  }

  async #all(blocks: Block[], branch: Branch): Promise<void> {
    const branches = blocks.map((block) => this.spawn(block));
    try {
      await branch.waitFor(branches);
    } finally {
      await branch.cancelAll(branches);
    }
    for (const { done } of branches) await done;
  }

  async #race(node: Race, branch: Branch): Promise<void> {
    let branches = node.branches.map((block) => this.spawn(block));
    try {
      await branch.wait(Promise.race(branches.map(({ done }) => done.catch(() => undefined))));
      const winner = branches.findIndex(({ isDone }) => isDone);
      if (node.id) this.#record(node.id, winner);
      await branches[winner]?.done;
      await this.#block(node.after ?? [], branch);
      if (node.losers === "await") await branch.waitFor(branches);
      if (node.losers === "leave") branches = [];
    } finally {
      await branch.cancelAll(branches);
    }
  }

  async #recordLeaf(node: Leaf, branch: Branch): Promise<void> {
    try {
      this.#record(node.id, (await this.#leaf(node, branch)) ?? null);
    } catch (error) {
      if (error instanceof TimeoutError) return this.#record(node.id, "timeout");
      if (error instanceof StepFailed) this.#record(node.id, "failed");
      if (error instanceof CancelRequested) this.#record(node.id, "cancel requested");
      this.#cleanup ||= error instanceof CancelRequested;
      throw error;
    }
  }

  async #leaf(node: Leaf, branch: Branch): Promise<unknown> {
    const { task, program } = this;
    const options = { signal: branch.signal, cleanup: node.cleanup ?? this.#cleanup };
    switch (node.op) {
      case "step":
        return task.step(node.id, () => this.#askHarness(node.id), { ...options, retries: node.retries });
      case "sleep":
        return task.sleep(node.id, node.ms, options);
      case "signal":
        return task.signal(node.name, { ...options, key: node.id, timeout: node.ms });
      case "children": {
        const bodyOf = (index: number) =>
          node.branches?.[index] ?? [{ op: "step", id: `${node.id}.${index}`, retries: 0 }];
        const inputs = Array.from({ length: node.count }, (_, index) => ({ program, body: bodyOf(index) }));
        return task.all(node.id, app.remote<Input>(this.taskName), inputs, options);
      }
      case "run":
        return task.run(node.id, app.remote<Input>(this.taskName), { program, body: node.body }, options);
      case "start": {
        const input = { program, body: node.body };
        this.#children.set(node.id, await task.start(node.id, app.remote<Input>(this.taskName), input, options));
        return null;
      }
      case "result":
        return this.#children.get(node.child)?.result(options);
      case "throw":
        if (task.attempt > 0) return null;
        this.#record(node.id, "thrown");
        throw new Error("unavailable");
      case "padding": {
        let total = 0;
        for (let key = 0; key < node.count; key++) {
          total += (await task.step(node.id, () => "x".repeat(node.length), { ...options, key })).length;
        }
        return total;
      }
    }
  }

  #askHarness(step: string): Promise<unknown> {
    report({ program: this.program, run: this.task.id, step, call: calls.length });
    return new Promise((resolve, reject) => calls.push({ resolve, reject }));
  }

  #record(id: string, outcome: unknown): void {
    report({ program: this.program, run: this.task.id, index: this.trace.length, entry: [id, outcome] });
    this.trace.push([id, outcome]);
  }
}

const taskOptions = CANCELLATION ? { cancellation: CANCELLATION as "once" | "all" } : {};
for (const name of ["concurrent", "sequential"]) {
  app.task(name, taskOptions, async (task, { program, body }: Input) => {
    const interpreter = new Interpreter(task, name, program);
    await interpreter.spawn(body as Block).done;
    return interpreter.trace;
  });
}

await app.worker({ concurrency: Number(SLOTS), lease: Number(LEASE_S) * 1000, grace: GRACE as Duration });
for await (const line of createInterface(process.stdin)) {
  const reply = JSON.parse(line) as { call: number; value?: unknown; error?: string };
  if (reply.error === undefined) calls[reply.call]?.resolve(reply.value);
  else calls[reply.call]?.reject(new Error(reply.error));
}
process.exit(); // The harness is gone, so running steps would wait for the whole grace period.
