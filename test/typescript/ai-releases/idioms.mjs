// Equivalents of the examples in the AI SDK's docs on tools, approvals, streaming, chat history and testing.
// `agent(options)` calls durable(). The reviewer rejects order 2, and approves all others.
import { setTimeout } from "node:timers/promises";
import * as ai from "ai";
import { z } from "zod";
import { calls, says, version } from "./support.mjs";

const inputSchema = z.object({ order: z.number() });
const prompt = "Refund my order.";
const DENIED = "The tool call was denied.";
const TWO_CALLS = [[calls("refund", 1), calls("refund", 2)], [says("Done: $")]];
const BOTH_SENT = { replies: TWO_CALLS, result: "Done: sent 1,sent 2", effects: ["refund 1", "refund 2"] };
const ONE_DENIED = { replies: TWO_CALLS, result: `Done: ${DENIED},sent 1` };
const STRUCTURED = { replies: [[calls("refund", 1)], [says('{"order": 1}')]], result: { order: 1 } };
const USER_MESSAGES = [{ id: "1", role: "user", parts: [says(prompt)] }];

const generate = async (options) => (await ai.generateText({ prompt, ...options })).text;
const stream = (options) => ai.streamText({ prompt, ...options });
const join = async (pieces) => (await Array.fromAsync(pieces)).join("");
const withOptions =
  (ours, theirs) =>
  ({ agent }) =>
    generate({ ...agent(ours), ...theirs });
const withTool = (fields, ours, theirs) => (context) =>
  withOptions({ tools: { refund: { ...context.refund, ...fields(context) } }, ...ours }, theirs)(context);
const savedMessage = async (chunks) => (await Array.fromAsync(ai.readUIMessageStream({ stream: chunks }))).at(-1);

