// The driver for the sagas of sdk/conformance.

import { existsSync, openSync, readFileSync, unlinkSync, writeSync } from "node:fs";
import { setTimeout } from "node:timers/promises";
import { App, CancelRequested, type FailedRunWithSteps, StepFailed, type Task, TimeoutError } from "flowfabric";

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
type Undo = {
  op: string;
  id: string;
  undo_failures: number;
  undoes?: string[];
  undeclared?: boolean;
  default_retries?: boolean;
};
type Send = { op: "send"; via: string; rows: string[]; keyed?: boolean; stamped?: boolean; ignores_errors?: boolean };
type Race = { op: "race"; id: string; name: string; ms: number; body?: Node[]; reads_loser?: boolean };
type Letter = { program: string; row: string; at: number };
type SagaNode = { op: "saga"; id: string; eager: boolean; body: Node[]; undos: Undo[] };
type Node = { id: string; version?: string; varies?: boolean; timeout_ms?: number } & (
  | Send
  | Race
  | Effect
  | SagaNode
  | { op: "sleep"; ms: number }
  | { op: "signal"; name?: string; cleanup?: boolean }
  | { op: "approval" | "listen" | "request" | "receive" | "fault" }
  | { op: "progress"; percent: number }
  | { op: "forget"; body: Node[] }
  | { op: "throw"; attempts?: number }
  | { op: "catch"; body: Node[] }
  | { op: "start"; body: Node[] }
  | { op: "children"; branches: Node[][]; concurrency?: number }
  | { op: "parallel"; join: "fail_fast" | "settled" | "group" | "first"; branches: Node[][] }
);
type Saga = { eager: boolean; effects: Effect[] };
type Input = { program: string; body: unknown };

const { FF_URL = "", LEDGER = "", SLOTS, LEASE_S, CODE_VERSION, APP_OPTIONS = "{}" } = process.env;
const logger = { warn: () => undefined };
const app = new App(FF_URL, { logger, ...(JSON.parse(APP_OPTIONS) as object) });
const ledger = openSync(LEDGER, "a");
const calls = new Map<string, number>();
let callNumber = 0;

class Unavailable extends Error {}

const appendEntry = (entry: object) => void writeSync(ledger, `${JSON.stringify(entry)}\n`);

function deliver(task: Task, { program, row }: Letter): void {
  appendEntry({ program, run: task.id, top: "mail", event: "deliver", id: row });
}

const mail = app.task("mail", { queue: "sagas", on: "mail.requested" }, deliver);
const mailbox = app.task("mailbox", { queue: "sagas" }, async (task, { program }: { program: string }) => {
  for (let key = 0; ; key++) {
    const letter = await task.signal<Letter>("mail", { key });
    await task.step("deliver", () => deliver(task, { ...letter, program }), { key });
  }
});
if (!CODE_VERSION) {
  app.batch("bulk_mail", { queue: "sagas", size: 4 }, (_task, letters: Letter[]) => {
    if (letters.some(({ row }) => row === "bad")) throw new Error("invalid address");
    for (const { program, row } of letters) appendEntry({ program, run: "", top: "mail", event: "deliver", id: row });
  });
}

/** Returns the IDs of the runs or events. */
async function sendMail(program: string, { via, rows, keyed, stamped }: Send): Promise<string[]> {
  const submissions = rows.map((row) => ({
    input: { program, row, at: stamped ? Date.now() : 0 },
    options: { key: keyed ? `${program}.${row}` : undefined },
  }));
  if (via === "submit_many") return (await mail.submitMany(submissions)).map(({ id }) => id);
  const ids = [];
  for (const { input, options } of submissions) ids.push(await sendLetter(via, input, options.key));
  return ids;
}

