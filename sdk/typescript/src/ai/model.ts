// Turns a model's response into JSON that a step can save, and back. The types describe the parts of the AI SDK's
// provider interface that its versions 6 and 7 share. All other fields pass through unchanged.

import { NonRetryable, RetryAfter } from "../retries.js";

const LONGEST_RETRY_AFTER_MS = 3_600_000;
export const EVENT_TEXT = /.{1,10000}/gsu; // fits into an event even if every character is escaped

export type CallOptions = { abortSignal?: AbortSignal; prompt?: unknown };
export type ToolCall = CallOptions & { toolCallId: string; messages?: unknown };
export type Tool = {
  type?: string;
  execute?(input: unknown, call: ToolCall): unknown;
  needsApproval?: boolean | ((input: unknown, call: ToolCall) => boolean | PromiseLike<boolean>);
};
export type Part = { type: string; [field: string]: unknown };
type TokenCount = number | { total?: number } | undefined;

export interface Response {
  content: Part[];
  warnings?: unknown;
  usage?: { inputTokens?: TokenCount; outputTokens?: TokenCount };
  request?: unknown;
  response?: { id?: unknown; modelId?: unknown; timestamp?: unknown };
}

export interface Model {
  doGenerate(options: CallOptions): PromiseLike<Response>;
  doStream(options: CallOptions): PromiseLike<{ stream: ReadableStream<Part> }>;
}

/** Reads a streamed response to its end, and passes each part to `onPart`. */
export async function collect(stream: ReadableStream<Part>, onPart: (part: Part) => void): Promise<Response> {
  const response: Response = { content: [], warnings: [] };
  const blocks = new Map<string, Part & { text: string }>();
  let isFinished = false;
  for await (const part of stream) {
    onPart(part);
    const { type, ...fields } = part;
    const [, kind, phase] = /^(text|reasoning)-(start|delta|end)$/.exec(type) ?? [];
    if (kind) {
      const { id, delta = "", ...rest } = fields as Record<string, string | undefined>;
      const name = `${kind}/${id}`;
      let block = blocks.get(name);
      if (!block) response.content.push((block = { type: kind, text: "" }));
      blocks.set(name, block);
      block.text += delta;
      for (const [field, value] of Object.entries(rest)) block[field] = value ?? block[field];
      if (phase === "end") blocks.delete(name);
    } else if (type === "error") {
      throw fields.error;
    } else if (type === "response-metadata") {
      response.response = { ...response.response, ...fields };
    } else if (type === "stream-start" || type === "finish") {
      Object.assign(response, fields);
      isFinished ||= type === "finish";
    } else if (!/^(raw|ping|tool-input-\w+)$/.test(type)) {
      response.content.push({ type, ...fields });
    }
  }
  if (!isFinished) throw new Error("the model's stream ended before its response was complete");
  return response;
}

/** The opposite of `collect`. */
export function* streamParts({ content, warnings, response, ...finish }: Response): Generator<Part> {
  yield { type: "stream-start", warnings };
  yield { type: "response-metadata", ...response };
  for (const [index, part] of content.entries()) {
    const { type, text, ...rest } = part;
    if (type === "text" || type === "reasoning") {
      const id = String(index);
      yield { type: `${type}-start`, id, providerMetadata: part.providerMetadata };
      yield { type: `${type}-delta`, id, delta: text };
      yield { ...rest, type: `${type}-end`, id };
    } else {
      yield part;
    }
  }
  yield { ...finish, type: "finish" };
}

/** Omits the HTTP request, which repeats the whole conversation, and the raw HTTP response. Bytes become Base64. */
export function toSaved(original: Response): Response {
  const { id, modelId, timestamp } = original.response ?? {};
  const response = { ...original, request: undefined, response: { id, modelId, timestamp } };
  const text = JSON.stringify(response, function (this: Record<string, unknown>, name, value: unknown) {
    const bytes = this[name]; // `value` is the result of a Buffer's toJSON
    return bytes instanceof Uint8Array ? Buffer.from(bytes).toString("base64") : value;
  });
  return JSON.parse(text) as Response;
}

export function fromSaved(saved: Response): Response {
  const timestamp = saved.response?.timestamp as string | undefined;
  const content = saved.content.map((part) => {
    const data = part.data as { type?: string; url: string } | undefined;
    return data?.type === "url" ? { ...part, data: { ...data, url: new URL(data.url) } } : part;
  });
  return { ...saved, content, response: { ...saved.response, timestamp: timestamp && new Date(timestamp) } };
}

export function countTokens({ usage }: Response): number {
  const total = (count: TokenCount) => (typeof count === "number" ? count : count?.total) ?? 0;
  return total(usage?.inputTokens) + total(usage?.outputTokens);
}

type ProviderError = Error & { statusCode?: number; isRetryable?: boolean; responseHeaders?: Record<string, string> };

/** Makes the step follow the provider's advice on whether and when to retry. */
export function toStepError(error: unknown): unknown {
  if (!(error instanceof Error)) return error;
  const { name, message, statusCode = 0, isRetryable, responseHeaders, cause } = error as ProviderError;
  // A connection that breaks during a successful response is also marked as not retryable.
  if ((isRetryable === false && statusCode >= 400) || name === "AI_LoadAPIKeyError") {
    return new NonRetryable(message, { details: { name, statusCode: statusCode || undefined }, cause: error });
  }
  const headers = responseHeaders ?? (cause as ProviderError | undefined)?.responseHeaders ?? {};
  const { "retry-after-ms": milliseconds, "retry-after": secondsOrDate = "" } = headers;
  const delayMs = Number(milliseconds) || Number(secondsOrDate) * 1000 || Date.parse(secondsOrDate) - Date.now();
  return delayMs > 0 ? new RetryAfter(Math.min(delayMs, LONGEST_RETRY_AFTER_MS), message) : error;
}

/** The AI SDK replaces the `execute` of `toolSearch()`, so its calls never reach the adapter. */
export const isStep = (tool: Tool | undefined) => !!tool?.execute && !(Symbol.for("vercel.ai.toolSearch") in tool);