const ALL_RELEASES = {
  "multi-step calls": { run: withOptions() },
  "parallel tools": { ...BOTH_SENT, run: withOptions() },
  "tool choice and active tools": { run: withOptions({}, { toolChoice: "auto", activeTools: ["refund"] }) },
  "a stop condition": {
    run: withOptions({}, { stopWhen: ai.hasToolCall("refund") }),
    replies: [[calls("refund", 1)]],
    result: "",
  },
  "a dynamic tool": { run: withTool(({ refund }) => ai.dynamicTool(refund)) },
  toModelOutput: {
    run: withTool(() => ({ toModelOutput: ({ output }) => ({ type: "text", value: `${output}!` }) })),
    result: "Done: sent 1!",
  },
  "preliminary results": {
    run: withTool(({ refund }) => ({
      async *execute(input) {
        yield* ["loading", refund.execute(input)];
      },
    })),
  },
  "execution options": {
    run: withTool(() => ({
      execute: (_, call) => `${call.toolCallId} ${call.messages.length} ${call.abortSignal.aborted}`,
    })),
    result: "Done: refund1 1 false",
    effects: [],
  },
  "a tool error": {
    run: withTool(() => ({ execute: () => Promise.reject(new Error("sold out")) })),
    result: /^Done: .*sold out$/,
    effects: [],
  },
  "tool call repair": {
    replies: [[calls("refund", "one")], [says("Done: $")]],
    run: withOptions(
      {},
      { experimental_repairToolCall: async ({ toolCall }) => ({ ...toolCall, input: '{"order":1}' }) },
    ),
  },
  "a tool without execute": {
    replies: [[calls("answer", 7)]],
    async run({ agent }) {
      return (await ai.generateText({ ...agent({ tools: { answer: { inputSchema } } }), prompt })).toolCalls[0].input;
    },
    result: { order: 7 },
    effects: [],
  },
  "a tool that waits": {
    replies: [[calls("refund", 1)]],
    run: withTool(({ task }) => ({ execute: () => task.sleep("delay", 1) })),
    result: /^failed: .*Leave the tool out of durable/,
    effects: [],
  },
  "a subagent": {
    run: withTool(({ plainModel }) => ({ execute: () => generate({ model: plainModel([[says("summary")]]) }) })),
    result: "Done: summary",
    effects: [],
  },
  "model selection in prepareStep": {
    run({ agent }) {
      const { model } = agent({ name: "planner" });
      return generate({ ...agent(), prepareStep: ({ stepNumber }) => (stepNumber === 0 ? { model } : {}) });
    },
  },
  "model middleware": {
    run({ agent, model }) {
      const middleware = ai.defaultSettingsMiddleware({ settings: { temperature: 0 } });
      return generate(agent({ model: ai.wrapLanguageModel({ model, middleware }) }));
    },
  },
  "a step in onStepFinish": {
    run({ agent, save }) {
      return generate({ ...agent(), onStepFinish: ({ finishReason }) => save(finishReason) });
    },
    effects: ["refund 1", "saved stop", "saved tool-calls"],
  },
  "ToolLoopAgent.generate": {
    run: async ({ agent }) => (await new ai.ToolLoopAgent(agent()).generate({ prompt })).text,
  },
  "ToolLoopAgent.stream": { run: async ({ agent }) => (await new ai.ToolLoopAgent(agent()).stream({ prompt })).text },

  needsApproval: { ...ONE_DENIED, run: withTool(() => ({ needsApproval: true })) },
  "needsApproval as a function": {
    ...ONE_DENIED,
    run: withTool(() => ({ needsApproval: async ({ order }) => order > 1 })),
  },
  "a reviewer's comment": {
    replies: TWO_CALLS,
    run: withTool(() => ({ needsApproval: true }), { approvalComments: true }),
    result: `Done: ${DENIED} Too old.,sent 1`,
  },
  "an approval while streaming": {
    ...ONE_DENIED,
    run: ({ agent }) => stream(agent({ approvals: { refund: () => "OK?" } })).text,
  },

  textStream: { run: ({ agent }) => join(stream(agent()).textStream) },
  fullStream: {
    run: async ({ agent }) => (await Array.fromAsync(stream(agent()).fullStream)).find((part) => part.output).output,
    result: "sent 1",
  },
  smoothStream: {
    replies: [[says("Let me check that. "), calls("refund", 1)], [says("Done: $")]],
    run: ({ agent }) => join(stream({ ...agent(), experimental_transform: ai.smoothStream() }).textStream),
    result: "Let me check that. Done: sent 1",
  },
  "steps in onFinish": {
    run({ agent, save }) {
      async function onFinish({ text }) {
        await setTimeout(1);
        await save(text);
        await save("usage");
      }
      return stream(agent({ onFinish })).text;
    },
    effects: ["refund 1", "saved Done: sent 1", "saved usage"],
  },
  "a step concurrent with onFinish": {
    async run({ agent, save }) {
      const text = await stream(agent({ onFinish: () => save("1").then(() => save("2")) })).text;
      await save("later");
      return text;
    },
    effects: ["refund 1", "saved 1", "saved 2", "saved later"],
  },
  "onFinish outside durable": {
    run: ({ agent, save }) => stream({ ...agent(), onFinish: () => setTimeout(1).then(() => save("chat")) }).text,
    result: /^failed: .*Pass your onFinish or onEnd callback to durable/s,
  },
  "sources and usage": {
    replies: [[{ type: "source", sourceType: "url", id: "1", url: "urn:policy" }, says("Yes.")]],
    async run({ agent }) {
      const result = stream(agent());
      return [(await result.sources)[0].url, (await result.totalUsage).totalTokens];
    },
    result: ["urn:policy", 10],
    effects: [],
  },
  "structured output": {
    ...STRUCTURED,
    run: async ({ agent }) =>
      (await ai.generateText({ ...agent(), prompt, output: ai.Output.object({ schema: inputSchema }) })).output,
  },
  "streamed structured output": {
    ...STRUCTURED,
    async run({ agent }) {
      const { partialOutputStream } = stream({ ...agent(), output: ai.Output.object({ schema: inputSchema }) });
      return (await Array.fromAsync(partialOutputStream)).at(-1);
    },
  },

  "response messages as history": {
    async run({ agent }) {
      const messages = [{ role: "user", content: prompt }];
      const first = await ai.generateText({ ...agent(), messages, stopWhen: ai.stepCountIs(1) });
      return (await ai.generateText({ ...agent(), messages: [...messages, ...first.response.messages] })).text;
    },
  },
  "storing UI messages": {
    async run({ agent, save }) {
      const originalMessages = await ai.validateUIMessages({ messages: USER_MESSAGES });
      const result = ai.streamText({ ...agent(), messages: await ai.convertToModelMessages(originalMessages) });
      const onFinish = ({ messages }) => save(messages.map(({ role }) => role).join());
      await result.toUIMessageStream({ originalMessages, onFinish }).pipeTo(new WritableStream());
      return result.text;
    },
    effects: ["refund 1", "saved user,assistant"],
  },
  createAgentUIStream: {
    async run({ agent }) {
      const chunks = await ai.createAgentUIStream({ agent: new ai.ToolLoopAgent(agent()), uiMessages: USER_MESSAGES });
      return (await savedMessage(chunks)).parts.at(-1).text;
    },
  },
};

const SINCE_7 = {
  "toolApproval as a map": { ...ONE_DENIED, run: withOptions({ toolApproval: { refund: "user-approval" } }) },
  "toolApproval with runtimeContext": {
    ...ONE_DENIED,
    run: withOptions(
      {
        toolApproval: ({ toolCall, runtimeContext }) =>
          toolCall.input.order > runtimeContext.most ? "denied" : "approved",
      },
      { runtimeContext: { most: 1 } },
    ),
  },
  toolsContext: {
    run: withTool(
      ({ refund }) => ({ contextSchema: inputSchema, execute: (_, { context }) => refund.execute(context) }),
      {},
      { toolsContext: { refund: { order: 5 } } },
    ),
    result: "Done: sent 5",
    effects: ["refund 5"],
  },
};

const DEFAULTS = { replies: [[calls("refund", 1)], [says("Done: $")]], result: "Done: sent 1", effects: ["refund 1"] };
const supported = { ...ALL_RELEASES, ...(!version.startsWith("6.") && SINCE_7) };

export const IDIOMS = new Map(Object.entries(supported).map(([name, idiom]) => [name, { ...DEFAULTS, ...idiom }]));
