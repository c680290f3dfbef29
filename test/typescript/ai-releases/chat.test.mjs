// Drives `flowfabric/chat` with the class behind `useChat`. ../nextjs/browser.mjs uses the hook itself, in Chromium.
import assert from "node:assert/strict";
import { once } from "node:events";
import { test } from "node:test";
import * as ai from "ai";
import { App, TestApp } from "flowfabric";
import { durable } from "flowfabric/ai";
import { allApprovalsAnswered, DurableChatTransport, serveChat } from "flowfabric/chat";
import { z } from "zod";
import { calls, fakeModel, says, until } from "./support.mjs";

const api = "http://127.0.0.1/chat"; // the transport's `fetch` calls the route directly
const inputSchema = z.object({ order: z.number() });
const REFUND = [[says("One moment."), calls("refund", 1)], [says("Done: $")]];
const REFUNDED = ["One moment.", "output-available", "data-receipt", "Done: sent 1"];

class ChatState {
  status = "ready";
  messages = [];
  snapshot = (value) => structuredClone(value);
  pushMessage = (message) => (this.messages = [...this.messages, structuredClone(message)]);
  replaceMessage = (index, message) => (this.messages = this.messages.with(index, structuredClone(message)));
}

async function start(context, model, options = {}) {
  const app = new App("unused.db", { logger: { warn() {} }, encryptionKeys: [["k1", "1a".repeat(32)]] });
  const reply = app.task("reply", { retries: 0 }, async (task, messages) => {
    const refund = ({ order }) => (task.emit({ type: "data-receipt", data: order }), `sent ${order}`);
    const tools = {
      refund: { inputSchema, needsApproval: true, execute: refund },
      read: { inputSchema, execute: ({ order }) => "😀".repeat(order) },
      broken: { inputSchema, execute: () => assert.fail("a secret") },
      hang: { inputSchema, execute: (_input, { abortSignal }) => once(abortSignal, "abort") },
      locate: { inputSchema },
    };
    task.emit("not a part of the reply");
    const agent = durable(task, { model, tools, stream: "chat", modelOptions: { backoff: [0] }, ...options });
    async function delegate({ order }) {
      const model = fakeModel([[calls("refund", order, "same")], [says("[$]")]]);
      const specialist = durable(task, { name: "specialist", key: order, model, tools });
      return (await ai.generateText({ ...specialist, prompt: "Hi", stopWhen: ai.stepCountIs(5) })).text;
    }
    await ai.generateText({
      ...agent,
      tools: { ...agent.tools, delegate: { inputSchema, execute: delegate } },
      messages: await ai.convertToModelMessages(messages),
      stopWhen: ai.stepCountIs(5),
    });
  });
  const store = await TestApp.start(app);
  context.after(() => store.close());
  const route = (url, init, settings) =>
    serveChat(new Request(url, init), reply, { id: "1", input: (body) => body.messages, answerAs: "ann", ...settings });
  function open({ settings, network = (response) => response, ...init } = {}) {
    const transport = new DurableChatTransport({
      api,
      fetch: (...request) => route(...request, settings).then(network),
    });
    return new ai.AbstractChat({
      state: new ChatState(),
      transport,
      sendAutomaticallyWhen: allApprovalsAnswered,
      ...init,
    });
  }
  return { open, route, store, latestRun: () => reply.find("chat:1") };
}

const parts = (chat) => chat.lastMessage.parts.filter(({ type }) => type !== "step-start");
const shown = (chat) => parts(chat).map(({ text, state, type }) => text ?? state ?? type);
const ask = (chat) => chat.sendMessage({ text: "Hi" }).then(() => chat);

async function answer(chat, ...answers) {
  const requests = parts(chat).filter(({ state }) => state === "approval-requested");
  assert.equal(requests.length, answers.length);
  for (const [at, { approval }] of requests.entries())
    await chat.addToolApprovalResponse({ id: approval.id, ...answers[at] });
  await until(() => chat.error || (chat.status === "ready" && !allApprovalsAnswered(chat)));
}

test("two rounds of approvals survive reloads, with the AI SDK's own predicate", async (context) => {
  const replies = [
    [calls("refund", 1, "same"), calls("refund", 2, "same"), calls("read", 1)],
    [calls("refund", 3)],
    [says("$")],
  ];
  const { open, latestRun } = await start(context, fakeModel(replies));
  const chat = await ask(open({ sendAutomaticallyWhen: ai.lastAssistantMessageIsCompleteWithApprovalResponses }));
  await answer(chat, { approved: true }, { approved: false, reason: "Too old." });
  const firstRound = ["output-available", "output-denied", "output-available", "data-receipt"];
  assert.deepEqual(shown(chat), [...firstRound, "approval-requested"]);
  const reloaded = open();
  await reloaded.resumeStream();
  assert.deepEqual(shown(reloaded), shown(chat));
  await answer(reloaded, { approved: true });
  const text = "The tool call was denied. Too old.,sent 1,sent 3,😀";
  assert.deepEqual(shown(reloaded), [...firstRound, "output-available", "data-receipt", text]);
  await answer(chat, { approved: false }); // the other tab was first
  assert.deepEqual(shown(chat), shown(reloaded));
  await chat.resumeStream();
  assert.deepEqual([chat.messages.length, shown(chat)], [2, shown(reloaded)]);
  await ai.validateUIMessages({ messages: chat.messages });
  assert.equal((await (await latestRun()).steps()).filter(({ by }) => by === "ann").length, 3);
});

