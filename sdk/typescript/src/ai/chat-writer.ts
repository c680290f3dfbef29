// Writes a conversation to the run's stream as the AI SDK's UI message chunks. client/chat/reply.ts reads them.
//
// A model's output is emitted in its step, so a retry resets it. Everything about tool calls is emitted outside steps,
// when a saved outcome is delivered. Those items therefore have the same order in every invocation.

import { SUBAGENT_CALL_PREFIX } from "../client/chat/protocol.js";
import { EVENT_TEXT, type Part, type Response, type Tool } from "./model.js";

/** An error's message may contain secrets, so the browser doesn't get it. */
const TOOL_ERROR = "An error occurred.";

type Prompt = { role: string; content: { toolCallId: string; output?: { type: string; value?: unknown } }[] }[];

/** Some providers give all calls of a response the same ID. `counts` has the earlier occurrences. */
export function uniqueCallId(counts: Map<string, number>, id: string): string {
  const occurrence = (counts.get(id) ?? 0) + 1;
  counts.set(id, occurrence);
  return occurrence > 1 ? `${id}#${occurrence}` : id;
}

export class ChatWriter {
  readonly #openCalls = new Map<string, { isOutside: boolean }>();
  #textId: unknown;

  constructor(
    private readonly emit: (item: unknown) => void,
    private readonly tools: Record<string, Tool> = {},
  ) {}

  /** Splits a chunk that may not fit into one stream item. */
  write(chunk: Part): void {
    const json = JSON.stringify(chunk);
    const pieces = json.match(EVENT_TEXT)!;
    if (pieces.length === 1) return this.emit(JSON.parse(json));
    pieces.forEach((text, index) => this.emit({ type: "chunk-fragment", index, count: pieces.length, text }));
  }

  /** The outcomes of invalid calls and of tools outside `durable` are visible only in the next prompt. */
  startTurn(prompt: unknown): void {
    const results = (prompt as Prompt).findLast(({ role }) => role === "tool")?.content ?? [];
    for (const { toolCallId, output } of results) {
      if (output?.type === "execution-denied") this.denyCall(toolCallId);
      else if (output?.type.startsWith("error")) this.failCall(toolCallId);
      else if (output) this.completeCall(toolCallId, output.value);
    }
    this.write({ type: "start-step" });
  }

  /** Text is emitted as strings, as it is with `stream: true`, so that other readers can show it. */
  streamPart(part: Part): void {
    if (part.type === "text-start") this.#textId = part.id;
    if (part.type === "text-delta" && part.id === this.#textId && !part.providerMetadata) {
      for (const piece of String(part.delta).match(EVENT_TEXT) ?? []) this.emit(piece);
    } else if (/^(text|reasoning)-(start|delta|end)$/.test(part.type)) {
      this.write(part);
    }
  }

  finishResponse({ content }: Response): void {
    const counts = new Map<string, number>();
    for (const part of content) {
      const { type, mediaType, providerMetadata } = part;
      const callId = String(part.toolCallId);
      if (type === "tool-call") this.#startCall(uniqueCallId(counts, callId), part);
      else if (type === "tool-result" && part.isError) this.failCall(callId);
      else if (type === "tool-result" && !part.preliminary) this.completeCall(callId, part.result);
      else if (type === "source") this.write({ ...part, type: `source-${String(part.sourceType)}`, sourceId: part.id });
      else if (type === "file") this.write({ type, mediaType, providerMetadata, url: fileUrl(part) });
    }
  }

  /** Only a tool outside `durable` can run a durable subagent. */
  awaitsOutsideTool(): boolean {
    return [...this.#openCalls.values()].some(({ isOutside }) => isOutside);
  }

  /** Returns the call's ID. The part is dynamic, because the chat's own agent may lack the tool. */
  startSubagentCall(approval: string, toolName: string, input: unknown): string {
    const toolCallId = SUBAGENT_CALL_PREFIX + approval;
    this.#openCalls.set(toolCallId, { isOutside: false });
    this.write({ type: "tool-input-available", toolCallId, toolName, dynamic: true, input });
    return toolCallId;
  }

  completeCall(toolCallId: string, output: unknown = null): void {
    if (this.#openCalls.delete(toolCallId)) this.write({ type: "tool-output-available", toolCallId, output });
  }

  failCall(toolCallId: string, errorText = TOOL_ERROR): void {
    if (this.#openCalls.delete(toolCallId)) this.write({ type: "tool-output-error", toolCallId, errorText });
  }

  /** The AI SDK accepts the state `output-denied` only with an answered approval. */
  denyCall(toolCallId: string, wasAsked = false): void {
    if (!wasAsked) this.failCall(toolCallId, "The tool call was denied.");
    else if (this.#openCalls.delete(toolCallId)) this.write({ type: "tool-output-denied", toolCallId });
  }

  #startCall(toolCallId: string, part: Part): void {
    const tool = this.tools[String(part.toolName)];
    const dynamic = part.dynamic ?? tool?.type === "dynamic";
    this.#openCalls.set(toolCallId, { isOutside: !tool && !part.providerExecuted });
    this.write({ ...part, type: "tool-input-available", toolCallId, dynamic, input: parseInput(String(part.input)) });
  }
}

function parseInput(text: string): unknown {
  try {
    return JSON.parse(text.trim() || "{}");
  } catch {
    return text;
  }
}

function fileUrl({ data, mediaType }: Part): string {
  const file = (typeof data === "string" ? { data } : data) as { data?: string; url?: string };
  return file.url ?? `data:${String(mediaType)};base64,${file.data}`;
}
