import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { App, type SubmitOptions, TestApp } from "flowfabric";
import { z } from "zod";
import { collect } from "./helpers.js";

const hour = (count: number) => new Date(Date.UTC(2031, 4, 6, count));

test("a run starts at startAt, keeps its task's retries, and expires only before it starts", async (context) => {
  const app = new App("unused.db", { logger: { warn() {} } });
  let attempts = 0;
  const flaky = app.task("flaky", { retries: 1, backoff: ["5h"] }, () => assert.ok(attempts++ > 0));
  const store = await TestApp.start(app, { now: hour(0) });
  context.after(() => store.close());

  const invalid: [SubmitOptions, string][] = [
    [{ startAt: new Date(NaN) }, "startAt"],
    [{ startAt: "1h" as never }, "startAt"],
    [{ startAt: hour(1), delay: "1s" }, "startAt"],
    [{ startAt: hour(1), key: "k", debounce: "1s" }, "startAt"],
    [{ startAt: hour(1), expires: hour(1) }, "expires"],
    [{ expires: 0 }, "expires"],
  ];
  for (const [options, field] of invalid) await assert.rejects(flaky.submit(undefined, options), { field });
  const emptyKey = { key: "k", input: undefined, signalKey: "" };
  await assert.rejects(flaky.signalWithStart("go", 1, emptyKey), { field: "signalKey" });
  assert.deepEqual(await collect(app.runs()), []);

  const served = await flaky.submit(undefined, { startAt: hour(1), expires: hour(2) });
  const unserved = await flaky.submit(undefined, { startAt: hour(1), expires: "2h", queue: "unserved" });
  assert.deepEqual((await unserved.describe()).expiresAt, hour(3));
  await store.advance("1d");
  await served.result();
  assert.deepEqual([(await served.describe()).finishedAt, (await unserved.describe()).finishedAt], [hour(6), hour(3)]);
  await assert.rejects(unserved.result(), { code: "run_expired" });
});

test("submitMany debounces to the last input even if an earlier input takes longer to validate", async (context) => {
  const app = new App("unused.db");
  const input = z.number().refine((value) => value > 1 || setImmediate(true));
  const index = app.task("index", { input }, (_, value) => value);
  const store = await TestApp.start(app);
  context.after(() => store.close());
  const [run] = await index.submitMany(
    [1, 2].map((input) => ({ input, options: { key: "k", debounce: "1s" as const } })),
  );
  await store.advance("1h");
  assert.equal(await run!.result(), 2);
});
