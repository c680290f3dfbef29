// Requests to an embedded server. Every step is a request, and this costs much less than `node:http`. It is not a
// general HTTP client, because it relies on the exact form of ff-server's responses.

import { createHmac, randomBytes } from "node:crypto";
import type { RequestOptions } from "node:http";
import { connect, type Socket } from "node:net";
import { PATIENCE_MS, type Reply, type Request } from "./client/connection.js";
import { clearTimeout, setTimeout } from "./client/timers.js";
import type { TlsRoute } from "./tls.js";

/** Where requests go. It is plain data, so that the heartbeat thread can use it too. `path` is a prefix. */
export type Address = RequestOptions & { path: string; localToken?: string; route?: TlsRoute };

/**
 * On macOS and Windows the server listens on a loopback port. Any user can take that port after the server has exited,
 * so the server must first prove that it knows the token.
 */
export async function connectEmbedded(address: Address, signal?: AbortSignal): Promise<Socket> {
  const { socketPath, hostname, port, localToken = "" } = address;
  const socket = (socketPath ? connect(socketPath) : connect(Number(port), hostname!)).on("error", () => undefined);
  if (socketPath) return socket;
  const challenge = randomBytes(16).toString("hex");
  const request = { path: `/v1/proof/${challenge}`, signal };
  const reply = await exchange(socket.setNoDelay(), request, "", 1024).catch(() => null);
  if (reply?.text === `{"proof":"${createHmac("sha256", localToken).update(challenge).digest("hex")}"}`) return socket;
  socket.destroy();
  throw Object.assign(new Error("the embedded server has exited"), { code: "ECONNREFUSED" });
}

export function exchange(socket: Socket, request: Request, token?: string, maxBytes = Infinity): Promise<Reply> {
  const { path, body, signal, waitMs = 0, patienceMs = PATIENCE_MS } = request;
  const abort = () => socket.destroy(new Error("the request was aborted or timed out"));
  const timer = setTimeout(abort, signal?.aborted ? 0 : waitMs + patienceMs);
  signal?.addEventListener("abort", abort);
  let headers = token ? `FlowFabric-Local-Token: ${token}\r\n` : "";
  if (body !== undefined) headers += `Content-Type: application/json\r\nContent-Length: ${Buffer.byteLength(body)}\r\n`;
  const method = body === undefined ? "GET" : "POST";
  socket.write(`${method} ${path} HTTP/1.1\r\nHost: localhost\r\n${headers}\r\n${body ?? ""}`);
  return new Promise((resolve, reject) => {
    const parts: Buffer[] = [];
    let [received, head] = [0, ""];
    const finish = (reply: Reply | boolean) => {
      clearTimeout(timer);
      signal?.removeEventListener("abort", abort);
      socket.off("data", read).off("close", finish);
      if (typeof reply === "object") resolve(reply);
      else reject(socket.errored ?? new Error("the server closed the connection"));
    };
    const read = (part: Buffer) => {
      parts.push(part);
      if ((received += part.length) > maxBytes) return abort();
      const all = () => (parts.length > 1 ? Buffer.concat(parts) : part);
      head ||= all().toString("latin1", 0, all().indexOf("\r\n\r\n"));
      if (!head || received < head.length + 4 + Number(/\nContent-Length: (\d+)/.exec(head)?.[1] ?? 0)) return;
      const text = all().toString("utf8", head.length + 4);
      finish({ status: Number(head.slice(9, 12)), text, retryAfter: /\nRetry-After: (\d+)/.exec(head)?.[1] });
      if (head.includes("\nConnection: close")) socket.destroy();
    };
    socket.on("data", read).on("close", finish);
  });
}
