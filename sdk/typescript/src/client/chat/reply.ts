// Turns a run's stream items into the chunks of one assistant message.

import type { StreamEvent } from "../descriptions.js";
import { approvalId, type Chunk } from "./protocol.js";

const CHUNK_TYPE = /^((data|text|reasoning|tool|source)-.+|file|start-step|message-metadata)$/;
const STOPPED = "The reply was stopped before this tool call was approved.";

const stepOf = ({ step, key }: StreamEvent) => JSON.stringify([step, key]);
const hasSameStep = (a: StreamEvent, b: StreamEvent) => a.step === b.step && a.key === b.key;

export class Reply {
  /** The approval requests that have no response yet, by the approval's name. */
  readonly #requests = new Map<string, Chunk>();
  /** The names of those that the user may answer. Their requests are left to `openRequests`. */
  readonly answerable = new Set<string>();
  /** The ID of the latest item. */
  after = 0;
  /** A retry has discarded chunks from before the latest model call, which `useChat` cannot remove. */
  isRewritten = false;
  /** The ID of each step's latest item among those chunks. */
  readonly #earlierItems = new Map<string, number>();
  /** The chunks since the latest model call began. The chunk `reset-step` removes all of them. */
  #turn: { event: StreamEvent; chunks: Chunk[] }[] = [];
  #text?: { event: StreamEvent; id: unknown };
  #fragments: unknown[] = [];

  constructor(
    private readonly run: string,
    private readonly mayAnswer: boolean,
  ) {}

  add(event: StreamEvent): Chunk[] {
    this.after = event.id;
    if (event.reset) {
      this.isRewritten ||= (this.#earlierItems.get(stepOf(event)) ?? -1) >= event.discardFrom;
      const kept = this.#turn.filter((old) => old.event.id < event.discardFrom || !hasSameStep(old.event, event));
      if (kept.length === this.#turn.length) return [];
      this.#turn = kept;
      return [{ type: "reset-step" }, ...kept.flatMap(({ chunks }) => chunks)];
    }
    const chunks = this.#translate(event, event.value);
    if (chunks[0]?.type === "start-step") {
      for (const old of this.#turn.splice(0)) this.#earlierItems.set(stepOf(old.event), old.event.id);
    } else if (chunks.length > 0) {
      this.#turn.push({ event, chunks });
    }
    return chunks;
  }

  openRequests(): Chunk[] {
    return [...this.answerable].map((name) => this.#withPosition(this.#requests.get(name)!));
  }

  /** A cancelled run reads no answers, and the browser would keep sending an answer that has no outcome. */
  denyOpenRequests(): Chunk[] {
    return [...this.#requests].flatMap(([name, request]) => [
      this.#withPosition(request),
      this.#withPosition({ type: "tool-approval-response", approvalId: name, approved: false, reason: STOPPED }),
      { type: "tool-output-denied", toolCallId: request.toolCallId },
    ]);
  }

  #translate(event: StreamEvent, value: unknown): Chunk[] {
    if (typeof value === "string" && this.#text && hasSameStep(this.#text.event, event)) {
      return [{ type: "text-delta", id: this.#text.id, delta: value }];
    }
    const chunk = (value ?? {}) as Chunk;
    const name = String(chunk.approvalId);
    switch (chunk.type) {
      case "chunk-fragment":
        if (chunk.index === 0) this.#fragments = [];
        if (this.#fragments.push(chunk.text) !== chunk.count) return [];
        return this.#translate(event, JSON.parse(this.#fragments.join("")));
      case "text-start":
        this.#text = { event, id: chunk.id };
        return [chunk];
      case "tool-approval-request":
        this.#requests.set(name, chunk);
        // The server would check `approvers` against the app's credentials instead of the user's.
        if (!this.mayAnswer || chunk.isRestricted) return [this.#withPosition(chunk)];
        this.answerable.add(name);
        return [];
      case "tool-approval-response": {
        // The browser may lack the request, or have it with another position.
        const request = this.#requests.get(name);
        this.#requests.delete(name);
        this.answerable.delete(name);
        return request ? [this.#withPosition(request), this.#withPosition(chunk)] : [];
      }
      default:
        return CHUNK_TYPE.test(chunk.type) ? [chunk] : [];
    }
  }

  #withPosition(chunk: Chunk): Chunk {
    return { ...chunk, approvalId: approvalId({ run: this.run, after: this.after }, String(chunk.approvalId)) };
  }
}