test("a retried model call and a connection that keeps breaking duplicate nothing", async (context) => {
  let [attempts, requests] = [0, 0];
  const { open } = await start(
    context,
    fakeModel(REFUND, () => assert.ok(++attempts % 2 === 0)),
  );
  async function network(response) {
    if (++requests === 2) return response.body.cancel().then(() => new Response("", { status: 502 }));
    let count = 0;
    const transform = (bytes, controller) =>
      ++count > 3 ? controller.error(new TypeError("lost")) : controller.enqueue(bytes);
    return new Response(response.body.pipeThrough(new TransformStream({ transform })), response);
  }
  const chat = await ask(open({ network }));
  await answer(chat, { approved: true });
  assert.deepEqual([shown(chat), attempts, requests > 5], [REFUNDED, 4, true]);
});

test("reasoning, sources, large outputs and failed calls arrive, without error messages", async (context) => {
  const source = { type: "source", sourceType: "url", id: "1", url: "urn:policy" };
  const toolCalls = [calls("read", 40_000), calls("broken", 1), calls("read", "invalid"), calls("refund", 1)];
  const { open } = await start(
    context,
    fakeModel([[{ type: "reasoning", text: "Hmm." }, source, ...toolCalls], [says("OK")]]),
  );
  const chat = await ask(open());
  await answer(chat, { approved: false });
  assert.deepEqual(shown(chat), [
    "Hmm.",
    "source-url",
    "output-available",
    "output-error",
    "output-error",
    "output-denied",
    "OK",
  ]);
  assert.equal(parts(chat)[2].output, "😀".repeat(40_000));
  assert.doesNotMatch(JSON.stringify(chat.messages), /secret/);
});

test("a tool in the browser continues the same message", async (context) => {
  const { open } = await start(context, fakeModel([[calls("locate", 1)], [says("In $")]]));
  const chat = await ask(open());
  await chat.addToolOutput({ tool: "locate", toolCallId: "locate1", output: "Oslo" });
  await chat.sendMessage();
  await chat.resumeStream();
  assert.deepEqual([chat.messages.length, shown(chat)], [2, ["output-available", "In Oslo"]]);
});

for (const approvers of [undefined, ["group:finance"]]) {
  test(`the chat waits for a reviewer ${approvers ? "with approvers" : "without answerAs"}`, async (context) => {
    const { open, latestRun } = await start(context, fakeModel(REFUND), { approvers });
    const chat = open({ settings: { answerAs: approvers && "ann" } });
    const finished = ask(chat);
    await until(async () => (await (await latestRun())?.describe())?.approvals?.length);
    await until(() => shown(chat).includes("approval-requested"));
    await (await latestRun()).approve("agent.refund:1.1.refund1");
    assert.deepEqual(shown(await finished), REFUNDED);
  });
}

test("regenerating cancels the unfinished reply, and an approval can time out", async (context) => {
  const { open, latestRun, store } = await start(context, fakeModel(REFUND), { approvalTimeout: "1h" });
  const chat = await ask(open());
  const first = await latestRun();
  await chat.regenerate();
  assert.equal((await first.describe()).status, "cancelled");
  await store.advance("1h");
  await answer(chat, { approved: true });
  assert.deepEqual(shown(chat), ["One moment.", "output-denied", "Done: The tool call was not approved in time."]);
});

test("a chat continues after answers that no reply has acted on", async (context) => {
  const { open, latestRun } = await start(context, fakeModel([[calls("refund", 1), calls("refund", 2)], [says("$")]]));
  let requests = 0;
  const network = (response) =>
    ++requests === 2 ? response.body.cancel().then(() => Promise.reject(new Error("offline"))) : response;
  const chat = await ask(open({ network }));
  await (await latestRun()).cancel();
  await answer(chat, { approved: true }, { approved: false });
  assert.equal(chat.error?.message, "offline");
  await ask(chat);
  assert.ifError(chat.error);
  assert.match(shown(chat).join(), /unknown whether this tool call was executed/);
});

