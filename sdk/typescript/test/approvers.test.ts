import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { App, TestApp } from "flowfabric";

async function start(context: TestContext) {
  const app = new App("never-opened.db", { logger: { warn: () => undefined } });
  const clock = await TestApp.start(app);
  context.after(() => clock.close());
  const payout = app.task("payout", { retries: 0 }, async (task, approvers: string[]) => {
    await task.sleep("settle", "1h");
    return task.approval("pay", "Pay?", { approvers });
  });
  return { payout, clock };
}

test("an approval with approvers sets an early answer aside, and stores the actor", async (context) => {
  const { payout, clock } = await start(context);
  const run = await payout.submit(["group:finance", "token:bot"]);
  await run.approve("pay");
  await clock.advance("2h");
  await run.reject("pay", { by: "Ada" });
  assert.equal(await run.result(), false);
  const answer = (await run.steps()).find(({ name }) => name === "pay")!;
  assert.deepEqual([answer.by, answer.actor, answer.approvers], ["Ada", "local", ["group:finance", "token:bot"]]);
});

test("invalid approvers fail the run instead of asking everyone", async (context) => {
  const { payout, clock } = await start(context);
  for (const approvers of [[], ["finance"], "group:finance", null, Array(33).fill("user:a")]) {
    const run = await payout.submit(approvers as string[]);
    await clock.advance("2h");
    await assert.rejects(run.result(), { errorType: "BadValue", message: /approvers/ });
  }
});
