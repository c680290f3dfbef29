// An agent on the Vercel AI SDK. Each model call and each tool call is a step, so a restart repeats none that was saved.
// It uses a mock model. Run it with `npx tsx agent.ts`.

import { generateText, type LanguageModel, type ModelMessage, tool } from "ai";
import { App, NonRetryable } from "flowfabric";
import { z } from "zod";

export const app = new App(process.env.STORE ?? "agent.db");
export const usage = { modelCalls: 0 };

/** Replace it with a provider's model. It asks for a refund, and then reports the tool's result. */
const model: LanguageModel = {
  specificationVersion: "v2",
  provider: "mock",
  modelId: "mock",
  supportedUrls: {},
  doStream: () => Promise.reject(new Error("the mock model doesn't stream")),
  doGenerate({ prompt }) {
    usage.modelCalls++;
    const last = prompt.at(-1);
    const common = { usage: { inputTokens: 80, outputTokens: 20, totalTokens: 100 }, warnings: [] };
    if (last?.role === "tool") {
      const text = `The refund was ${last.content[0]?.output.value as string}.`;
      return Promise.resolve({ ...common, finishReason: "stop", content: [{ type: "text", text }] });
    }
    const call = { type: "tool-call", toolCallId: "call-1", toolName: "refund", input: '{"order":7}' } as const;
    return Promise.resolve({ ...common, finishReason: "tool-calls", content: [call] });
  },
};

// The tool has no `execute`, so the AI SDK returns its calls and the task runs them.
const tools = { refund: tool({ description: "Refunds an order", inputSchema: z.object({ order: z.number() }) }) };

app.limit("llm", { running: 20, per: { "1m": 500 } });

export const agent = app.task("agent", { retries: 3, budget: { tokens: 10_000 } }, async (task, request: string) => {
  const messages: ModelMessage[] = [{ role: "user", content: request }];
  for (let turn = 0; turn < 20; turn++) {
    const reply = await task.step(
      "model",
      async ({ signal }) => {
        const result = await generateText({ model, tools, messages, abortSignal: signal, maxRetries: 0 });
        const calls = result.staticToolCalls.map(({ toolCallId, toolName, input }) => ({
          toolCallId,
          toolName,
          input,
        }));
        return { text: result.text, calls, tokens: result.usage.totalTokens ?? 0 };
      },
      { key: turn, timeout: "1m", limits: ["llm"] },
    );
    await task.charge("tokens", reply.tokens);
    if (reply.calls.length === 0) return reply.text;

    messages.push({ role: "assistant", content: reply.calls.map((call) => ({ type: "tool-call", ...call })) });
    for (const { toolCallId, toolName, input } of reply.calls) {
      const options = { key: toolCallId };
      const isApproved = await task.approval("allow", `Refund order ${input.order}?`, options);
      const value = isApproved ? await task.step("refund", () => "sent", options) : "declined";
      const output = { type: "text", value } as const;
      messages.push({ role: "tool", content: [{ type: "tool-result", toolCallId, toolName, output }] });
    }
  }
  throw new NonRetryable("the agent did not finish in 20 turns");
});

if (process.argv[1] === import.meta.filename) {
  await app.worker();
  const run = await agent.submit("Please refund order 7.");
  await run.approve("allow");
  console.log(await run.result());
  await app.close();
}
