import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { App, contract, TestApp } from "flowfabric";
import { z } from "zod";
import { collect } from "./helpers.js";

async function start(context: TestContext) {
  const app = new App("never-opened.db", { logger: { warn: () => undefined } });
  const clock = await TestApp.start(app);
  context.after(() => clock.close());
  return { app, clock };
}

test("events start, wake and cancel the runs of their subject", async (context) => {
  const { app, clock } = await start(context);
  const onboard = app.task("onboard", { on: ["joined"], cancelOn: "left" }, async (task, plan: string) => {
    const paid = await task.listen("paid", { schema: z.number(), timeout: "3d" });
    return [task.subject, plan, paid];
  });
  const parent = app.task("parent", (task) => task.run("child", onboard, "free", { subject: "ann" }));
  const [withChild, leaving] = [await parent.submit(), await onboard.submit("free", { subject: "bob" })];
  const withoutSubject = await onboard.submit("free");
  await clock.advance();

  const id = await app.publish("joined", "pro", { subject: "ann", key: "k" });
  assert.equal(await app.publish("joined", "repeat", { subject: "ann", key: "k" }), id);
  await app.publish("paid", "not a number", { subject: "ann" });
  await app.publish("paid", 5, { subject: "ann" });
  await app.publish("left", undefined, { subject: "bob" });
  await clock.advance("3d");

  const started = await collect(app.runs({ tags: { event: "joined" } }));
  assert.deepEqual(await Promise.all(started.map((run) => app.run(run.id).result())), [["ann", "pro", 5]]);
  assert.deepEqual(await withChild.result(), ["ann", "free", 5]);
  await assert.rejects(leaving.result(), { code: "run_cancelled", message: /left/ });
  await assert.rejects(withoutSubject.result(), { errorType: "TimeoutError" });
});

test("a wait that loses a race leaves its event, with its types, for the next wait", async (context) => {
  const { app, clock } = await start(context);
  const long = "b".repeat(128);
  const race = app.task("race", async (task) => {
    await task.signal("go");
    const winner = await task.race([task.listen("a"), task.listen(long)]);
    return [winner, (await task.listen<Date>(long, { key: 2 })).getTime()];
  });
  const run = await race.submit();
  await app.publish("a", 1);
  await app.publish(long, new Date(2), { values: "rich" });
  await clock.advance();
  await run.signal("go");
  assert.deepEqual(await run.result(), [1, 2]);
});

test("an event that a step publishes records its cause", async (context) => {
  const { app, clock } = await start(context);
  app.task("echo", { on: "ping" }, async (task, turn: number) => {
    if (turn < 2) await task.step("again", (step) => app.publish("ping", turn + 1, { key: step.idempotencyKey }));
  });
  await app.publish("ping", 0);
  await clock.advance();
  const { connection } = app as unknown as { connection: { call(request: object): Promise<{ events: object[] }> } };
  const { events } = await connection.call({ path: "/v1/published" });
  assert.equal(events.length, 3);
  assert.match(JSON.stringify(events[0]), /"depth":2,"loop":true,"cause":.*"task":"echo"/);
});

test("invalid arguments are rejected before anything is sent", async () => {
  const app = new App("never-opened.db");
  const bad = (field: string) => ({ name: "BadValue", field });
  await assert.rejects(app.publish(""), bad("name"));
  await assert.rejects(
    app.publish("a", {}, "ann" as never),
    /options: expected an object, got the string "ann".*subject/,
  );
  await assert.rejects(app.publish("a", 1, { values: {} as never }), /values: an object is not valid/);
  assert.throws(() => contract("a", { values: { total: z.number() } as never }), /don't declare exposed values/);
  await assert.rejects(app.publish("a", 1, { subject: "a\nb" }), bad("subject"));
  await assert.rejects(app.publish("a", 1, { key: "" }), bad("key"));
  await assert.rejects(app.publish("a", "x".repeat(65_535)), bad("value"));
  await assert.rejects(app.remote("a").submit(1, { subject: "x".repeat(257) }), bad("subject"));
  assert.throws(() => app.task("a", { on: [..."abcdefghijklmnopq"] }, () => 1), bad("on.length"));
});
