// Replaying stored runs on new code with `app.check`, and the commands `check` and `debug`.

import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { App, BadValue, CancelRequested, RunNotFound, type Task, TestApp } from "flowfabric";
import { z } from "zod";
import { reaches } from "./helpers.js";
import { Project } from "./project.js";

const logger = { warn: () => undefined };
let effects = 0;
const effect = () => `receipt ${++effects}`;

async function order(task: Task): Promise<void> {
  await task.step("charge", effect);
  await task.step("mail", effect, { key: 7 });
  task.log("mailed");
  task.emit("mailed");
  await task.signal("shipped");
}

async function setUp(context: TestContext) {
  const [app, next] = [new App("unused.db", { logger }), new App("unused.db", { logger })];
  const orders = app.task("order", order);
  const clock = await TestApp.start(app, { clients: [next] });
  context.after(() => clock.close());
  return { app, next, orders, clock };
}

void test("the subject of an open listen", async (context) => {
  const { app, next, clock } = await setUp(context);
  const version = (subject?: string) => (task: Task) => task.listen("paid", { subject }).then(() => task.signal("go"));
  const verdictWith = async (subject?: string) => {
    next.task("pay", version(subject));
    return (await next.check())[0]?.verdict;
  };
  await app.task("pay", version()).submit(undefined, { subject: "7" });
  await clock.advance();
  for (const subject of [undefined, "7"]) assert.equal(await verdictWith(subject), "ok");
  for (const subject of ["", "user-7"]) assert.equal(await verdictWith(subject), "changed");
  await app.publish("paid", 1, { subject: "7" });
  await clock.advance();
  assert.equal(await verdictWith("user-7"), "ok");
});

void test("the names of an open receive", async (context) => {
  const { app, next, clock } = await setUp(context);
  const version = (signals: string[], requests: string[]) => async (task: Task) => {
    await task.receive("inbox", { signals, requests });
  };
  const verdictWith = async (signals: string[], requests: string[]) => {
    next.task("cart", version(signals, requests));
    return (await next.check())[0]?.verdict;
  };
  await app.task("cart", version(["add", "clear"], ["total"])).submit();
  await clock.advance();
  assert.equal(await verdictWith(["add"], ["total"]), "ok");
  assert.equal(await verdictWith(["add", "coupon"], []), "changed");
  assert.equal(await verdictWith([], ["add"]), "changed");
});

void test("verdicts, with no step, hook or write", async (context) => {
  const { next, orders, clock } = await setUp(context);
  const run = await orders.submit();
  await clock.advance();
  next.use(effect);
  next.onFailure(effect);
  const observe = async () => [effects, await run.describe(), await run.steps()];
  const before = await observe();
  const schema = z.number();
  const cases: [(task: Task) => unknown, string, RegExp][] = [
    [order, "ok undefined", /^$/],
    [
      (task) => Promise.all([task.start("a", orders, undefined), task.step("b", effect), order(task)]),
      "ok undefined",
      /^$/,
    ],
    [(task) => task.step("charge", effect, { schema }).catch(() => 0), "undecodable charge", /number/],
    [() => Promise.reject(new RangeError("new")), "raises undefined", /RangeError: new/],
    [(task) => task.step("fraud", effect).then(() => order(task)), "changed charge", /new step "fraud"/],
    [(task) => task.step("charge", effect), "changed mail", /"mail" \(key 7\)/],
    [(task) => task.sleep("charge", 1), "changed charge", /as a sleep/],
    [
      (task) => task.step("mail", effect, { key: 7 }).then(() => task.step("charge", effect)),
      "changed shipped",
      /open/,
    ],
    [(task) => task.continueAsNew(), "changed charge", /saved step/],
  ];
  for (const [handler, expected, message] of cases) {
    next.task("order", handler);
    const [result] = await next.check();
    assert.equal(`${result!.runId} ${result!.verdict} ${result!.step}`, `${run.id} ${expected}`);
    assert.match(result!.message, message);
  }
  next.task("order", { input: schema }, order);
  assert.equal((await next.check())[0]!.verdict, "undecodable");
  assert.deepEqual(await observe(), before);
});

void test("unchanged code is ok in every status", async (context) => {
  const { app, orders, clock } = await setUp(context);
  const trip = app.task("trip", { deadline: "1d" }, async (task) => {
    await Promise.all(Array.from({ length: 60 }, (_, key) => task.step("part", () => "x".repeat(300), { key })));
    try {
      const word = await task.race([task.signal("go"), task.run("order", orders, undefined)]);
      if (word === "continue") await task.continueAsNew();
      await task.step("book", () => assert.equal(word, "complete"));
    } catch (error) {
      if (error instanceof CancelRequested) await task.sleep("refund", "1h", { cleanup: true });
      throw error;
    }
  });
  for (const ending of ["complete", "fail", "continue", "cancel", "ask", "expire"]) {
    const run = await trip.submit();
    await clock.advance();
    assert.equal((await app.check({ task: trip }))[0]!.verdict, "ok");
    if (ending === "cancel" || ending === "ask") await run.cancel("no", { ask: ending === "ask" });
    else if (ending !== "expire") await run.signal("go", ending);
    for (const duration of ["0s", "2d"] as const) {
      await clock.advance(duration);
      assert.deepEqual(
        [ending, await app.check({ run })],
        [ending, [{ runId: run.id, task: "trip", verdict: "ok", message: "" }]],
      );
    }
  }
});

