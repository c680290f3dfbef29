import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { App, BadValue, contract, TestApp, type } from "flowfabric";
import { z } from "zod";
import { collect, reaches, until } from "./helpers.js";

const quiet = { warn() {} };

async function startApp(context: TestContext, define: (app: App) => unknown) {
  const app = new App("unused.db", { logger: quiet });
  define(app);
  const store = await TestApp.start(app);
  context.after(() => store.close());
  return { app, store };
}

const Order = contract("order", {
  input: z.object({ id: z.string(), due: z.date() }),
  result: z.object({ cents: z.number(), due: z.date() }),
  signals: { paid: z.object({ cents: z.number() }), note: z.string().transform((text) => text.length) },
  events: z.object({ at: z.date() }),
});
const due = new Date("2031-05-06T07:08:09Z");

test("a contract checks and converts the input, signals, events and result", async (context) => {
  const { app } = await startApp(context, (app) =>
    app.task(Order, async (task, { due }) => {
      task.emit({ at: due });
      const { cents } = await task.signal("paid");
      const notes = await task.signals("note");
      return { cents: cents + notes.reduce((sum, length) => sum + length, 0), due: new Date(due.getTime() + 1) };
    }),
  );
  const orders = app.remote(Order);
  await assert.rejects(orders.submit({ id: 7 as never, due }), { name: "BadValue", field: "input.id" });
  await assert.rejects(orders.submit({ id: "a", due: "soon" as never }), { field: "input.due" });
  const run = app.run(Order, (await orders.submit({ id: "a", due }, { key: "a" })).id);
  await assert.rejects(run.signal("paid", { cents: "1" as never }), { field: "value.cents" });
  await assert.rejects(run.signal("payed" as "paid", { cents: 1 }), /no signal named "payed".*\[paid, note\]/);
  await assert.rejects(orders.signalWithStart("note", 1 as never, { key: "a", input: { id: "a", due } }), BadValue);
  await run.signal("note", "four");
  await app.run(run.id).signal("note", { sentWithout: "the contract" });
  await run.signal("paid", { cents: 100 });
  const expected = { cents: 104, due: new Date(due.getTime() + 1) };
  assert.deepEqual(await run.result(), expected);
  assert.deepEqual(await (await orders.find("a"))?.result(), expected);
  assert.deepEqual(await collect(run.stream()), [{ id: 1, value: { at: due } }]);
  assert.equal((await collect(app.runs())).length, 1);
});

test("a result that doesn't fit fails its own run without a retry", async (context) => {
  const Half = contract("half", { input: z.number(), result: z.int() });
  const Halves = contract("halves", { input: z.number(), result: z.int() });
  let calls = 0;
  const { app, store } = await startApp(context, (app) => {
    app.task(Half, { retries: 3 }, (_task, value) => (calls++, value / 2));
    app.batch(Halves, { size: 2 }, (_task, values) => values.map((value) => value / 2));
  });
  await assert.rejects(app.remote(Half).run(3), { name: "RunFailed", errorType: "BadValue", message: /^result: / });
  assert.equal(calls, 1);
  const [even, odd] = await app.remote(Halves).submitMany([{ input: 4 }, { input: 5 }]);
  await store.advance("1s");
  assert.equal(await even?.result(), 2);
  await assert.rejects(odd!.result(), { errorType: "BadValue" });
});

test("dates are restored only where the schema asks for them", async (context) => {
  const either = z.union([z.object({ from: z.date() }), z.object({ count: z.number() })]);
  const input = z.object({ text: z.string(), days: z.array(z.date().nullable()), either });
  const { app } = await startApp(context, () => undefined);
  const kinds = app.task("kinds", { input }, (_task, { text, days, either }) =>
    [text, ...days, ...Object.values(either)].map((value) => value instanceof Date),
  );
  const value = { text: due.toISOString(), days: [due, null], either: { from: due } };
  assert.deepEqual(await kinds.run(value), [false, true, false, true]);
  const fromPython = { ...value, days: ["2031-05-06T09:08:09.000123+02:00"] };
  assert.deepEqual(await app.remote("kinds").run(fromPython), [false, true, true]);
  await assert.rejects(kinds.run({ ...value, days: ["2031-13-45T00:00:00Z" as never] }), { field: "input.days[0]" });
});

