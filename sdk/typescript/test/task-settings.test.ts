// Choosing errors to retry, task defaults, the store's clock and replays.

import assert from "node:assert/strict";
import { test } from "node:test";
import { App, isReplaying, RetryAfter, TestApp } from "flowfabric";
import { collect } from "./helpers.js";

test("invalid defaults are rejected", () => {
  for (const [name, value] of Object.entries({ retryOn: [], expires: 0, inheritTags: "tenant", schedule: "@daily" })) {
    assert.throws(() => new App("unused.db", { taskDefaults: { [name]: value } }), new RegExp(name));
  }
});

test("only listed errors are retried, and attempts know how many are left", async (context) => {
  const taskDefaults = { retries: 2, retryOn: [RangeError] };
  const app = new App("unused.db", { taskDefaults, logger: { warn: () => undefined } });
  const errors = [new RangeError(), new TypeError(), new RetryAfter("1s")];
  const left: unknown[] = [];
  const fail = (attempt: { retriesLeft?: number }, index: number): void => {
    left.push(attempt.retriesLeft);
    throw errors[index]!;
  };
  const job = app.task("job", (task, index: number) => fail(task, index));
  const flow = app.task("flow", (task, index: number) => task.step("fail", (step) => fail(step, index)));
  const clock = await TestApp.start(app);
  context.after(() => clock.close());
  for (const handle of [job, flow]) {
    for (const [index, expected] of ["2,1,0", "2", "1,0"].entries()) {
      await handle.submit(index, { retries: index === 2 ? 1 : undefined });
      await clock.advance("1m");
      assert.equal(left.splice(0).join(), expected);
    }
  }
  await assert.rejects(job.run(2, { retries: 0 }), /has no retries/);
});

test("an undo ignores the retryOn of its task", async (context) => {
  const app = new App("unused.db", { logger: { warn: () => undefined } });
  let attempts = 0;
  const order = app.task("order", { retryOn: [RangeError] }, (task) => task.step("charge", () => assert.fail()));
  order.afterFailure((task) => task.step("refund", () => assert.ok(++attempts > 2), { undoes: ["charge"] }));
  const clock = await TestApp.start(app);
  context.after(() => clock.close());
  await order.submit();
  await clock.advance("1m");
  assert.equal(attempts, 3);
});

test("the clock is saved, replays are reported and tags are inherited", async (context) => {
  const app = new App("unused.db");
  const lines: number[] = [];
  const child = app.task("child", (task) => task.tags);
  const remind = app.task("remind", { inheritTags: ["tenant"] }, async (task) => {
    for (const key of [0, 1, 2]) {
      const now = await task.now("now", { key });
      if (!isReplaying()) lines.push(+now - +task.createdAt!);
      await task.sleep("wait", "1m", { key });
    }
    return task.run("child", child, undefined);
  });
  const clock = await TestApp.start(app);
  context.after(() => clock.close());
  const run = await remind.submit(undefined, { tags: { tenant: "acme", other: "x" } });
  await clock.advance("3m");
  assert.deepEqual([await run.result(), lines], [{ tenant: "acme" }, [0, 60_000, 120_000]]);
});

test("runs expire, failures are retained and a deleted run's key is reported", async (context) => {
  const warnings: string[] = [];
  const app = new App("unused.db", {
    taskDefaults: { expires: "1m", retention: "1m", failureRetention: "1d" },
    logger: { warn: (message: string) => void warnings.push(message) },
  });
  const scan = app.task("scan", () => {});
  const patient = app.task("patient", { expires: undefined }, () => {});
  const clock = await TestApp.start(app);
  context.after(() => clock.close());
  const existed = async () => (await scan.submit(undefined, { key: "k" })).existed;
  assert.deepEqual([await existed(), await existed(), warnings], [false, true, []]);
  const runs = await Promise.all([scan, patient].map((task) => task.submit(undefined, { queue: "unserved" })));
  await app.schedule("often", "every 40m", patient, undefined, { queue: "unserved", expires: 1 });
  await clock.advance("1h");
  assert.deepEqual(await Promise.all(runs.map(async (run) => (await run.describe()).status)), ["timed_out", "queued"]);
  assert.ok((await collect(app.runs({ task: "patient", status: "timed_out" }))).length > 0);
  assert.ok(await existed());
  assert.match(warnings.join(), /deleted run/);
});
