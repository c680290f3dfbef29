import { connect, type Socket } from "node:net";
import { PATIENCE_MS, type Reply, type Request } from "./client/connection.js";

const HEADERS = "Host: localhost\r\nContent-Type: application/json\r\n";

/**
 * Exchanges requests with an embedded server. Every step is a request, and this costs much less than `node:http`.
 * It is not a general HTTP client, because it relies on the exact form of ff-server's responses.
 */
export class SocketPool {
  #idle: Socket[] = [];

  /** Only a socket with a request in flight keeps the process alive. */
  send(socketPath: string, { path, body, signal, waitMs = 0 }: Request): Promise<Reply> {
    this.#idle = this.#idle.filter(({ writable }) => writable);
    const socket = this.#idle.pop()?.ref() ?? connect(socketPath).on("error", () => undefined);
    const abort = () => socket.destroy(new Error("the request was aborted or timed out"));
    const timer = setTimeout(abort, waitMs + PATIENCE_MS);
    signal?.addEventListener("abort", abort);
    const head = `${body === undefined ? "GET" : "POST"} ${path} HTTP/1.1\r\n${HEADERS}`;
    socket.write(`${head}Content-Length: ${Buffer.byteLength(body ?? "")}\r\n\r\n${body ?? ""}`);
    return new Promise<Reply>((resolve, reject) => {
      const fail = () => reject(socket.errored ?? new Error("the server closed the connection"));
      const parts: Buffer[] = [];
      let [received, start, length, head] = [0, 0, Infinity, ""];
      const read = (part: Buffer) => {
        parts.push(part);
        received += part.length;
        if (!head) {
          const data = Buffer.concat(parts);
          start = data.indexOf("\r\n\r\n") + 4;
          if (start < 4) return;
          head = data.toString("latin1", 0, start);
          length = Number(/\r\nContent-Length: (\d+)/.exec(head)?.[1] ?? 0);
        }
        if (received < start + length) return;
        socket.off("data", read).off("close", fail);
        if (head.includes("\r\nConnection: close")) socket.destroy();
        else this.#idle.push(socket.unref());
        const text = Buffer.concat(parts).toString("utf8", start);
        resolve({ status: Number(head.slice(9, 12)), text, retryAfter: /\r\nRetry-After: (\d+)/.exec(head)?.[1] });
      };
      socket.on("data", read).on("close", fail);
    }).finally(() => {
      clearTimeout(timer);
      signal?.removeEventListener("abort", abort);
    });
  }

  close(): void {
    for (const socket of this.#idle.splice(0)) socket.destroy();
  }
}
