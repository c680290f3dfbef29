// A run fails where a conversation could otherwise complete wrongly.
import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import * as ai from "ai";
import { App, TestApp } from "flowfabric";
import { durable } from "flowfabric/ai";
import { z } from "zod";
import { calls, fakeModel, says, version } from "./support.mjs";

const prompt = "Hi";
const model = fakeModel([[says("Hello.")]]);
const refund = { inputSchema: z.object({ order: z.number() }), execute: () => "sent" };
const refunding = fakeModel([[calls("refund", 1)], [says("Hello.")]]);
const stopWhen = ai.stepCountIs(5);
const untilAborted = ({ signal }) => new Promise((resolve) => signal.addEventListener("abort", () => resolve()));

async function outcome(handler, warnings = []) {
  const app = new App("unused.db", { logger: { warn: (text) => warnings.push(text) } });
  const task = app.task("reply", { retries: 1, backoff: [0] }, handler);
  const store = await TestApp.start(app);
  return (await task.submit())
    .result()
    .catch((error) => error.message)
    .finally(() => store.close());
}

for (const part of [calls("refund", 1), says("Hello.")]) {
  for (const method of ["generateText", "streamText"]) {
    test(`a plain model from prepareStep returns a ${part.type} to ${method}`, async () => {
      let refunds = 0;
      const tools = { refund: { inputSchema: z.object({ order: z.number() }), execute: () => ++refunds } };
      const prepareStep = () => ({ model: fakeModel([[part]]) });
      const handler = async (task) =>
        (await ai[method]({ ...durable(task, { model, tools }), prompt, prepareStep })).text;
      assert.match(await outcome(handler), /another durable/);
      assert.equal(refunds, 0);
    });
  }
}

const finalAnswer = (options) => (step) => (step.stepNumber === 1 ? options : {});
const PLAIN_MODELS = {
  "a later option": (task) => ({ ...durable(task, { model }), model }),
  "a final step without tools": (task) => ({
    ...durable(task, { model: refunding, tools: { refund } }),
    prepareStep: finalAnswer({ model: refunding, activeTools: [] }),
  }),
  "a final step with copied tools"(task) {
    const agent = durable(task, { model: refunding, tools: { refund } });
    return { ...agent, tools: { ...agent.tools }, prepareStep: finalAnswer({ model: refunding }) };
  },
};
for (const [name, options] of Object.entries(PLAIN_MODELS)) {
  for (const method of ["generateText", "streamText"]) {
    test(`${name} gives ${method} a plain model`, async () => {
      const handler = async (task) => (await ai[method]({ ...options(task), prompt, stopWhen })).text;
      assert.match(await outcome(handler), /another durable/);
    });
  }
}

test("streams can borrow models and tools, stop after a tool and run concurrently", async () => {
  async function handler(task) {
    const agent = () => durable(task, { model: refunding, tools: { refund } });
    const stream = (options) => ai.streamText({ ...agent(), prompt, stopWhen, ...options }).text;
    return [
      await stream({ prepareStep: finalAnswer({ model: agent().model }) }),
      await stream({ tools: { ...agent().tools } }),
      ...(await Promise.all([stream(), stream({ stopWhen: ai.stepCountIs(1) })])),
    ];
  }
  const warnings = [];
  assert.deepEqual([await outcome(handler, warnings), warnings], [["Hello.", "Hello.", "Hello.", ""], []]);
});

test("the failure of a borrowed model fails the run", async () => {
  async function handler(task) {
    const failing = { model: fakeModel([[], []], () => assert.fail("overloaded")), modelOptions: { retries: 0 } };
    const prepareStep = finalAnswer({ model: durable(task, failing).model });
    const agent = durable(task, { model: refunding, tools: { refund } });
    return ai.streamText({ ...agent, prompt, stopWhen, prepareStep }).text.then(undefined, String);
  }
  assert.match(await outcome(handler), /overloaded/);
});

test("a later stream doesn't hide a callback outside durable()", async () => {
  async function handler(task) {
    await ai.streamText({ ...durable(task, { model }), prompt, onFinish() {} }).text;
    return ai.streamText({ ...durable(task, { model }), prompt }).text;
  }
  assert.match(await outcome(handler), /callback to durable/);
});

test("a run waits for the steps that are running after streamText", async () => {
  let isSaved = false;
  async function handler(task) {
    await ai.streamText({ ...durable(task, { model }), prompt }).text;
    task.step("load", () => undefined).then(() => task.step("save", () => (isSaved = true)));
  }
  await outcome(handler);
  assert.ok(isSaved);
});

test("a failed model call fails a run that awaits result.text", async () => {
  const options = { model: fakeModel([[]], () => assert.fail("overloaded")), modelOptions: { retries: 0 } };
  assert.match(await outcome((task) => ai.streamText({ ...durable(task, options), prompt }).text), /overloaded/);
});

test("conversations without keys swap their files", async () => {
  const files = [1, 2, 2, 1].map((byte) => ({ type: "file", mediaType: "application/pdf", data: Uint8Array.of(byte) }));
  async function handler(task) {
    for (const file of files.splice(0, 2)) {
      await ai.generateText({ ...durable(task, { model }), messages: [{ role: "user", content: [file] }] });
    }
    assert.equal(files.length, 0, "the first attempt fails");
    return "swapped";
  }
  assert.match(await outcome(handler), /Pass a key/);
});

test("the handler's last step overtakes another step after streamText", async () => {
  async function handler(task) {
    await ai.streamText({ ...durable(task, { model }), prompt }).text;
    const saving = Promise.withResolvers();
    task.step("save", () => saving.promise).catch(() => undefined);
    return task.step("notify", () => "unsaved").finally(saving.resolve);
  }
  assert.match(await outcome(handler), /while this step is running/);
});

test("a callback outside durable() fails the run", async () => {
  function handler(task) {
    const name = version.startsWith("6.") ? "onFinish" : "onEnd";
    return ai.streamText({ ...durable(task, { model }), prompt, [name]: () => task.step("save", () => 1) }).text;
  }
  assert.match(await outcome(handler), /callback to durable/);
});

test("the onFinish of durable() can't fail or be cut off silently", async () => {
  const onFinish = () => setImmediate().then(() => assert.fail("disk full"));
  const handler = (task) => ai.streamText({ ...durable(task, { model, onFinish }), prompt }).text;
  assert.match(await outcome(handler), /disk full/);
  assert.match(await outcome(async (task) => task.continueAsNew(await handler(task))), /consumeStream/);
});

test("a step can be aborted after streamText", async () => {
  async function handler(task) {
    const text = await ai.streamText({ ...durable(task, { model }), prompt }).text;
    const controller = new AbortController();
    task.step("prefetch", untilAborted, { signal: controller.signal }).catch(() => undefined);
    controller.abort();
    return text;
  }
  assert.equal(await outcome(handler), "Hello.");
});
