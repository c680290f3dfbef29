// Warns about conversations whose replay can go wrong. Correct programs can look the same, so these aren't errors.

import { sha256 } from "../runtime/history.js";
import type { Part, Response, ToolCall } from "./model.js";

function partsOf(messages: unknown = []): Part[] {
  const contents = (messages as { content: string | Part[] }[]).map(({ content }) => content);
  return contents.flatMap((content) => (typeof content === "string" ? { type: "text", text: content } : content));
}

/** Covers only the text, because files can be large. */
export function digestPrompt(prompt: unknown): string {
  return sha256(JSON.stringify(partsOf(prompt).map(({ text }) => text))).slice(0, 16);
}

/** The conversations of one invocation. */
export class ReplayChecks {
  readonly #currentPrompts = new Set<string>();
  /** The first prompts whose saved responses went to a conversation with another prompt. */
  readonly #replacedPrompts = new Set<string>();
  readonly #calls = new Map<unknown, (tool: string) => void>();
  readonly #warnings = new Set<string>();

  constructor(private readonly warn: (text: string) => void) {}

  /** A prompt may change between invocations, but it shouldn't move to another conversation. */
  noteFirstPrompt(current: string, saved = current): void {
    this.#currentPrompts.add(current);
    if (saved !== current) this.#replacedPrompts.add(saved);
    if (![current, saved].some((one) => this.#currentPrompts.has(one) && this.#replacedPrompts.has(one))) return;
    const problem = "a conversation received the saved response of another one, because their order has changed";
    this.#warnOnce(`${problem}. Pass a key to each call of durable().`);
  }

  /** With `prepareStep`, the tools of another conversation can execute the response's calls. */
  noteResponse({ content }: Response, onExecutedElsewhere: (tool: string) => void): void {
    for (const part of content) if (part.type === "tool-call") this.#calls.set(part.toolCallId, onExecutedElsewhere);
  }

  /** A call that the AI SDK's own approval flow resumes comes from the messages instead of a model. */
  noteUnexpectedCall(name: string, { toolCallId, messages }: ToolCall): void {
    if (this.#calls.has(toolCallId)) return this.#calls.get(toolCallId)!(name);
    if (partsOf(messages).some((part) => part.toolCallId === toolCallId)) return;
    const problem = `tool "${name}" was called by a model whose responses are not saved, so a replay can repeat it`;
    this.#warnOnce(`${problem}. In prepareStep, return the model of another durable() call.`);
  }

  #warnOnce(text: string): void {
    if (!this.#warnings.has(text)) this.warn(text);
    this.#warnings.add(text);
  }
}
