// A fake model built on the AI SDK's mock, and what else the tests share.
import { createRequire } from "node:module";
import { setTimeout } from "node:timers/promises";
import * as mocks from "ai/test";

export const { version } = createRequire(import.meta.url)("ai/package.json");

export async function until(condition) {
  for (const deadline = Date.now() + 300_000; !(await condition()); await setTimeout(30)) {
    if (Date.now() > deadline) throw new Error(`still false: ${condition}`);
  }
}

export const says = (text) => ({ type: "text", text });

export function calls(toolName, order, toolCallId = `${toolName}${order}`) {
  return { type: "tool-call", toolCallId, toolName, input: JSON.stringify({ order }) };
}

/**
 * The prompt selects the reply, so the model works in any process. In a text, `$` stands for the tools' results.
 * `beforeFinish` receives the reply's index, once its content has been streamed.
 */
export function fakeModel(replies, beforeFinish = () => undefined) {
  function reply({ prompt }) {
    const turn = prompt.filter(({ role }) => role === "assistant").length;
    const results = prompt.flatMap(({ role, content }) => (role === "tool" ? content : []));
    const values = results.map(({ output }) => String(output.value).replace(/^\w*(Error|Failed): /, "")).sort();
    const content = replies[turn].map((part) => (part.text ? { ...part, text: part.text.replace("$", values) } : part));
    const finishReason = { unified: content.some(({ type }) => type === "tool-call") ? "tool-calls" : "stop" };
    return { turn, content, finishReason, usage: { inputTokens: { total: 8 }, outputTokens: { total: 2 } } };
  }
  async function* stream({ turn, content, ...finish }) {
    for (const part of content) {
      if (!part.text) {
        yield part;
        continue;
      }
      yield { type: `${part.type}-start`, id: "0" };
      for (const delta of part.text.split(/(?= )/)) yield { type: `${part.type}-delta`, id: "0", delta };
      yield { type: `${part.type}-end`, id: "0" };
    }
    await beforeFinish(turn);
    yield { type: "finish", ...finish };
  }
  return new (mocks.MockLanguageModelV4 ?? mocks.MockLanguageModelV3)({
    async doGenerate(call) {
      const { turn, ...response } = reply(call);
      await beforeFinish(turn);
      return { ...response, warnings: [] };
    },
    doStream: async (call) => ({ stream: ReadableStream.from(stream(reply(call))) }),
  });
}