const Sync = contract("sync", {
  input: type<{ tenant: string; id: string }>(),
  result: z.date(),
  defaults: ({ tenant, id }) => ({ key: id, share: tenant, extraLimits: [`tenant:${tenant}`], tags: { tenant, id } }),
});

test("defaults come from the input, and a call's own options win", async (context) => {
  const { app } = await startApp(context, (app) => app.task(Sync, () => due));
  const sync = app.remote(Sync);
  const input = { tenant: "acme", id: "7" };
  const first = await sync.submit(input);
  assert.equal((await sync.submit(input, { key: undefined })).id, first.id);
  const { key, tags } = await (await sync.submit(input, { key: "own", tags: { id: "own" } })).describe();
  assert.deepEqual([key, tags], ["own", { tenant: "acme", id: "own" }]);
  for (const defaults of [() => Promise.resolve({}), () => undefined, () => ({ keys: "a" })]) {
    await assert.rejects(app.remote(contract("sync", { defaults: defaults as never })).submit(), BadValue);
  }
});

test("children get the limits and tags of their own input, but no key", async (context) => {
  const { app, store } = await startApp(context, (app) => {
    app.limit("tenant", { each: true, open: 1 });
    app.task(Sync, (task) => task.sleep("rest", "1h").then(() => due));
  });
  const inputs = ["acme", "acme", "zeta"].map((tenant) => ({ tenant, id: "same" }));
  const parent = app.task("parent", async (task) => {
    const all = await task.all("all", Sync, inputs);
    const [settled] = await task.allSettled("settled", Sync, inputs.slice(2));
    const started = await task.start("start", Sync, inputs[2]!);
    const results = [...all, settled?.status === "fulfilled" && settled.value, await started.result()];
    return [...results, await task.run("run", Sync, inputs[2]!)].map((result) => result instanceof Date);
  });
  const run = await parent.submit();
  await store.advance();
  const children = (await collect(app.runs({ parent: run.id }))).map(({ tags, status }) => `${tags?.tenant} ${status}`);
  assert.deepEqual(children.sort(), ["acme sleeping", "acme throttled", "zeta sleeping"]);
  await store.advance("5h");
  assert.deepEqual(await run.result(), Array(6).fill(true));
});

test("a run waits for a worker that has the submitter's version of the contract", async (context) => {
  const [Old, New] = [contract("greet", { input: z.string() }), contract("greet", { input: z.number() })];
  const { app, store } = await startApp(context, (app) => app.task(Old, () => "old"));
  const run = await app.remote(New).submit(1);
  await until(async () => /decode|definition/.test((await run.describe()).why ?? ""));
  app.task(New, () => "new");
  await store.advance("1m");
  await reaches(run, "completed");
  assert.equal(await run.result(), "new");
});

test("mistakes in a contract are reported where it is defined", () => {
  assert.throws(() => contract(""), { field: "name" });
  assert.throws(() => contract("a", { input: String as never }), { field: "input" });
  assert.throws(() => contract("a", { signals: { paid: undefined as never } }), { field: "signals.paid" });
  assert.throws(() => contract("a", { defaults: { key: "a" } as never }), { field: "defaults" });
  assert.throws(() => contract("a", { retries: 1 } as never), { field: "retries" });
  const app = new App("unused.db");
  assert.throws(() => app.task(Sync, { input: z.string() } as never, () => due), /set this option in the contract/i);
  assert.throws(() => app.run(Sync, undefined as never), { field: "id" });
});
