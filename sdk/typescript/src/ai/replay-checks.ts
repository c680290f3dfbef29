// Fails a run whose conversations can go wrong in a replay.

import { createHash } from "node:crypto";
import { BadValue } from "../client/errors.js";
import type { Invocation } from "../runtime/invocation.js";
import { scopes } from "../runtime/scope.js";
import { failRuns } from "../runtime/ending.js";
import type { Part, Response, ToolCall } from "./model.js";

const PLAIN_MODEL_ADVICE = "In prepareStep, return the model of another durable() call, and don't override model";
const UNSAVED_RESPONSE = "a model's response was not saved, so a replay can get another one";

function partsOf(messages: unknown = []): Part[] {
  const contents = (messages as { content: string | Part[] }[]).map(({ content }) => content);
  return contents.flatMap((content) => (typeof content === "string" ? { type: "text", text: content } : content));
}

/** Covers text and the content of files. A file's URL may be signed, and then differs in each invocation. */
export function digestPrompt(prompt: unknown): string {
  const hash = createHash("sha256");
  for (const { text, data } of partsOf(prompt)) {
    const content = text ?? (data as { data?: unknown } | undefined)?.data ?? data;
    if (typeof content === "string" || content instanceof Uint8Array) hash.update(content).update("\0");
  }
  return hash.digest("hex").slice(0, 16);
}

/** The conversations of one invocation. */
export class ReplayChecks {
  readonly #currentPrompts = new Set<string>();
  /** The first prompts whose saved responses went to a conversation with another prompt. */
  readonly #replacedPrompts = new Set<string>();
  readonly #calls = new Map<unknown, (tool: string) => void>();
  /** The calls of durable models whose end the AI SDK has not reported. */
  #openModelCalls = 0;
  /** The responses of durable models that no `onFinish` event has listed. */
  #unlistedResponses = 0;

  constructor(private readonly run: Invocation | undefined) {}

  /** This is the callback's deprecated name in AI SDK 7, so it doesn't replace a new app's own callback. */
  sdkOptions(): object {
    const onEnd = () => {
      if (scopes.getStore()?.step || this.#openModelCalls-- > 0) return;
      this.#report("model", UNSAVED_RESPONSE, PLAIN_MODEL_ADVICE);
    };
    return this.run ? { experimental_onLanguageModelCallEnd: onEnd } : {};
  }

  noteModelCall(): void {
    this.#openModelCalls++;
  }

  /** AI SDK 6 doesn't report each model call, but `onFinish` receives one step for each response. */
  noteFinish(responses: number): void {
    if (scopes.getStore()?.step) return;
    this.#unlistedResponses -= responses;
    if (this.#unlistedResponses < 0) this.#report("model", UNSAVED_RESPONSE, PLAIN_MODEL_ADVICE);
  }

  /** A prompt may change between invocations, but it shouldn't move to another conversation. */
  noteFirstPrompt(current: string, saved = current): void {
    this.#currentPrompts.add(current);
    if (saved !== current) this.#replacedPrompts.add(saved);
    if (![current, saved].some((one) => this.#currentPrompts.has(one) && this.#replacedPrompts.has(one))) return;
    const problem = "a conversation received the saved response of another one, because their order has changed";
    this.#report("key", problem, "Pass a key to each call of durable()");
  }

  /** With `prepareStep`, the tools of another conversation can execute the response's calls. */
  noteResponse({ content }: Response, onExecutedElsewhere: (tool: string) => void): void {
    this.#unlistedResponses++;
    for (const part of content) if (part.type === "tool-call") this.#calls.set(part.toolCallId, onExecutedElsewhere);
  }

  /** A call that the AI SDK's own approval flow resumes comes from the messages instead of a model. */
  noteUnexpectedCall(name: string, { toolCallId, messages }: ToolCall): void {
    if (this.#calls.has(toolCallId)) return this.#calls.get(toolCallId)!(name);
    const parts = partsOf(messages); // none if the handler calls the tool itself
    if (parts.length === 0 || parts.some((part) => part.toolCallId === toolCallId)) return;
    const problem = `tool "${name}" was called by a model whose responses are not saved, so a replay can repeat it`;
    this.#report("model", problem, PLAIN_MODEL_ADVICE);
  }

  #report(field: string, problem: string, advice: string): void {
    if (this.run) throw failRuns(this.run, new BadValue(field, problem, advice));
  }
}