test("a reply whose run was cancelled directly loads without an error", async (context) => {
  const { open, latestRun } = await start(context, fakeModel(REFUND));
  await ask(open());
  await (await latestRun()).cancel("an operator stopped it");
  const reloaded = open();
  await reloaded.resumeStream();
  assert.deepEqual([reloaded.status, shown(reloaded)], ["ready", ["One moment.", "output-denied"]]);
});

test("DELETE denies the open approvals", async (context) => {
  const { open, route } = await start(context, fakeModel([[calls("refund", 1), calls("refund", 2)], [says("$")]]));
  const chat = await ask(open());
  await route(api, { method: "DELETE" });
  await answer(chat, { approved: true }, { approved: false });
  assert.deepEqual([chat.error, shown(chat)], [undefined, ["output-denied", "output-denied"]]);
  await ai.validateUIMessages({ messages: chat.messages });
  await ask(chat);
  assert.ifError(chat.error);
  assert.equal(chat.messages.length, 4);
});

for (const [status, next] of [
  ["completed", says("Done.")],
  ["awaiting_approval", calls("refund", 2)],
]) {
  test(`the next message has the tool results of a stopped reply that is ${status}`, async (context) => {
    const { open, latestRun } = await start(context, fakeModel([[calls("refund", 1)], [next], [says("OK")]]));
    let history;
    const settings = { input: (body) => (history = body.messages) };
    const stopped = await ask(open({ settings, sendAutomaticallyWhen: undefined }));
    await stopped.addToolApprovalResponse({ id: parts(stopped)[0].approval.id, approved: true });
    const connected = open();
    await connected.resumeStream();
    await answer(connected, { approved: true });
    assert.equal((await (await latestRun()).describe()).status, status);
    await ask(stopped);
    assert.equal(history[1].parts[1].output, "sent 1");
    settings.id = "another chat";
    await ask(stopped);
    assert.equal(history[1].parts.at(-1).state, "output-error");
  });
}

test("DELETE ends a reply whose model is stalled, and starts no further tool", async (context) => {
  const gate = Promise.withResolvers();
  const model = fakeModel([[says("Sure."), calls("mail", 1)]], () => gate.promise);
  const execute = context.mock.fn();
  const { open, route, store } = await start(context, model, { tools: { mail: { inputSchema, execute } } });
  const [chat, reloaded] = [open(), open()];
  const finished = ask(chat);
  await until(() => chat.messages.length === 2 && shown(chat).includes("Sure."));
  await route(api, { method: "DELETE" });
  await finished;
  gate.resolve();
  await store.advance();
  await reloaded.resumeStream();
  for (const page of [chat, reloaded]) assert.deepEqual([page.status, shown(page)], ["ready", ["Sure."]]);
  assert.equal(execute.mock.callCount(), 0);
});

test("after DELETE, the next turn knows the finished tool and the running one", async (context) => {
  const { open, route } = await start(context, fakeModel([[calls("read", 1), calls("hang", 1)], [says("$")]]));
  const stop = async () => assert.equal((await route(api, { method: "DELETE" })).status, 204);
  await stop(); // there is no reply yet
  const chat = open({ sendAutomaticallyWhen: ai.lastAssistantMessageIsCompleteWithToolCalls });
  const finished = ask(chat);
  await until(() => chat.messages.length === 2 && shown(chat).includes("output-available"));
  await stop();
  await finished;
  await chat.resumeStream();
  assert.deepEqual([chat.status, shown(chat)], ["ready", ["output-available", "output-error"]]);
  await ai.validateUIMessages({ messages: chat.messages });
  assert.match(shown(await ask(chat)).join(), /unknown whether this tool call was executed.,😀/);
  await stop(); // the reply has completed
});

test("every later turn has the tool calls but not the text after stop(), unless the reply was edited", async (context) => {
  const gate = Promise.withResolvers();
  const replies = [[says("Sure."), calls("read", 1)], [says("$")], [says("$")], [says("$")]];
  const model = fakeModel(replies, () => gate.promise);
  const { open, latestRun } = await start(context, model);
  let history;
  const chat = open({ settings: { input: async (body) => (history = await ai.validateUIMessages(body)) } });
  const finished = ask(chat);
  await until(() => chat.messages.length === 2 && shown(chat).includes("Sure."));
  await chat.stop();
  await finished;
  gate.resolve();
  await (await latestRun()).result();
  for (let turn = 0; turn < 2; turn++) {
    assert.deepEqual(shown(await ask(chat)), ["😀"]);
    assert.deepEqual(shown({ lastMessage: history[1] }), ["Sure.", "output-available"]);
  }
  chat.messages[1].parts = history[1].parts.slice(0, 3).with(1, says("Edited."));
  await ask(chat);
  assert.deepEqual(shown({ lastMessage: history[1] }), ["Edited.", "output-available"]);
});

