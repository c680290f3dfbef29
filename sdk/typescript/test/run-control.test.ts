// Pausing, editing and dismissing single runs.

import assert from "node:assert/strict";
import { after, test } from "node:test";
import { App, NonRetryable, TestApp } from "flowfabric";
import { collect, until } from "./helpers.js";

const app = new App("unused.db");
const clock = await TestApp.start(app);
after(() => clock.close());

for (const next of ["step", "run", "start"]) {
  test(`a pause saves the running step and holds back task.${next}`, async () => {
    const effects: string[] = [];
    const child = app.task(`child-${next}`, () => effects.push("second"));
    const parent = app.task(`parent-${next}`, async (task) => {
      await task.step("tidy", () => null, { cleanup: true });
      await task.step("first", async () => {
        await (await app.find(task.id))!.pause("review");
        effects.push("first");
      });
      if (next === "step") await task.step("second", () => effects.push("second"));
      else if (next === "run") await task.run("second", child, undefined);
      else await (await task.start("second", child, undefined)).result();
      return task.attempt;
    });
    const run = await parent.submit(undefined);
    await until(async () => ["paused", "completed"].includes((await run.describe()).status));
    assert.equal((await run.steps()).length, 2);
    await run.unpause();
    assert.equal(await run.result(), 0);
    assert.deepEqual(effects, ["first", "second"]);
  });
}

test("an edit replaces the input and the start time", async () => {
  const greet = app.task("greet", (_task, name: string) => `Hello ${name}`);
  const run = await greet.submit("An", { delay: "30d" });
  await assert.rejects(run.edit({}), { code: "invalid_input" });
  await assert.rejects(run.edit({ startAt: new Date(NaN) }), { field: "startAt" });
  await run.edit({ input: "Ann", delay: "1d" });
  assert.equal((await run.describe()).status, "scheduled");
  await run.edit({ startAt: new Date(0) });
  assert.equal(await run.result(), "Hello Ann");
  await assert.rejects(run.edit({ delay: 0 }), { code: "execution_not_eligible" });
});

test("a dismissed run needs force to retry its failed steps", async () => {
  const charged: string[] = [];
  const charge = (card: string) => {
    if (card === "bad") throw new NonRetryable("declined");
    charged.push(card);
  };
  const bill = app.task("bill", async (task, cards: string[]) => {
    for (const [key, card] of Object.entries(cards))
      await task.step("charge", () => charge(card), { key }).catch(String);
    if (cards.includes("bad")) throw new NonRetryable("a charge failed");
  });
  const run = await bill.submit(["bad", "visa"]);
  await assert.rejects(run.result());
  assert.equal((await run.previewRetry()).failedSteps, true);
  await run.dismiss("duplicate");
  assert.equal((await collect(app.runs({ dismissed: true })))[0]?.dismissed, "manual");
  assert.deepEqual(await collect(app.runs({ task: "bill", dismissed: false })), []);
  assert.equal((await run.previewRetry({ failedSteps: true })).outcome, "reject");
  await run.edit({ input: ["amex", "visa"] });
  await run.retry({ failedSteps: true, force: true });
  await run.result();
  assert.deepEqual(charged, ["visa", "amex"]);
  await assert.rejects(run.retry({ keepStart: true }), /has completed/);
  await run.retry({ rerun: true });
  await run.result();
});
