// A strict app fails where a conversation could otherwise complete wrongly. Other apps keep their released behavior.
import assert from "node:assert/strict";
import { test } from "node:test";
import * as ai from "ai";
import { App, TestApp } from "flowfabric";
import { durable } from "flowfabric/ai";
import { z } from "zod";
import { calls, fakeModel, says, version } from "./support.mjs";

const prompt = "Hi";
const model = fakeModel([[says("Hello.")]]);
const untilAborted = ({ signal }) => new Promise((resolve) => signal.addEventListener("abort", () => resolve()));

async function outcome(strict, handler) {
  const app = new App("unused.db", { strict, logger: { warn() {} } });
  const task = app.task("reply", { retries: 1, backoff: [0] }, handler);
  const store = await TestApp.start(app);
  return (await task.submit())
    .result()
    .catch((error) => error.message)
    .finally(() => store.close());
}

// AI SDK 6 has no callback for the end of a model call, so only a tool call reveals a plain model there.
for (const part of [calls("refund", 1), ...(version.startsWith("6.") ? [] : [says("Hello.")])]) {
  for (const method of ["generateText", "streamText"]) {
    test(`a plain model from prepareStep returns a ${part.type} to ${method}`, async () => {
      let refunds = 0;
      const tools = { refund: { inputSchema: z.object({ order: z.number() }), execute: () => ++refunds } };
      const prepareStep = () => ({ model: fakeModel([[part]]) });
      const handler = async (task) =>
        (await ai[method]({ ...durable(task, { model, tools }), prompt, prepareStep })).text;
      assert.match(await outcome(1, handler), /strict mode.*another durable/s);
      assert.equal(refunds, 0);
    });
  }
}

test("conversations without keys swap their files", async () => {
  const files = [1, 2, 2, 1].map((byte) => ({ type: "file", mediaType: "application/pdf", data: Uint8Array.of(byte) }));
  async function handler(task) {
    for (const file of files.splice(0, 2)) {
      await ai.generateText({ ...durable(task, { model }), messages: [{ role: "user", content: [file] }] });
    }
    assert.equal(files.length, 0, "the first attempt fails");
    return "swapped";
  }
  assert.match(await outcome(1, handler), /Pass a key/);
});

test("the handler's last step overtakes a step of onFinish", async () => {
  async function handler(task) {
    const saving = Promise.withResolvers();
    const onFinish = () => task.step("save", () => saving.promise);
    await ai.streamText({ ...durable(task, { model }), prompt, onFinish }).text;
    return task.step("notify", () => "unsaved").finally(saving.resolve);
  }
  assert.match(await outcome(1, handler), /Await result.consumeStream/);
});

for (const strict of [0, 1]) {
  test(`a step can be ${strict ? "aborted in a strict" : "abandoned in another"} app after streamText`, async () => {
    async function handler(task) {
      const text = await ai.streamText({ ...durable(task, { model }), prompt }).text;
      const controller = new AbortController();
      task.step("prefetch", untilAborted, { signal: controller.signal }).catch(() => undefined);
      if (strict) controller.abort();
      return text;
    }
    assert.equal(await outcome(strict, handler), "Hello.");
  });
}
