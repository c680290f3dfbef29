// Builds the parts of an assistant message from its chunks, for a reply that the browser has not received in full.

import type { Chunk, Part } from "./protocol.js";

export const NO_RESULT = "The reply was interrupted, so it is unknown whether this tool call was executed.";

export class MessageParts {
  readonly parts: Part[] = [];
  /** The unfinished text and reasoning parts, by their type and ID. */
  readonly #blocks = new Map<string, { part: Part; end: Chunk }>();

  add(chunk: Chunk): void {
    const [, kind, phase] = /^(text|reasoning)-(start|delta|end)$/.exec(chunk.type) ?? [];
    if (kind) this.#addToBlock(kind, phase!, chunk);
    else if (chunk.type.startsWith("tool-")) this.#addToCall(chunk);
    else if (chunk.type === "start-step") this.parts.push({ type: "step-start" });
    else if (/^(file$|source-)/.test(chunk.type)) this.parts.push({ ...chunk });
    else if (chunk.type === "reset-step") {
      this.parts.length = this.parts.map(({ type }) => type).lastIndexOf("step-start") + 1;
      this.#blocks.clear();
    }
  }

  /** The chunks that end the unfinished parts. */
  closingChunks(): Chunk[] {
    const calls = this.parts.filter(isRunning);
    return [
      ...[...this.#blocks.values()].map(({ end }) => end),
      ...calls.map(({ toolCallId }) => ({ type: "tool-output-error", toolCallId, errorText: NO_RESULT })),
    ];
  }

  #addToBlock(type: string, phase: string, { id, delta }: Chunk): void {
    const name = `${type}/${String(id)}`;
    if (phase === "start") {
      const part = { type, text: "", state: "done" };
      this.parts.push(part);
      this.#blocks.set(name, { part, end: { type: `${type}-end`, id } });
    }
    const part = this.#blocks.get(name)?.part;
    if (!part) return;
    if (phase === "delta") part.text += String(delta);
    if (phase === "end") this.#blocks.delete(name);
  }

  #addToCall(chunk: Chunk): void {
    const { type, toolCallId, approvalId: id, approved, reason } = chunk;
    const update = (fields: object, matches = (part: Part) => part.toolCallId === toolCallId) =>
      Object.assign(this.parts.filter(matches).at(-1) ?? {}, fields);
    if (type === "tool-input-available") {
      // With the item ID in a call's metadata, a provider would also require the reasoning before the call.
      const { toolName, input, providerExecuted } = chunk;
      const tool = chunk.dynamic ? { type: "dynamic-tool", toolName } : { type: `tool-${String(toolName)}` };
      const call = { ...tool, state: "input-available", toolCallId, input, providerExecuted };
      this.parts.push(call as Part);
    } else if (type === "tool-approval-request") {
      update({ state: "approval-requested", approval: { id } });
    } else if (type === "tool-approval-response") {
      const state = approved ? "approval-responded" : "output-denied";
      update({ state, approval: { id, approved, reason } }, (part) => part.approval?.id === id);
    } else if (type === "tool-output-available") {
      update({ state: "output-available", output: chunk.output });
    } else if (type === "tool-output-error") {
      update({ state: "output-error", errorText: chunk.errorText });
    }
  }
}

/** A provider can deliver the result of its own tool in a later turn. */
const isRunning = ({ state, providerExecuted }: Part) =>
  state === "approval-responded" || (state === "input-available" && !providerExecuted);
