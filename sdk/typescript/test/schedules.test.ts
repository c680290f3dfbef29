// Schedules that are created at run time.

import assert from "node:assert/strict";
import { test } from "node:test";
import { App, TestApp } from "flowfabric";
import { z } from "zod";
import { collect } from "./helpers.js";

void test("a schedule for each user", async (context) => {
  const app = new App("unused.db");
  for (const name of ["mail", "user"]) app.limit(name, { running: 1 });
  const sent: unknown[] = [];
  const digest = app.task("digest", { values: "rich" }, (task, topics: Set<string>) => {
    sent.push([topics, task.subject, task.scheduledFor?.toISOString()]);
  });
  const clock = await TestApp.start(app, { now: new Date("2030-01-01") });
  context.after(() => clock.close());
  const options = {
    zone: "Europe/Berlin",
    subject: "ada",
    limits: ["mail"],
    extraLimits: ["user:ada"],
    share: "a",
  };
  await app.schedule("digest/ada", "0 9 * * *", digest, new Set(["old"]));
  await app.schedule("digest/ada", "0 9 * * *", digest, new Set(["new"]), { ...options, jitter: "5m" });
  await app.schedule("other", "@yearly", app.remote("other"), null);
  const nextAt = new Date("2030-01-01T08:02:24.999Z"); // the jitter depends only on the schedule and the time
  assert.deepEqual(await collect(app.schedules({ task: digest })), [
    { name: "digest/ada", cron: "0 9 * * *", zone: "Europe/Berlin", task: "digest", paused: false, nextAt },
  ]);
  await clock.advance("1d");
  assert.deepEqual([await app.unschedule("digest/ada"), await app.unschedule("digest/ada")], [true, false]);
  await clock.advance("1d");
  assert.deepEqual(sent, [[new Set(["new"]), "ada", "2030-01-01T08:00:00.000Z"]]);
});

void test("invalid arguments store nothing", async (context) => {
  const [app, other] = [new App("unused.db"), new App("unused.db")];
  const report = app.task("report", { schedule: "@daily", input: z.object({}) }, () => undefined);
  const clock = await TestApp.start(app, { clients: [other] });
  context.after(() => clock.close());
  const rejects = (call: Promise<unknown>, field: string) => assert.rejects(call, { name: "BadValue", field });
  for (const [field, value] of Object.entries({
    key: "k",
    delay: 1,
    zone: "Mars",
    jitter: "2d",
  })) {
    await rejects(app.schedule("a", "@daily", report, {}, { [field]: value }), field);
  }
  await rejects(app.schedule("a", "61 * * * *", report, {}), "cron");
  await rejects(app.schedule("a", "@daily", report, 7 as never), "input");
  for (const caller of [app, other]) {
    await rejects(caller.schedule("report", "@hourly", report, {}), "name");
    await rejects(caller.unschedule("report"), "name");
  }
  assert.deepEqual(
    (await collect(app.schedules())).map(({ cron }) => cron),
    ["@daily"],
  );
});