const DELEGATION = [[calls("delegate", 1)], [says("$")]];

test("the user answers the approvals of parallel subagents after a reload", async (context) => {
  const { open } = await start(
    context,
    fakeModel([[calls("delegate", 1), calls("delegate", 2)], [says("$")], [says("$")]]),
  );
  await ask(open());
  const chat = open();
  await chat.resumeStream();
  const requests = parts(chat).filter(({ type }) => type === "dynamic-tool");
  await answer(chat, ...requests.map(({ input }) => ({ approved: input.order === 1, reason: "Too old." })));
  const text = "[The tool call was denied. Too old.],[sent 1]";
  assert.deepEqual(shown(chat).sort(), [text, "data-receipt", ...Array(3).fill("output-available"), "output-denied"]);
  await ai.validateUIMessages({ messages: chat.messages });
  assert.deepEqual(shown(await ask(chat)), [text]);
});

test("a chat with approvers leaves a subagent's approval to a reviewer", async (context) => {
  const { open, latestRun } = await start(context, fakeModel(DELEGATION), { approvers: ["group:finance"] });
  const finished = ask(open());
  await until(async () => (await (await latestRun())?.describe())?.approvals?.length);
  const run = await latestRun();
  await run.approve("specialist.refund:[1].1.same");
  assert.equal(shown(await finished).at(-1), "[sent 1]");
  assert.ok((await Array.fromAsync(run.stream())).some(({ value }) => value?.isRestricted));
});

test("the model learns of a call that a new message has interrupted", async (context) => {
  const { open } = await start(context, fakeModel(DELEGATION));
  const chat = await ask(await ask(open()));
  assert.ifError(chat.error);
  assert.match(shown(chat).join(), /unknown whether this tool call was executed/);
});

test("an approval that the chat cannot show causes a warning", async (context) => {
  const warnings = [];
  const app = new App("unused.db", { logger: { warn: (text) => warnings.push(text) } });
  const reply = app.task("reply", async (task) => {
    durable(task, { model: fakeModel([]), stream: "chat" });
    const tools = { refund: { inputSchema, needsApproval: true, execute: () => "sent" } };
    await ai.generateText({ ...durable(task, { name: "specialist", model: fakeModel(REFUND), tools }), prompt: "Hi" });
  });
  const store = await TestApp.start(app);
  context.after(() => store.close());
  const run = await reply.submit();
  await until(async () => (await run.describe()).approvals?.length);
  assert.match(warnings.join(), /the chat doesn't show approval "specialist.refund/);
});

test("a failed run is an error of the chat", async (context) => {
  const { open } = await start(context, fakeModel([]));
  assert.equal((await ask(open())).error.message, "The reply did not complete (failed).");
});

test("a reply that is retried from its start never shows both versions", async (context) => {
  const replies = [[says("First."), calls("read", 1)]];
  const { open, latestRun } = await start(context, fakeModel(replies));
  await ask(open());
  replies.splice(0, 1, ...REFUND);
  const [run, during, after] = [await latestRun(), open(), open()];
  await run.retry({ fresh: true, rerun: true });
  await during.resumeStream();
  assert.match(during.error?.message ?? shown(during).join(), /Reload the page/);
  await until(async () => (await run.describe()).approvals?.length);
  await run.approve("agent.refund:1.1.refund1");
  await run.result();
  await after.resumeStream();
  assert.deepEqual([after.error, after.messages], [undefined, []]);
});

test("the route rejects bad requests, and leaves the approval open", async (context) => {
  const { open, route, latestRun } = await start(context, fakeModel(REFUND));
  assert.equal((await route(api)).status, 204);
  const chat = await ask(open({ sendAutomaticallyWhen: undefined }));
  await chat.addToolApprovalResponse({ id: parts(chat)[1].approval.id, approved: true });
  const post = (body, settings, type = "application/json") =>
    route(api, { method: "POST", headers: { "content-type": type }, body }, settings);
  const [body, run] = [JSON.stringify({ messages: chat.messages }), await latestRun()];
  for (const invalid of ["{", "null", '{"messages":[]}', '{"messages":[null]}'])
    assert.equal((await post(invalid)).status, 400);
  assert.equal((await post(body, {}, "text/plain")).status, 415);
  assert.equal((await post(body, { answerAs: undefined })).status, 403);
  assert.equal((await post(body, { id: "2" })).status, 404);
  assert.equal((await route(`${api}?run=${run.id}`, {}, { id: "2" })).status, 404);
  assert.equal((await route(api, {}, { id: "x".repeat(200) })).status, 204);
  await assert.rejects(route(api, {}, { id: "x".repeat(201) }), { field: "id" });
  await (await post(body.replace("agent.refund:", "other:"))).text();
  assert.equal((await run.describe()).status, "awaiting_approval");
});
