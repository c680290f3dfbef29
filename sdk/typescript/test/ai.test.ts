// Runs `flowfabric/ai` against each supported version of the AI SDK, with a scripted model.

import assert from "node:assert/strict";
import { cpSync, mkdirSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { dirname, join } from "node:path";
import { describe, test, type TestContext } from "node:test";
import type * as AiSdk from "ai";
import { MockLanguageModelV4 } from "ai/test";
import { App, currentStep, type Run, StepFailed, type Task, type TaskOptions, TestApp } from "flowfabric";
import { durable } from "flowfabric/ai";
import { z } from "zod";
import { collect, gate, reaches, startNode, temporaryFolder, until } from "./helpers.js";
import { calls, says, scriptedModel } from "./scripted-model.js";

const inputSchema = z.object({ order: z.number() });
const prompt = "Refund my order.";

async function submit<Result>(context: TestContext, handler: (task: Task) => Promise<Result>, options?: TaskOptions) {
  const warnings: string[] = [];
  const app = new App("unused.db", { logger: { warn: (text) => warnings.push(text) } });
  const task = app.task("support", options ?? {}, handler);
  const store = await TestApp.start(app);
  context.after(() => store.close());
  return { store, warnings, run: await task.submit() };
}

async function openApprovals(run: Run, count: number): Promise<Record<string, string>> {
  await until(async () => (await run.describe()).approvals?.length === count);
  await reaches(run, "awaiting_approval");
  return Object.fromEntries((await run.describe()).approvals!.map(({ question, name }) => [question, name]));
}

const events = async (run: Run) => (await collect(run.stream())).map((event) => (event.reset ? "RESET" : event.value));

for (const [name, version] of Object.entries({ ai6: "v3", ai: "v4" })) {
  const ai = (await import(name)) as typeof AiSdk;
  const stopWhen = ai.stepCountIs(10);
  const apiError = (statusCode: number, responseHeaders = {}) =>
    new ai.APICallError({
      message: `status ${statusCode}`,
      url: "",
      requestBodyValues: {},
      statusCode,
      responseHeaders,
    });

  describe(name, () => {
    for (const method of ["generateText", "streamText"] as const) {
      test(`${method} asks for each approval, and repeats no call when it resumes`, async (context) => {
        const refunds = [7, 8, 9].map((order) => calls("refund", { order })); // all have the same ID
        const model = scriptedModel(version, [[...says("One ", "moment. "), ...refunds], says("All ", "done.")]);
        const refunded: number[] = [];
        const refund = ai.tool({ inputSchema, execute: ({ order }) => (refunded.push(order), `sent ${order}`) });
        let invocations = 0;
        const { run } = await submit(context, async (task) => {
          const agent = durable(task, {
            model,
            tools: { refund },
            stream: method === "generateText",
            approvals: { refund: ({ order }) => order !== 9 && `Refund ${order}?` },
          });
          const options = { ...agent, prompt, stopWhen, system: `Invocation ${++invocations}` };
          const result = method === "streamText" ? ai.streamText(options) : await ai.generateText(options);
          return [await result.text, (await result.response).timestamp.getFullYear(), await task.charge("tokens", 0)];
        });
        const open = await openApprovals(run, 2);
        assert.deepEqual(refunded, [9]);
        await run.approve(open["Refund 8?"]!);
        await openApprovals(run, 1);
        await run.reject(open["Refund 7?"]!);

        assert.deepEqual(await run.result(), ["All done.", 2030, 200]);
        assert.deepEqual([refunded, model.prompts.length, invocations > 1], [[9, 8], 2, true]);
        assert.match(model.toolResults().sort().join("|"), /^(Error: )?The tool call was denied\.\|sent 8\|sent 9$/);
        assert.deepEqual(await events(run), ["One ", "moment. ", "All ", "done."]);
      });

      test(`${method} asks the model again if its malformed output fails the attempt`, async (context) => {
        const model = scriptedModel(version, [says('{"order":'), says('{"order":7}')]);
        const extract = async (task: Task) => {
          const options = { ...durable(task, { model }), prompt, output: ai.Output.object({ schema: inputSchema }) };
          const result = method === "streamText" ? ai.streamText(options) : await ai.generateText(options);
          return [await result.output, await task.charge("tokens", 0)];
        };
        const { run } = await submit(context, extract, { retries: 1, backoff: [0] });
        assert.deepEqual(await run.result(), [{ order: 7 }, 200]);
      });

      test(`${method} fails the run if the provider rejects a later call`, async (context) => {
        const model = scriptedModel(version, [[...says("Wait."), calls("find", { order: 1 })], apiError(401)]);
        const { run } = await submit(context, async (task) => {
          const tools = { find: ai.tool({ inputSchema, execute: () => "found" }) };
          const options = { ...durable(task, { model, tools }), prompt, stopWhen };
          return method === "streamText" ? ai.streamText(options).text : (await ai.generateText(options)).text;
        });
        await assert.rejects(run.result(), {
          message: /status 401/,
          details: { name: "AI_APICallError", statusCode: 401 },
        });
        assert.equal(model.prompts.length, 2);
      });
    }

    test("a tool that waits fails the run, and works outside durable()", async (context) => {
      const converse = (isStep: boolean, turns: number) => {
        const model = scriptedModel(version, [[calls("remind", { order: 1 })], says("Done.")]);
        return submit(context, async (task) => {
          const remind = ai.tool({
            inputSchema,
            execute: (_, call) => task.sleep("delay", "1h", { key: call.toolCallId }).then(() => "sent"),
          });
          const agent = durable(task, { model, tools: { remind } });
          const tools = isStep ? agent.tools : { remind };
          await ai.streamText({ ...agent, tools, prompt, stopWhen: ai.stepCountIs(turns) }).consumeStream();
          return model.toolResults();
        });
      };
      for (const turns of [1, 2]) {
        await assert.rejects((await converse(true, turns)).run.result(), /"delay"\. Leave the tool out of durable/);
      }
      const { run, store } = await converse(false, 2);
      await store.advance("1h");
      assert.deepEqual(await run.result(), ["sent"]);
    });

    test("a failed stream fails the run, unless another model answers its prompt", async (context) => {
      const converse = (secondPrompt: string) =>
        submit(context, async (task) => {
          const failing = durable(task, { model: scriptedModel(version, [apiError(401)]) });
          await ai.streamText({ ...failing, prompt }).consumeStream();
          const second = durable(task, { model: scriptedModel(version, [says("fallback")]) });
          return ai.streamText({ ...second, prompt: secondPrompt }).text;
        });
      assert.equal(await (await converse(prompt)).run.result(), "fallback");
      const { run, warnings } = await converse("Summarize the chat.");
      await assert.rejects(run.result(), /status 401/);
      assert.match(warnings.join(), /To catch it, use generateText/);
    });

    test("a streamed response reaches the AI SDK as an unstreamed one would", async (context) => {
      const signature = { vendor: { signature: "abc" } };
      const bytes = Buffer.from([1, 2, 3]);
      const script = [
        { type: "reasoning-start", id: "0" },
        { type: "reasoning-delta", id: "0", delta: "Hmm." },
        { type: "reasoning-delta", id: "0", delta: "", providerMetadata: signature },
        { type: "reasoning-end", id: "0", providerMetadata: undefined },
        { type: "file", mediaType: "image/png", data: version === "v4" ? { type: "data", data: bytes } : bytes },
        ...says("\u0001".repeat(25_000)),
      ];
      const { run } = await submit(context, async (task) => {
        const agent = durable(task, { model: scriptedModel(version, [script]), stream: true });
        const { reasoning, files, text } = await ai.generateText({ ...agent, prompt });
        return [JSON.stringify(reasoning), files[0]?.base64, text.length];
      });
      const reasoning = JSON.stringify([{ type: "reasoning", text: "Hmm.", providerMetadata: signature }]);
      assert.deepEqual(await run.result(), [reasoning, "AQID", 25_000]);
      assert.equal((await events(run)).join(""), "\u0001".repeat(25_000));
    });
  });

  if (name !== "ai") continue;

  test("a worker that is killed in mid-answer repeats only that model call", async (context) => {
    const store = join(temporaryFolder(context), "agent.db");
    const program = (ending: string) => `
      import { generateText, stepCountIs, tool } from "ai";
      import { durable } from "flowfabric/ai";
      import { z } from "zod";
      import { calls, says, scriptedModel } from ${JSON.stringify(new URL("scripted-model.js", import.meta.url))};
      const model = scriptedModel("v4", ${ending});
      const tools = { find: tool({ inputSchema: z.object({}), execute: () => (console.log("find"), "found") }) };
      app.task("support", async (task) => {
        const agent = durable(task, { model, tools, stream: true });
        return [(await generateText({ ...agent, prompt: "Hi", stopWhen: stepCountIs(5) })).text, model.toolResults()];
      });
      await app.worker();`;
    const app = new App(store);
    context.after(() => app.close());
    const run = await app.remote("support").submit(undefined);
    const first = startNode(
      context,
      store,
      program(`[[calls("find", {})], [...says("It is "), new Promise(() => {})]]`),
    );
    for await (const event of run.stream()) if (!event.reset) break;
    await first.prints("find");
    first.child.kill("SIGKILL");
    const second = startNode(context, store, program(`[says("It has ", "shipped.")]`));
    assert.deepEqual(await run.result(), ["It has shipped.", ["found"]]);
    assert.deepEqual([await events(run), second.lines], [["It is ", "RESET", "It has ", "shipped."], []]);
  });

  test("a model call waits as long as the provider asks, and is retried if its stream breaks", async (context) => {
    const broken = [...says("Hel"), { type: "error", error: apiError(200) }];
    const model = scriptedModel(version, [apiError(429, { "retry-after": "600" }), broken, says("Hello")]);
    const { run, store } = await submit(context, async (task) => {
      return (await ai.generateText({ ...durable(task, { model, stream: true }), prompt })).text;
    });
    await store.advance("9m");
    assert.equal(model.prompts.length, 1);
    await store.advance("5m");
    assert.deepEqual([await run.result(), await events(run)], ["Hello", ["Hel", "RESET", "Hello"]]);
  });

  test("a ToolLoopAgent gets failures, generators' results and approvals that time out", async (context) => {
    const model = scriptedModel(version, [
      ["broken", "slow", "refund"].map((tool) => calls(tool, { order: 1 }, tool)),
      [],
    ]);
    const keys: unknown[] = [];
    const tools = {
      broken: ai.tool({
        inputSchema,
        execute: (): string => (keys.push(currentStep()?.idempotencyKey), assert.fail("out of stock")),
      }),
      slow: ai.tool({
        inputSchema,
        async *execute() {
          yield* ["loading", "loaded"];
        },
      }),
      refund: ai.tool({ inputSchema, needsApproval: true, execute: () => "sent" }),
    };
    const { run, store } = await submit(context, async (task) => {
      const options = { model, tools, approvalTimeout: "1d", toolOptions: { retries: 1, backoff: [0] } } as const;
      await new ai.ToolLoopAgent(durable(task, options)).generate({ prompt });
    });
    assert.deepEqual(await openApprovals(run, 1), { 'Call refund with {"order":1}?': "agent.refund:1.1.refund" });
    await store.advance("1d");
    await run.result();
    const results = model.toolResults().join("|");
    assert.match(results, /^[\w: ]*out of stock\|loaded\|[\w: ]*The tool call was not approved in time\.$/);
    assert.deepEqual([keys.length, new Set(keys).size], [2, 1]);
  });

  for (const form of ["map", "function"]) {
    test(`toolApproval as a ${form} allows, denies and asks, and decides once`, async (context) => {
      const model = scriptedModel(version, [[0, 1, 2].map((order) => calls("refund", { order }, `c${order}`)), []]);
      const tools = { refund: ai.tool({ inputSchema, execute: ({ order }) => `sent ${order}` }) };
      const contexts: unknown[] = [];
      const decide = ({ order }: { order: number }, runtimeContext: unknown) => {
        contexts.push(runtimeContext);
        return (
          [undefined, { type: "denied", reason: "Too old." }, { type: "user-approval", reason: "Large" }] as const
        )[order];
      };
      const policy: AiSdk.ToolApprovalConfiguration<typeof tools, unknown> = (call) =>
        decide(inputSchema.parse(call.toolCall.input), call.runtimeContext);
      const { run, warnings } = await submit(context, async (task) => {
        const agent = durable(task, {
          model,
          tools,
          toolApproval: form === "map" ? { refund: (input, call) => decide(input, call.runtimeContext) } : policy,
        });
        await ai.generateText({ ...agent, prompt, stopWhen, runtimeContext: { role: "clerk" } });
      });
      await run.approve((await openApprovals(run, 1))['Large. Call refund with {"order":2}?']!);
      await run.result();
      assert.match(model.toolResults().join("|"), /^sent 0\|.*denied\. Too old\.\|sent 2$/);
      assert.deepEqual([contexts, warnings], [Array(3).fill({ role: "clerk" }), []]);
    });
  }

  for (const wasDenied of [true, false]) {
    test(`a call keeps its decision if a deploy ${wasDenied ? "removes" : "adds"} a rule`, async (context) => {
      const model = scriptedModel(version, [[calls("refund", { order: 7 })], []]);
      const tools = { refund: ai.tool({ inputSchema, execute: () => "sent" }) };
      let hasRule = wasDenied;
      const { run, store } = await submit(context, async (task) => {
        const agent = durable(task, { model, tools, toolApproval: hasRule ? { refund: "denied" } : undefined });
        const { steps } = await ai.generateText({ ...agent, prompt, stopWhen });
        await task.sleep("deploy", "1m");
        return steps[0]!.toolResults.length;
      });
      await reaches(run, "sleeping");
      hasRule = !hasRule;
      await store.advance("1m");
      assert.equal(await run.result(), wasDenied ? 0 : 1);
    });
  }

  for (const needsApproval of [true, false]) {
    test(`a tool outside durable fails the run only if it needs approval: ${needsApproval}`, async (context) => {
      const model = scriptedModel(version, [[calls("refund", { order: 1 })], says("Done.")]);
      const tools = { refund: ai.tool({ inputSchema, needsApproval, execute: () => "sent" }) };
      const { run, warnings } = await submit(context, async (task) => {
        await ai.generateText({ ...durable(task, { model }), tools, prompt, stopWhen });
      });
      if (needsApproval) await assert.rejects(run.result(), /refund.*never executed.*task\.approval/);
      else assert.deepEqual([await run.result(), warnings], [undefined, []]);
    });
  }

  test("a toolApproval that is misplaced or invalid is reported", async (context) => {
    const tools = { refund: ai.tool({ inputSchema, execute: () => "sent" }) };
    const converse = (ours: object, theirs: object) =>
      submit(context, async (task) => {
        const model = scriptedModel(version, [[calls("refund", { order: 1 })]]);
        await ai.generateText({ ...durable(task, { model, tools, ...ours }), prompt, ...theirs });
      });
    const { run } = await converse({}, { toolApproval: { refund: "user-approval" } });
    await assert.rejects(run.result(), /refund.*never executed.*pass toolApproval to durable/);
    await assert.rejects((await converse({ toolApproval: { refund: true } }, {})).run.result(), /invalid status true/);
    const outside = await converse({ tools: {}, toolApproval: () => "user-approval" }, { tools });
    await assert.rejects(outside.run.result(), /"refund".*Call task\.approval/);
    const broken = await converse({ toolApproval: () => assert.fail("the policy is down") }, {});
    await assert.rejects(broken.run.result(), /the policy is down/);
  });

  test("in the last turn, a long input gets its approval, and a cancellation isn't lost", async (context) => {
    const tools = {
      send: ai.tool({ inputSchema: z.object({ body: z.string() }), needsApproval: true, execute: () => "sent" }),
    };
    for (const declines of [false, true]) {
      const model = scriptedModel(version, [[calls("send", { body: "😀".repeat(2000) })]]);
      const { run } = await submit(context, async (task) => {
        await ai.generateText({ ...durable(task, { model, tools }), prompt });
        if (declines) await task.step("next", () => 1).catch(() => undefined);
      });
      assert.match(Object.keys(await openApprovals(run, 1)).join(), /^Call send with .*😀… \(truncated/u);
      await run.cancel("withdrawn", { ask: true });
      await (declines ? run.result() : assert.rejects(run.result(), { code: "run_cancelled" }));
    }
  });

  test("tool search, dynamic tools and toModelOutput survive a replay, with the AI SDK's mock model", async (context) => {
    const script = scriptedModel(version, [
      [calls("search", { query: "refund" })],
      [calls("refund", { order: 1 })],
      [],
    ]);
    const model = new MockLanguageModelV4({
      doGenerate: (call) => (script as unknown as MockLanguageModelV4).doGenerate(call),
    });
    const refund = ai.dynamicTool({
      inputSchema,
      deferLoading: true,
      execute: () => "sent",
      toModelOutput: ({ output }) => ({ type: "text", value: `${String(output)}!` }),
    });
    const { run, warnings } = await submit(context, async (task) => {
      const tools = { search: ai.toolSearch(), refund };
      await ai.generateText({
        ...durable(task, { model, tools, toolApproval: { refund: "user-approval" } }),
        prompt,
        stopWhen,
      });
    });
    await run.approve(Object.values(await openApprovals(run, 1))[0]!);
    await run.result();
    assert.deepEqual([script.toolResults().at(-1), warnings], ["sent!", []]);
  });

  test("a question doesn't show encrypted arguments", async (context) => {
    const model = scriptedModel(version, [[calls("refund", { order: 7 })]]);
    const tools = { refund: ai.tool({ inputSchema, needsApproval: true, execute: () => "sent" }) };
    const app = new App("unused.db", { encryptionKeys: [["k1", "1a".repeat(32)]] });
    const support = app.task("support", async (task) => {
      await ai.generateText({ ...durable(task, { model, tools }), prompt });
    });
    const store = await TestApp.start(app);
    context.after(() => store.close());
    const questions = Object.keys(await openApprovals(await support.submit(), 1));
    assert.deepEqual(questions, ["Call refund? Its arguments are encrypted in the run's steps."]);
  });

  test("concurrent conversations keep their own responses", async (context) => {
    const fastIsDone = gate();
    const models = [
      scriptedModel(version, [[fastIsDone.opened, ...says("slow")]]),
      scriptedModel(version, [says("fast")]),
    ];
    const { run, store } = await submit(context, async (task) => {
      const answers = models.map(async (model) => {
        const { text } = await ai.generateText({ ...durable(task, { model }), prompt });
        fastIsDone.open();
        return text;
      });
      await Promise.all([...answers, task.sleep("pause", "1h")]);
      return Promise.all(answers);
    });
    await store.advance("1h");
    assert.deepEqual(await run.result(), ["slow", "fast"]);
  });

  test("the budget stops a conversation, and a cancellation ends one that waits for approval", async (context) => {
    const tools = {
      refund: ai.tool({ inputSchema, needsApproval: (input) => input.order > 1, execute: () => "sent" }),
    };
    const converse = (order: number) => {
      const model = scriptedModel(version, Array(5).fill([calls("refund", { order })]));
      const handler = (task: Task) =>
        ai.generateText({ ...durable(task, { model, tools }), prompt, stopWhen }).then(() => 0);
      return submit(context, handler, { budget: { tokens: 250 } });
    };
    await assert.rejects((await converse(1)).run.result(), /has used 300 tokens/);
    const { run } = await converse(2);
    await openApprovals(run, 1);
    await run.cancel("no longer needed", { ask: true });
    await assert.rejects(run.result(), { code: "run_cancelled" });
  });

  test("an approval rule that returns an object fails the run", async (context) => {
    const model = scriptedModel(version, [[calls("refund", { order: 7 })]]);
    const tools = { refund: ai.tool({ inputSchema, execute: () => "sent" }) };
    const approvals = { refund: () => ({ question: "Refund?" }) as never };
    const { run } = await submit(context, async (task) => {
      await ai.generateText({ ...durable(task, { model, tools, approvals }), prompt });
    });
    await assert.rejects(run.result(), /approvals.refund returned a value of type object/);
  });

  for (const prompts of ["ABBA", "ABCD", "AAAA"]) {
    test(`conversations without keys fail only if they swap prompts: ${prompts}`, async (context) => {
      const [model, unused] = [scriptedModel(version, [says("one"), says("two")]), [...prompts]];
      const { run, store, warnings } = await submit(context, async (task) => {
        for (const prompt of unused.splice(0, 2)) await ai.generateText({ ...durable(task, { model }), prompt });
        await task.sleep("pause", "1h");
      });
      await store.advance("1h");
      if (prompts === "ABBA") await assert.rejects(run.result(), /Pass a key to each call of durable/);
      else assert.deepEqual([await run.result(), warnings], [undefined, []]);
    });
  }

  test("a model call with fewer retries than its task names the option", async (context) => {
    const model = scriptedModel(version, Array(4).fill(apiError(529)));
    const converse = async (task: Task) => void (await ai.generateText({ ...durable(task, { model }), prompt }));
    const { store, warnings } = await submit(context, converse, { retries: 4 });
    await store.advance("1h");
    assert.match(warnings.join(), /Set modelOptions\.retries/);
  });

  test("a plain model from prepareStep fails the run when it calls a tool", async (context) => {
    const model = scriptedModel(version, [[calls("find", { order: 1 })]]);
    const tools = { find: ai.tool({ inputSchema, execute: () => "found" }) };
    const { run } = await submit(context, async (task) => {
      await ai.generateText({ ...durable(task, { model, tools }), prompt, prepareStep: () => ({ model }) });
    });
    await assert.rejects(run.result(), /return the model of another durable/);
  });

  test("each invocation closes its clients, even if a callback throws", async (context) => {
    const closed: string[] = [];
    const { run, store, warnings } = await submit(context, async (task) => {
      task.onInvocationEnd(() => closed.push("first"));
      task.onInvocationEnd(async () => (closed.push("second"), assert.fail("already closed")));
      await task.sleep("pause", "1h");
    });
    await store.advance("1h");
    await run.result();
    assert.deepEqual(closed, ["second", "first", "second", "first"]);
    assert.match(warnings.join(), /onInvocationEnd.*already closed/);
  });

  test("a newer AI SDK causes one warning, and an older one can't stream a chat", async (context) => {
    const load = createRequire(import.meta.url);
    const useRelease = async (release: string) => {
      const folder = temporaryFolder(context);
      cpSync(dirname(load.resolve("flowfabric")), folder, { recursive: true });
      mkdirSync(join(folder, "node_modules/ai"), { recursive: true });
      writeFileSync(join(folder, "node_modules/ai/package.json"), JSON.stringify({ version: release }));
      const copy = load(join(folder, "ai/index.js")) as { durable: typeof durable };
      const { run, warnings } = await submit(context, async (task) => {
        for (const stream of [true, "chat"] as const) copy.durable(task, { model: scriptedModel(version, []), stream });
      });
      return run.result().then(() => warnings.join("\n"), String);
    };
    assert.equal(await useRelease("7.1.999"), "");
    assert.match(await useRelease("7.10.0"), /^.*AI SDK 7.10.0 is newer than the tested releases.*$/);
    assert.match(await useRelease("7.0.137"), /needs AI SDK 7.0.138 or later/);
  });

  test("approvers restrict a tool's approval", async (context) => {
    const model = scriptedModel(version, [[calls("refund", { order: 7 })]]);
    const tools = { refund: ai.tool({ inputSchema, needsApproval: true, execute: () => "sent" }) };
    const { run } = await submit(context, async (task) => {
      assert.throws(() => durable(task, { model, approvers: [] }), { field: "approvers" });
      await ai.generateText({ ...durable(task, { model, tools, approvers: ["group:finance"] }), prompt });
    });
    await openApprovals(run, 1);
    assert.deepEqual((await run.steps()).at(-1)!.approvers, ["group:finance"]);
  });

  test("mistakes are rejected with the name of the option", async (context) => {
    const { run } = await submit(context, async (task) => {
      const model = scriptedModel(version, [says("one"), apiError(400)]);
      // @ts-expect-error A model ID is not a model.
      assert.throws(() => durable(task, { model: "openai/gpt-5" }), { field: "model" });
      // @ts-expect-error The option doesn't exist.
      assert.throws(() => durable(task, { model, streaming: true }), { field: "streaming" });
      const tools = { refund: ai.tool({ inputSchema, execute: () => "sent" }) };
      // @ts-expect-error A misspelled tool would otherwise run without approval.
      assert.throws(() => durable(task, { model, tools, approvals: { refnd: () => "?" } }), {
        field: "approvals.refnd",
      });
      // @ts-expect-error A rule is a function.
      assert.throws(() => durable(task, { model, tools, approvals: { refund: "?" } }), { field: "approvals.refund" });
      const code = ai.experimental_toolCaller(tools.refund, { type: "local", bind: () => tools.refund });
      const coder = { ...durable(task, { model, tools: { ...tools, code } }), prompt };
      await assert.rejects(ai.generateText({ ...coder, experimental_toolCallers: { refund: ["code"] } }), /code mode/);
      const shared = { ...durable(task, { model }), prompt };
      const first = ai.generateText(shared);
      await assert.rejects(ai.generateText(shared), /call durable\(\) for each conversation/i);
      await first;
      await assert.rejects(ai.generateText(shared), StepFailed);
    });
    await run.result();
  });
}
