// The browser's side of a chat.

import { backoffMs, pause } from "../connection.js";
import { FlowFabricError } from "../errors.js";
import { serverSentEvents } from "../run.js";
import { checkOptions, checkText } from "../values.js";
import type { Chunk, Message, Position, Update } from "./protocol.js";

type HeaderFields = Record<string, string> | Headers;
type CallOptions = { abortSignal?: AbortSignal; headers?: HeaderFields; body?: object };
type SendOptions = CallOptions & { chatId: string; messages: unknown[]; trigger: string; messageId?: string };
// eslint-disable-next-line @typescript-eslint/no-explicit-any -- the chunks' type belongs to the AI SDK
type ChunkStream = ReadableStream<any>;

/** Options of `DurableChatTransport`. */
export interface ChatTransportOptions {
  /** The URL of this chat's route, which calls `serveChat`. */
  api: string;
  /** Defaults to the global `fetch`. Wrap it to add credentials. */
  fetch?: typeof fetch;
}

/** For `sendAutomaticallyWhen`. Unlike the AI SDK's function, it doesn't wait for the outputs of other tool calls. */
export function allApprovalsAnswered({ messages }: { messages: Message[] }): boolean {
  const states = messages.at(-1)?.parts.map(({ state }) => state) ?? [];
  return states.includes("approval-responded") && !states.includes("approval-requested");
}

/** A transport for the AI SDK's `useChat`. If the connection breaks, it reconnects and continues the reply. */
export class DurableChatTransport {
  readonly resumeStreamIsReplay = true;

  constructor(private readonly options: ChatTransportOptions) {
    checkOptions(options, ["api", "fetch"]);
    checkText(options.api, "api", 1, 2048);
  }

  async sendMessages(call: SendOptions): Promise<ChunkStream> {
    const { chatId: id, messages, trigger, messageId } = call;
    return (await this.#open(call, JSON.stringify({ ...call.body, id, messages, trigger, messageId })))!;
  }

  reconnectToStream(call: CallOptions): Promise<ChunkStream | null> {
    return this.#open(call);
  }

  async #open(call: CallOptions, body?: string): Promise<ChunkStream | null> {
    const { api, fetch: send = fetch } = this.options;
    const reader = new AbortController();
    const { signal } = reader;
    call.abortSignal?.throwIfAborted();
    call.abortSignal?.addEventListener("abort", () => reader.abort());
    const headers = new Headers(call.headers);
    headers.set("content-type", "application/json");

    const reconnect = async ({ run, after }: Position) => {
      const url = `${api}${api.includes("?") ? "&" : "?"}run=${run}&after=${after}`;
      for (let failures = 1; ; failures++) {
        await pause(backoffMs(failures), signal);
        signal.throwIfAborted();
        const response = await send(url, { headers, signal }).catch(() => undefined);
        if (response && response.status < 500 && response.status !== 429) return response;
        await response?.body?.cancel();
      }
    };
    const response = await send(api, { method: body ? "POST" : "GET", headers, body, signal });
    if (response.status === 204) return null;
    const chunks = delayTextEnds(readChunks(response, reconnect));
    return new ReadableStream<Chunk>({
      async pull(controller) {
        const next = await chunks.next();
        if (next.done) controller.close();
        else controller.enqueue(next.value);
      },
      cancel: () => reader.abort(),
    });
  }
}

async function* readChunks(response: Response, reconnect: (position: Position) => Promise<Response>) {
  const failure = (problem: string) => new FlowFabricError(`the chat's route ${problem}`, { code: "chat_failed" });
  for (let update: Update | undefined; ; response = await reconnect(update)) {
    if (!response.ok || !response.headers.get("content-type")?.startsWith("text/event-stream")) {
      throw failure(`returned status ${response.status}: ${(await response.text()).slice(0, 200)}`);
    }
    for await (const { data } of serverSentEvents(readBytes(response))) {
      update = data as Update;
      if (!update.chunks) throw failure("must return the response of serveChat");
      yield* update.chunks;
      if (update.isLast) return;
    }
    if (!update) throw failure("closed the connection before the reply began");
  }
}

/** A tool call may follow a text. If `stop()` comes between them, the route must see that the message is partial. */
async function* delayTextEnds(chunks: AsyncIterable<Chunk>): AsyncGenerator<Chunk> {
  const delayed: Chunk[] = [];
  for await (const chunk of chunks) {
    delayed.push(chunk);
    if (chunk.type !== "text-end") yield* delayed.splice(0);
  }
}

/** Safari can't iterate over a stream. */
async function* readBytes(response: Response): AsyncGenerator<Uint8Array> {
  const reader = response.body!.getReader();
  for (let next = await reader.read(); !next.done; next = await reader.read()) yield next.value as Uint8Array;
}
