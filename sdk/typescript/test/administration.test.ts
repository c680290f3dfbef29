// Counting, pausing and starting work from an application, and workers that exit when they are idle.

import assert from "node:assert/strict";
import { test } from "node:test";
import { App, BadValue, TestApp } from "flowfabric";
import { collect } from "./helpers.js";
import { Project } from "./project.js";

void test("an application counts, pauses and starts its work", async (context) => {
  const app = new App("unused.db");
  const send = app.task("send", { queue: "mail" }, (_task, count: number) => count);
  const clock = await TestApp.start(app, { now: new Date("2032-01-01") });
  context.after(() => clock.close());
  for (const target of [{ queue: "mail" }, { task: send }]) {
    const run = await send.submit(1, { delay: "1d" });
    await app.pause(target);
    await run.startNow();
    assert.equal(await app.isPaused(target), true);
    assert.deepEqual(await app.countRuns({ status: ["paused", "scheduled"] }), { byStatus: { paused: 1 }, more: [] });
    await app.resume(target);
    assert.equal(await app.isPaused(target), false);
    assert.equal(await run.result(), 1);
  }
  assert.equal(await app.isPaused({ queue: "missing" }), false);
  await assert.rejects(app.pause({ queue: "mail", task: "send" }), BadValue);

  await app.schedule("monthly", "0 0 L * *", send, 2, { startAt: new Date("2032-02-01") });
  assert.deepEqual((await collect(app.schedules()))[0]!.nextAt, new Date("2032-02-29"));
  await app.schedule("monthly", "0 0 L * *", send, 2, { endAt: new Date("2032-01-30") });
  assert.equal((await collect(app.schedules()))[0]!.nextAt, undefined);
  await app.pause({ schedule: "monthly" });
  assert.equal(await app.isPaused({ schedule: "monthly" }), true);
  assert.equal(await (await app.runSchedule("monthly")).result(), 2);
});

void test("work --exit-when-idle finishes its runs first", async (context) => {
  const project = new Project(context, `app.task("slow", () => new Promise((resolve) => setTimeout(resolve, 500)));`);
  const run = await project.submit("slow");
  const command = project.flowfabric("work tasks.mjs --processes 2 --grace 0s --exit-when-idle 50ms");
  assert.deepEqual(await command.exited, [0, null]);
  assert.equal((await run.describe()).status, "completed");
});
