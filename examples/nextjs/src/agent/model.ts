// A fake model that needs no API key. To use a real one, replace this file with:
//
//   import { gateway } from "ai";
//   export const model = gateway("openai/gpt-5");

import { simulateReadableStream } from "ai";
import { MockLanguageModelV4 } from "ai/test";
import type { Order } from "@/db/schema";
import { formatPrice } from "@/money";

type Prompt = Parameters<MockLanguageModelV4["doStream"]>[0]["prompt"];
type Reply = { text: string; toolName?: string };

const WORD_DELAY_MS = 80;
const USAGE = {
  inputTokens: { total: 80, noCache: 80, cacheRead: 0, cacheWrite: 0 },
  outputTokens: { total: 20, text: 20, reasoning: 0 },
};

function chooseReply(prompt: Prompt): Reply {
  const [request, ...replies] = prompt.slice(prompt.findLastIndex(({ role }) => role === "user"));
  const parts = replies.flatMap((message) => (message.role === "tool" ? message.content : []));
  const [lookup, refund] = parts.flatMap((part) => (part.type === "tool-result" ? part.output : []));
  if (!lookup) return { text: "Thanks for getting in touch. Let me look up your order.", toolName: "readOrder" };
  if (lookup.type !== "json") return { text: "I can't read your order right now. Please try again later." };
  if (refund?.type === "text") return { text: "Your refund is on its way. Expect it within five business days." };
  if (refund) return { text: "I'm sorry, but we can't refund this order." };

  const order = lookup.value as Order;
  const found = `I found your ${order.item.toLowerCase()} for ${formatPrice(order.cents)}.`;
  const question = JSON.stringify(request.content);
  if (order.refunded) return { text: `${found} It has already been refunded.` };
  if (!/refund|money back/i.test(question)) return { text: `${found} If anything is wrong, ask me for a refund.` };
  return {
    text: `${found} I'm sorry that it let you down. It qualifies for a full refund, which a colleague has to approve.`,
    toolName: "refund",
  };
}

export const model = new MockLanguageModelV4({
  async doStream({ prompt }) {
    const { text, toolName } = chooseReply(prompt);
    return {
      stream: simulateReadableStream({
        chunkDelayInMs: WORD_DELAY_MS,
        chunks: [
          { type: "text-start", id: "text" },
          ...text.split(/(?= )/).map((delta) => ({ type: "text-delta" as const, id: "text", delta })),
          { type: "text-end", id: "text" },
          ...(toolName ? [{ type: "tool-call" as const, toolCallId: toolName, toolName, input: "{}" }] : []),
          { type: "finish", finishReason: { unified: toolName ? "tool-calls" : "stop", raw: undefined }, usage: USAGE },
        ],
      }),
    };
  },
});