void test("requests and exposed values", async (context) => {
  const { app, next, clock } = await setUp(context);
  const cart = (schema: z.ZodType, total: number) => async (task: Task) => {
    for (const key of [0, 1]) {
      const request = await task.request("add", { key, schema });
      task.expose("total", total);
      await request.reply(total);
    }
  };
  const run = await app.task("cart", cart(z.number(), 1)).submit();
  await run.request("add", 5, { timeout: "1h" });
  await clock.advance();
  next.task("cart", cart(z.number(), 2));
  assert.deepEqual([(await next.check())[0]!.verdict, await run.value("total")], ["ok", 1]);
  next.task("cart", cart(z.string(), 1));
  const [result] = await next.check();
  assert.deepEqual([result!.verdict, result!.step], ["undecodable", "request add"]);
});

void test("published events", async (context) => {
  const { app, next, clock } = await setUp(context);
  const onboard = (schema: z.ZodType) => async (task: Task) => {
    await task.listen("ordered", { schema });
    await task.listen(`paid by ${task.subject}`);
  };
  await app.task("onboard", onboard(z.number())).submit(undefined, { subject: "ann" });
  await app.publish("ordered", 5, { subject: "ann" });
  await clock.advance();
  next.task("onboard", onboard(z.string()));
  assert.deepEqual([(await app.check())[0]!.verdict, (await next.check())[0]!.verdict], ["ok", "undecodable"]);
});

void test("selection, pages, and a job without steps", async (context) => {
  const { app, orders, clock } = await setUp(context);
  const large = app.task("large", async (task) => {
    for (let key = 0; key < 11; key++) await task.step("part", () => "x".repeat(1e6), { key });
    await task.signal("never");
  });
  const plain = app.task("plain", { retries: 1, backoff: ["1h"] }, () => Promise.reject(new Error(effect())));
  for (const task of [large, plain, orders])
    await task.submit(undefined, { key: `a/${task.name}` }).then(() => clock.advance(1));
  await orders.submit(undefined, { delay: "1h" });
  const check = async (options = {}) => (await app.check(options)).map(({ task, verdict }) => `${task} ${verdict}`);
  const before = effects;
  assert.deepEqual([await check(), effects], [["order ok", "plain ok", "large ok"], before]);
  assert.deepEqual([await check({ run: "a/plain" }), effects], [["plain ok"], before + 1]);
  assert.deepEqual(await check({ limit: 1 }), ["order ok"]);
  await assert.rejects(check({ run: "missing" }), RunNotFound);
  for (const options of [{ task: "missing" }, { limit: 0 }, { run: "" }, { tasks: [] }])
    await assert.rejects(check(options), BadValue);
});

void test("the commands", async (context) => {
  const project = new Project(
    context,
    `app.task("order", async (task) => {
      await task.step("charge", () => note("charged"));
      if (task.key === "blocks") Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0);
      await task.step("mail", () => note("mailed"), { key: 7 });
      await task.signal("shipped");
    });
    app.task("waits", (task) => Promise.all([task.listen("paid"), task.request("add")]));
    app.task("hangs", () => new Promise(() => {}));`,
  );
  const [orders, hangs] = [project.app.task("order", order), project.app.task("hangs", order)];
  const waits = project.app.task("waits", (task) => Promise.all([task.listen("paid"), task.request("add")]));
  const renamed = project.app.task("renamed", order);
  const worker = await project.app.worker();
  await reaches(await waits.submit(undefined, { key: "waiting" }), "awaiting_signal");
  await reaches(await hangs.submit(), "awaiting_signal");
  for (const key of ["blocks", "fine"]) await reaches(await orders.submit(undefined, { key }), "awaiting_signal");
  await worker.stop();
  await renamed.submit();
  async function expect(words: string, status: number, output: RegExp) {
    const program = project.flowfabric(words);
    assert.equal((await program.exited)[0], status, program.output);
    assert.match(program.output, output);
  }
  await Promise.all([
    expect("check tasks.mjs --task order", 1, /takes over 10 s\n1 ok, 1 raises/),
    expect("check tasks.mjs --task hangs --json", 1, /"verdict": "raises"/),
  ]);
  await expect("check tasks.mjs --limit 1", 0, /"renamed", so at least 1 of.*Raise --limit/s);
  await expect("debug tasks.mjs fine", 0, /step "charge" completed "receipt.*stopped: signal "shipped" waiting/s);
  await expect("debug tasks.mjs waiting", 0, /stopped: event "paid" waiting.*stopped: request "add" waiting/s);
  await expect("debug tasks.mjs missing", 2, /code outside steps runs.*not found/s);
  await expect("check missing.mjs", 2, /is not a file/);
  await project.flowfabric("debug tasks.mjs fine --inspect 0").prints("Debugger listening on ws://127.0.0.1:");
  assert.deepEqual(project.notes(), []);
});

void test("a run in a queue that the new code lacks", async (context) => {
  const { next, orders, clock } = await setUp(context);
  await orders.submit(undefined, { queue: "order" });
  await clock.advance();
  next.task("order", { queue: "new" }, order);
  const [result] = await next.check();
  assert.equal(result?.verdict, "ok");
  assert.match(result.message, /queue "order"/);
});
