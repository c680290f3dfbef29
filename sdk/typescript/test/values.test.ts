// Rich values, and results that JSON cannot carry.

import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { App, contract, TestApp } from "flowfabric";
import { z } from "zod";
import { reaches } from "./helpers.js";

const warnings: string[] = [];
const app = new App("unused.db", { logger: { warn: (message) => warnings.push(message) } });
let clock: TestApp;
before(async () => (clock = await TestApp.start(app, { lease: "1d" })));
after(() => clock.close());

const sample = () => ({
  at: new Date(5),
  text: new Date(5).toISOString(),
  numbers: [2n ** 70n, NaN, -Infinity, 1, undefined, null],
  nested: new Map([[new Date(1), new Set([1n, 2n])]]).set(new Date(2), new Set([3n])),
  bytes: [Buffer.from("ab"), new Uint8Array([0, 255]), new Uint8Array([7]).buffer],
});

test("rich values survive inputs, steps, signals, children, continueAsNew and results", async () => {
  const schema = z.custom<ReturnType<typeof sample>>((value) => (value as { at: unknown }).at instanceof Date);
  const Relay = contract("relay", { values: "rich", input: z.tuple([z.bigint(), schema]), signals: { go: schema } });
  const echo = app.task("echo", { values: "rich" }, (_task, value: ReturnType<typeof sample>) => value);
  const relay = app.task(Relay, async (task, [round, input]) => {
    if (round === 0n) await task.continueAsNew([1n, input]);
    const saved = await task.step("load", sample);
    assert.deepEqual(saved, sample());
    const children = [await task.run("one", echo, input), ...(await task.all("many", echo, [input]))];
    return [input, saved, await task.signal("go"), ...children];
  });
  const run = await relay.submit([0n, sample()]);
  await reaches(run, "awaiting_signal");
  await run.signal("go", sample());
  assert.deepEqual(await run.result(), Array(5).fill(sample()));
  assert.deepEqual(await run.input(), [1n, sample()]);
  const stored = (await run.steps())[0]?.result as Record<string, unknown>;
  assert.deepEqual([stored.at, stored.bytes], [sample().text, ["YWI=", "AP8=", "Bw=="]]);
  const started = await relay.signalWithStart("go", sample(), { key: "started", input: [1n, sample()] });
  assert.deepEqual(await started.result(), Array(5).fill(sample()));
});

test("the types of a long list or map take little space", async () => {
  const rows = Array.from({ length: 4000 }, (_, id) => ({ id: BigInt(id), at: id % 2 ? new Date(id) : null }));
  const value = { rows, pairs: new Map(rows.map(({ id }) => [id, id])) };
  const load = app.task("load", { values: "rich" }, (task) => task.step("rows", () => value));
  assert.deepEqual(await load.run(), value);
});

test("a step is saved without the parts that cannot be stored, and only reading them fails", async () => {
  let calls = 0;
  const graph = Array.from({ length: 30 }, () => ({ links: [] as unknown[] }));
  for (const node of graph) node.links.push(...graph);
  const notify = app.task("notify", async (task) => {
    const response = await task.step("post", () => (calls++, new Response("ok")));
    const row = await task.step("insert", () => (calls++, { name: "a", id: 1n, graph }));
    const nothing = await task.step("void", () => (calls++, Promise.all([undefined, undefined])));
    await task.sleep("replay", "1m");
    assert.throws(() => row.id, { name: "BadValue", field: "insert.id", message: /a bigint/ });
    assert.throws(() => (response as unknown as Response).status, { name: "BadValue", field: "post" });
    return [row.name, nothing.map(String)];
  });
  const run = await notify.submit();
  await reaches(run, "sleeping");
  await clock.advance("1m");
  assert.deepEqual([await run.result(), calls], [["a", ["undefined", "undefined"]], 3]);
  assert.equal(warnings.filter((text) => /is saved without .* (post|insert\.id):/.test(text)).length, 2);
});

test("a step's schema parses the saved result, and a mismatch doesn't repeat the step", async () => {
  let calls = 0;
  const schema = z.object({ at: z.coerce.date() });
  const load = app.task("invoice", { retries: 2 }, async (task, at: string) => {
    return (await task.step("load", () => (calls++, { at }), { schema })).at.getTime();
  });
  assert.equal(await load.run(new Date(5).toISOString()), 5);
  await assert.rejects(load.run("never"), { errorType: "BadValue", message: /^load\.at: / });
  assert.equal(calls, 2);
});

test("reading a getter that is not stored throws, and the other fields are usable", async () => {
  class Money {
    dollars = 2;
    get cents() {
      return this.dollars * 100;
    }
  }
  const price = app.task("price", async (task, readsGetter: boolean) => {
    const prices = await task.step("prices", () => [new Money(), new Money()]);
    return readsGetter ? prices[1]!.cents : prices.map((one) => ({ ...one }));
  });
  assert.deepEqual(await price.run(false), [{ dollars: 2 }, { dollars: 2 }]);
  await assert.rejects(price.run(true), { errorType: "BadValue", message: /cents: a class's getter is not stored/ });
});
