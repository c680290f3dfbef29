// Forwards a browser's requests for the status and the stream of a run, so that it needn't reach the server itself.

import type { Chunks, Connection } from "./connection.js";
import { queryString } from "./descriptions.js";
import { inValue } from "./encrypted-parts.js";
import { stringifyJson } from "./json.js";
import type { Keyring } from "./keyring.js";

const TOKEN_ROUTE = /\/v1\/runs\/\d+\.[\da-f-]{36}(\/stream)?$/;
/** `no-transform` and `X-Accel-Buffering` stop compression and proxies from holding stream items back. */
export const HEADERS = { "cache-control": "no-store, no-transform", "x-accel-buffering": "no" };

/**
 * The transport has this process's own credentials. Only requests with a run token are forwarded, because the server
 * then checks that token instead. Nothing is retried here, since the browser's client does that.
 */
export async function relay({ transport, keys }: Connection, request: Request): Promise<Response> {
  const { pathname, searchParams } = new URL(request.url);
  const [route, isStream] = TOKEN_ROUTE.exec(pathname) ?? [];
  if (!route || request.method !== "GET") return errorResponse(404, "only a run's status and stream are relayed");
  const token = searchParams.get("token");
  if (!token) return errorResponse(401, "the run token is missing", "invalid_token");

  const after = request.headers.get("last-event-id") ?? searchParams.get("after") ?? undefined;
  const query = isStream ? { token, after, verify: searchParams.get("verify") ?? undefined } : { token };
  const reader = new AbortController();
  const stop = () => reader.abort();
  request.signal.addEventListener("abort", stop);
  const { status, text, chunks } = await transport.send({
    path: route + queryString(query),
    stream: Boolean(isStream),
    signal: reader.signal,
  });
  const headers = { ...HEADERS, "content-type": chunks ? "text/event-stream" : "application/json" };
  const events = chunks && keys.ids.length > 0 ? decryptEvents(chunks, keys) : chunks;
  return new Response(events ? toStream(events, stop) : text, { status, headers });
}

/** A browser must not have the keys. An item that cannot be decrypted is passed on, and its reader reports that. */
async function* decryptEvents(chunks: Chunks, keys: Keyring): Chunks {
  const decryptLine = async (line: string) => {
    const event = line.startsWith("data: ") ? (JSON.parse(line.slice(6)) as object) : {};
    const parts = inValue(event, "value", "event");
    await keys.decrypt(parts).catch(() => undefined);
    return parts.length > 0 ? `data: ${stringifyJson(event)}\n` : `${line}\n`;
  };
  const decoder = new TextDecoder();
  let incomplete = "";
  for await (const chunk of chunks) {
    const lines = (incomplete + decoder.decode(chunk, { stream: true })).split("\n");
    incomplete = lines.pop()!;
    if (lines.length > 0) yield new TextEncoder().encode((await Promise.all(lines.map(decryptLine))).join(""));
  }
}

function errorResponse(status: number, error: string, code?: string): Response {
  return new Response(JSON.stringify({ error, code }), { status, headers: { "content-type": "application/json" } });
}

/** A broken connection ends the stream without its `end` event, which makes the browser reconnect. */
export function toStream(chunks: Chunks, cancel: () => void): ReadableStream<Uint8Array> {
  const iterator = chunks[Symbol.asyncIterator]();
  return new ReadableStream({
    async pull(controller) {
      const next = await iterator.next().catch(() => undefined);
      if (!next || next.done) controller.close();
      else controller.enqueue(next.value);
    },
    cancel,
  });
}
