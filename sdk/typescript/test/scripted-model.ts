// A language model for the AI SDK that plays a script, in each version of the provider interface.

import type { LanguageModel } from "ai";

type Part = { type: string; [field: string]: unknown };
type Prompt = { role: string; content: { output: { value: string } }[] }[];
/** The error that a call throws, or the parts that it streams. The stream waits at each promise. */
type Reply = Error | (Part | Promise<void>)[];

export const says = (...pieces: string[]): Part[] => [
  { type: "text-start", id: "0" },
  ...pieces.map((delta) => ({ type: "text-delta", id: "0", delta })),
  { type: "text-end", id: "0" },
];

export const calls = (toolName: string, input: object, toolCallId = "call"): Part => ({
  type: "tool-call",
  toolCallId,
  toolName,
  input: JSON.stringify(input),
});

/** Each call takes the next reply and uses 100 tokens. */
export function scriptedModel(specificationVersion: string, replies: Reply[]) {
  const prompts: Prompt[] = [];
  const response = { id: "response", timestamp: new Date("2030-06-01") };

  function begin({ prompt }: { prompt: Prompt }) {
    const reply = replies[prompts.push(prompt) - 1] ?? new Error("the script has no more replies");
    if (reply instanceof Error) throw reply;
    const reason = reply.some((part) => (part as Part).type === "tool-call") ? "tool-calls" : "stop";
    const usage = { inputTokens: { total: 80 }, outputTokens: { total: 20 } };
    return { reply, finish: { finishReason: { unified: reason }, usage } };
  }

  const model = {
    specificationVersion,
    provider: "test",
    modelId: "scripted",
    supportedUrls: {},
    async doGenerate(call: { prompt: Prompt }) {
      const { reply, finish } = begin(call);
      const content = (await Promise.all(reply)).flatMap((part) => {
        if (part?.type === "text-delta") return { type: "text", text: part.delta };
        return part?.type === "tool-call" ? part : [];
      });
      return { ...finish, content, response, warnings: [] };
    },
    async doStream(call: { prompt: Prompt }) {
      const { reply, finish } = begin(call);
      async function start(controller: ReadableStreamDefaultController) {
        const parts = [{ type: "response-metadata", ...response }, ...reply, { type: "finish", ...finish }];
        for (const part of parts) await (part instanceof Promise ? part : controller.enqueue(part));
        controller.close();
      }
      return { stream: new ReadableStream({ start }) };
    },
  };
  const toolResults = () =>
    prompts.at(-1)!.flatMap(({ role, content }) => (role === "tool" ? content.map(({ output }) => output.value) : []));
  return Object.assign(model as unknown as Exclude<LanguageModel, string>, { prompts, toolResults });
}
