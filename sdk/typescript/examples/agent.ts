// An agent on the Vercel AI SDK. Each model call and each tool call is a step, so a restart repeats none that was saved.
// It uses a mock model. Run it with `node agent.ts`.

import { generateText, isStepCount, tool } from "ai";
import { MockLanguageModelV4 } from "ai/test";
import { App } from "flowfabric";
import { durable } from "flowfabric/ai";
import { z } from "zod";

export const app = new App(process.env.STORE ?? "agent.db");

/** Replace it with a provider's model. It asks for a refund, and then reports the tool's result. */
export const model = new MockLanguageModelV4({
  async doGenerate({ prompt }) {
    const last = prompt.at(-1);
    const result = last?.role === "tool" ? last.content[0] : undefined;
    const isSent = result?.type === "tool-result" && result.output.type === "text";
    return {
      content: result
        ? [{ type: "text", text: `The refund was ${isSent ? "sent" : "declined"}.` }]
        : [{ type: "tool-call", toolCallId: "call-1", toolName: "refund", input: '{"order":7}' }],
      finishReason: { unified: result ? "stop" : "tool-calls", raw: undefined },
      usage: {
        inputTokens: { total: 80, noCache: 80, cacheRead: 0, cacheWrite: 0 },
        outputTokens: { total: 20, text: 20, reasoning: 0 },
      },
      warnings: [],
    };
  },
});

const tools = {
  refund: tool({
    description: "Refunds an order",
    inputSchema: z.object({ order: z.number() }),
    execute: () => "sent",
  }),
};

app.limit("llm", { running: 20, per: { "1m": 500 } });

export const agent = app.task("agent", { retries: 3, budget: { tokens: 10_000 } }, async (task, prompt: string) => {
  const support = durable(task, {
    model,
    tools,
    approvals: { refund: ({ order }) => `Refund order ${order}?` },
    modelOptions: { timeout: "1m", limits: ["llm"] },
  });
  return (await generateText({ ...support, prompt, stopWhen: isStepCount(20) })).text;
});

if (process.argv[1] === import.meta.filename) {
  await app.worker();
  const run = await agent.submit("Please refund order 7.");
  let approval;
  while (!(approval = (await run.describe()).approvals?.[0])) await new Promise((done) => setTimeout(done, 100));
  await run.approve(approval.name);
  console.log(await run.result());
  await app.close();
}