async function sendLetter(via: string, letter: Letter, key?: string): Promise<string> {
  const { program } = letter;
  if (via === "submit") return (await mail.submit(letter, { key })).id;
  if (via === "publish") return app.publish("mail.requested", letter, { key });
  if (via === "signal") {
    const run = (await mailbox.find(program))!;
    await run.signal("mail", letter, { key });
    return run.id;
  }
  return (await mailbox.signalWithStart("mail", letter, { key: program, input: { program }, signalKey: key })).id;
}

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
    for (const { op, id, undo_failures, undoes = [id], undeclared, default_retries } of undos) {
      for (const key of op === "children" ? failure.stepKeys(id) : [undefined]) {
        const fields = { failed_run: failure.runId, step_key: key, receipt: failure.stepResult(id) };
        const name = `undo ${id}`;
        const options = { undoes: undeclared ? undefined : undoes, key, retries: default_retries ? undefined : 1 };
        await this.task.step(name, this.#work(name, 0, undo_failures, fields), options);
      }
    }
  }

  async #block(block: Node[], saga: Saga): Promise<void> {
    for (const written of block) {
      const changes = written.varies ? readFileSync(this.#fileOf(`${written.id}.json`), "utf8") : "{}";
      const node = { ...written, ...(JSON.parse(changes) as object) };
      if (node.version && node.version !== CODE_VERSION) continue;
      if (node.op === "saga") {
        await this.saga(node);
      } else if (node.op === "parallel") {
        const branches = node.branches.map((branch) => this.#block(branch, saga));
        if (node.join === "settled") await Promise.allSettled(branches);
        await (node.join === "first" ? Promise.race(branches) : Promise.all(branches));
      } else if (node.op === "forget") {
        void this.#block(node.body, saga);
      } else if (node.op === "catch") {
        await this.#block(node.body, saga).catch((error: unknown) => {
          if (![StepFailed, CancelRequested, TimeoutError].some((kind) => error instanceof kind)) throw error;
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
    const { id, timeout_ms: timeout } = node;
    if (node.op === "throw" && task.attempt < (node.attempts ?? 1)) throw new Unavailable();
    if (node.op === "fault" && existsSync(this.#fileOf(node.id))) {
      unlinkSync(this.#fileOf(node.id));
      throw new Unavailable();
    }
    if (node.op === "progress") task.progress(node.percent);
    if (node.op === "send") await this.#send(node);
    if (node.op === "race") await this.#race(node, saga);
    if (node.op === "sleep") await task.sleep(node.id, node.ms);
    if (node.op === "signal") await task.signal(node.name ?? id, { key: id, cleanup: node.cleanup, timeout });
    if (node.op === "approval") await task.approval(id, "Proceed?", { timeout });
    if (node.op === "listen") await task.listen(id, { subject: program, timeout });
    if (node.op === "request") await (await task.request(id, { timeout })).reply("done");
    if (node.op === "receive") await task.receive(id, { signals: [id], timeout });
    if (node.op === "start") await task.start(node.id, app.remote<Input>(this.taskName), { program, body: node.body });
    if (node.op === "children") {
      const inputs = node.branches.map((body) => ({ program, body }));
      const value = await task.all(id, app.remote<Input>(this.taskName), inputs, { concurrency: node.concurrency });
      this.#note("result", id, { value });
    }
    if (node.op === "effect" && node.release) {
      await this.#effect(node).finally(() => this.#undo(node));
    } else if (node.op === "effect") {
      if (saga.eager) saga.effects.push(node);
      await this.#effect(node);
      if (!saga.eager) saga.effects.push(node);
    }
  }

  async #send(node: Send & { id: string }): Promise<void> {
    try {
      this.#note("result", node.id, { value: await sendMail(this.program, node) });
    } catch (error) {
      if (!node.ignores_errors) throw error;
    }
  }

  async #race({ id, name, ms, body = [], reads_loser }: Race, saga: Saga): Promise<void> {
    const signal = this.task.signal(name, { key: id });
    this.#note("result", id, { value: (await Promise.race([signal, this.task.sleep(`timer ${id}`, ms)])) ?? null });
    await this.#block(body, saga);
    if (reads_loser) this.#note("result", id, { value: await signal });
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
    appendEntry({ program, run: this.task.id, top, event, id, ...fields });
  }
}

function define(name: string): void {
  const options = {
    queue: name.startsWith("hasty_") ? "hasty_sagas" : "sagas",
    retries: 1,
    backoff: [20],
    ...(name.endsWith("once") && { cancellation: "once" as const }),
  };
  const defined = app.task(name, options, async (task, { program, body }: Input) => {
    const [top] = body as [SagaNode];
    await new Interpreter(task, name, program, top.id).saga(top);
    return top.id;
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
    for (const style of ["concurrent", "sequential"]) define(`${prefix}${style}_${cancellation}`);
  }
}

const settings = { concurrency: Number(SLOTS), lease: Number(LEASE_S) * 1000 };
const worker = await app.worker({ queues: ["sagas"], grace: "1h", ...settings });
await app.worker({ queues: ["hasty_sagas"], grace: "20ms", ...settings });
process.stdin.once("data", () => void worker.stop());
process.stdin.on("end", () => process.exit()).resume(); // Running steps would wait for the whole grace period.
