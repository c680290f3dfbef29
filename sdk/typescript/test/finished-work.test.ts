// Finished work doesn't fail because of its result, its progress report or a computed delay.

import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { App, TestApp } from "flowfabric";
import { z } from "zod";

const warnings: string[] = [];
const app = new App("unused.db", { logger: { warn: (message) => warnings.push(message) } });
let clock: TestApp;
before(async () => (clock = await TestApp.start(app, { lease: "1d" })));
after(() => clock.close());

test("a run can return steps and children that return nothing", async () => {
  const nothing = () => undefined;
  const child = app.task("child", nothing);
  const steps = app.task("steps", { result: z.array(z.void()) }, (task) => Promise.all([task.step("a", nothing)]));
  const children = app.task("children", (task) => task.all("all", child, [undefined]));
  assert.deepEqual([await steps.run(), await children.run(), warnings], [[undefined], [undefined], []]);
});

test("only reading an omitted part of a run's result fails", async () => {
  const post = app.task("post", () => ({ id: 7, response: new Response() }));
  const parent = app.task("parent", (task) => task.run("post", post, undefined));
  for (const result of [await post.run(), await parent.run()]) {
    assert.equal(result.id, 7);
    assert.throws(() => result.response, { name: "BadValue", field: "result.response" });
  }
  assert.match(warnings.at(-1)!, /: run .* is saved without a part of its result/);
  const whole = await app.task("whole", (task) => task.step("post", () => new Response())).run();
  assert.throws(() => whole.status, { name: "BadValue" });
});

test("a result with a part that Python omitted can be copied and forwarded", async () => {
  const marker = { "$flowfabric.unsaved": "socket is not JSON serializable" };
  const stored = { count: 3, response: marker, items: [1, marker] };
  const python = app.task("python", () => stored);
  const result = await app.task("forward", (task) => task.run("python", python, undefined)).run();
  const { response, ...rest } = result;
  assert.deepEqual(Object.keys(rest), ["count", "items"]);
  assert.equal(JSON.stringify(result), JSON.stringify(stored));
  assert.throws(() => Number(response), { name: "BadValue" });
});

test("unfinished work and a missing part of a schema still fail the run", async () => {
  const forgetful = app.task("forgetful", () => ({ sent: [Promise.resolve()] }));
  await assert.rejects(forgetful.run(), { name: "RunFailed", message: /result\.sent\[0\]: .*Await/ });
  const typed = app.task("typed", { result: z.object({ ratio: z.number() }) }, () => ({ ratio: NaN }));
  await assert.rejects(typed.run(), { name: "RunFailed", errorType: "BadValue" });
});

test("a percentage is clamped or ignored, with one warning", async () => {
  const given = [110, -1, Infinity, NaN, { rows: 3 }, 100.5];
  const report = app.task("report", (task, index: number) => {
    task.progress(5);
    for (const message of ["x".repeat(65_537), "\0\ud800", 42]) task.progress(given[index] as never, message as never);
  });
  for (const [index, percent] of [100, 0, 100, 5, 5, 100].entries()) {
    const run = await report.submit(index);
    await run.result();
    assert.deepEqual((await run.describe()).progress, { percent, message: "42" });
  }
  assert.equal(warnings.filter((text) => text.includes("reported the progress")).length, 5);
});

test("a negative delay means now, and a long key is named", async () => {
  const job = app.task("job", () => "done");
  assert.equal(await job.run(undefined, { delay: -1, key: "é".repeat(128) }), "done");
  const later = await job.submit(undefined, { delay: "1h" });
  await later.edit({ delay: -1 });
  assert.equal(await later.result(), "done");
  const expected = { code: "invalid_input", message: /^key: .* 257 bytes, and the limit is 256\. Use a hash/ };
  await assert.rejects(job.submit(undefined, { key: `${"é".repeat(128)}x` }), expected);
});

test("a task whose events bypass its defaults causes a warning", async () => {
  app.task("index", { on: "edited", defaults: () => ({ key: "a" }) }, () => undefined);
  assert.match(warnings.at(-1)!, /task index has both "on" and "defaults"/);
  await clock.advance();
});

test("a retention of zero causes a warning", async () => {
  app.task("brief", { retention: 0 }, () => undefined);
  assert.match(warnings.at(-1)!, /task brief has a retention of 0/);
  await clock.advance();
});

test("emitting less in a replay warns", async () => {
  const advise = app.task("advise", async (task, isReplayed: boolean) => {
    const found: string[] = [];
    await task.step("search", () => found.push("source"));
    for (const item of isReplayed ? ["source"] : found) task.emit(item);
    await task.sleep("think", "1h");
    task.emit("answer");
  });
  const [, lossy] = [await advise.submit(true), await advise.submit(false)];
  await clock.advance("2h");
  const aboutLossy = warnings.filter((text) => text.includes("fewer stream")).map((text) => text.includes(lossy.id));
  assert.deepEqual(aboutLossy, [true]);
});
