import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { runInNewContext } from "node:vm";
import { annotateFailure, App, type StepFailed, TestApp } from "flowfabric";
import { gate, reaches, until } from "./helpers.js";

const warnings: string[] = [];
const app = new App("unused.db", { logger: { warn: (message) => warnings.push(message) } });
let clock: TestApp;
before(async () => (clock = await TestApp.start(app, { lease: "1d", grace: "1h" })));
after(() => clock.close());

class CardError extends Error {
  code = "card_declined";
  request = { token: "secret" };
}

test("the cause of a failed step has the same plain fields after the run resumes", async () => {
  const seen: unknown[] = [];
  const pay = app.task("pay", async (task) => {
    try {
      await task.step("charge", () => Promise.reject(new CardError("declined", { cause: new RangeError("limit") })));
    } catch (error) {
      const cause = (error as StepFailed).cause as CardError;
      seen.push([cause.name, cause.message, cause.code, cause.cause instanceof RangeError, !!cause.request]);
    }
    await task.sleep("wait", "1h");
  });
  const run = await pay.submit();
  await reaches(run, "sleeping");
  await clock.advance("1h");
  await run.result();
  const fields = ["Error", "declined", "card_declined", true];
  assert.deepEqual(seen, [
    [...fields, true],
    [...fields, false],
  ]);
  assert.ok(warnings.some((warning) => warning.includes('the field "request"')));
  assert.doesNotMatch(JSON.stringify(await run.steps()), /secret/);
});

test("an error from another context keeps its type, and an AggregateError keeps its reasons", async () => {
  const options = { retries: 3, noRetry: [TypeError] };
  const foreign = app.task("foreign", options, (task) => task.step("parse", () => void runInNewContext("null.field")));
  await assert.rejects(foreign.run(), { errorType: "TypeError" });
  const ask = () => Promise.any([Promise.reject(new Error("disk is full"))]);
  const run = await app.task("mirrors", (task) => task.step("ask", ask)).submit();
  await assert.rejects(run.result(), { errorType: "AggregateError" });
  assert.match((await run.steps())[0]?.error?.message ?? "", /disk is full/);
});

test("annotateFailure sets the delay, the details and whether to retry, and keeps the class", async () => {
  const annotated = app.task("annotated", { retries: 5, backoff: ["1d"] }, (task) =>
    task.step("charge", ({ attempt }) => {
      const error = annotateFailure(new CardError("declined"), { details: { attempt } });
      throw annotateFailure(error, attempt === 0 ? { retryAfter: "1m" } : { retryable: false });
    }),
  );
  const run = await annotated.submit();
  await reaches(run, "retrying");
  await clock.advance("1m");
  await assert.rejects(run.result(), { errorType: "CardError", details: { attempt: 1 } });
  assert.throws(() => annotateFailure(new Error(), { details: 1n }), { field: "details" });
});

test("a timed-out function holds back the next holder of its limit", async () => {
  app.limit("printer", { running: 1 });
  const paper = gate();
  const events: string[] = [];
  const jam = () => paper.opened.then(() => events.push("first returned"));
  const first = app.task("jam", (task) => task.step("print", jam, { limits: ["printer"], timeout: "10ms" }));
  const second = app.task("print", async (task) => {
    const printed = task.step("print", () => events.push("second started"), { limits: ["printer"] });
    for (const key of [1, 2, 3]) await task.step("round trip", () => null, { key });
    task.progress(50);
    await printed;
  });
  await clock.advance();
  await assert.rejects(first.run(), { errorType: "TimeoutError" });
  const run = await second.submit();
  await until(async () => (await run.describe()).progress);
  paper.open();
  await run.result();
  assert.deepEqual(events, ["first returned", "second started"]);
});

test("the run's cause is the thrown failure, even if a later one has the same message", async () => {
  const decline = () => Promise.reject(new Error("declined"));
  const pay = app.task("two cards", async (task) => {
    const first = await task.step("charge", decline, { key: "first" }).catch((error: unknown) => error);
    await task.step("charge", decline, { key: "second" }).catch(() => undefined);
    throw first;
  });
  const run = await pay.submit();
  await reaches(run, "failed");
  const { connection } = app as unknown as { connection: { call(request: object): Promise<{ step: object }> } };
  const { step } = await connection.call({ path: `/v1/runs/${run.id}` });
  assert.deepEqual(step, { ...step, name: "charge", key: "first" });
});
