// A step does the work of the promises and iterators that it returns.

import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { setTimeout } from "node:timers/promises";
import { App, currentStep, TestApp } from "flowfabric";

const warnings: string[] = [];
const app = new App("unused.db", { logger: { warn: (message) => warnings.push(message) } });
let clock: TestApp;
before(async () => (clock = await TestApp.start(app, { lease: "1d" })));
after(() => clock.close());

test("promises and iterators are saved as their values, and a replay doesn't repeat them", async () => {
  const steps: unknown[] = [];
  async function* pages() {
    yield await setTimeout(1, 1);
    steps.push(currentStep()?.name);
    yield { next: Promise.resolve(2) };
  }
  const read = app.task("read", async (task) => {
    const nested = await task.step("nested", () => Object.freeze({ pages: pages(), sent: [setTimeout(1)] }));
    const whole = await task.step("whole", function* () {
      yield Promise.resolve(new Set(["a"]).values());
    });
    await task.sleep("replay", "1m");
    return { nested, whole };
  });
  const run = await read.submit();
  await clock.advance("2m");
  assert.deepEqual(await run.result(), { nested: { pages: [1, { next: 2 }], sent: [undefined] }, whole: [["a"]] });
  assert.deepEqual([steps, warnings], [["nested"], []]);
});

test("the promises in a rich Map are awaited", async () => {
  const prices = app.task("prices", { values: "rich" }, (task) =>
    task.step("get", () => new Map([["tea", Promise.resolve(450n)]])),
  );
  assert.deepEqual(await prices.run(), new Map([["tea", 450n]]));
});

test("a rejection fails the attempt after the other promises have settled", async () => {
  const events: string[] = [];
  const notify = app.task("notify", { retries: 1, backoff: [0] }, (task) =>
    task.step("send", ({ attempt }) => {
      events.push(`attempt ${attempt}`);
      return [attempt ? 0 : Promise.reject(new Error("503")), setTimeout(50).then(() => events.push("sent"))];
    }),
  );
  await notify.run();
  assert.deepEqual(events, ["attempt 0", "sent", "attempt 1", "sent"]);
});

test("the step's timeout covers a returned promise", async () => {
  const stuck = app.task("stuck", (task) => task.step("wait", () => [setTimeout(500)], { timeout: 20 }));
  await assert.rejects(stuck.run(), { name: "RunFailed", message: /exceeded its timeout/ });
});

test("an endless generator fails its step without a retry", async () => {
  let attempts = 0;
  const endless = app.task("endless", { retries: 1, backoff: [0] }, (task) =>
    task.step("count", function* () {
      for (attempts++; ;) yield 1;
    }),
  );
  await assert.rejects(endless.run(), /more than 1000000 items/);
  assert.equal(attempts, 1);
});

test("a promise in a class instance is omitted, because it may never settle", async () => {
  class Connection {
    id = 7;
    closed = new Promise(() => undefined);
  }
  const connect = app.task("connect", async (task) => (await task.step("open", () => new Connection())).id);
  assert.equal(await connect.run(), 7);
});
