import { spawn } from "node:child_process";
import { once } from "node:events";
import http from "node:http";
import https from "node:https";
import type { Socket } from "node:net";
import { createInterface } from "node:readline";
import { urlToHttpOptions } from "node:url";
import { endpoint, PATIENCE_MS, type Reply, type Request, type Transport } from "./client/connection.js";
import { BadValue, FlowFabricError } from "./client/errors.js";
import { httpAgent, loopbackAddress } from "./loopback.js";
import { PLATFORM_PACKAGE, serverCommand } from "./platform.js";
import { SocketPool } from "./socket-pool.js";

/** Where requests go. It is plain data, so that the heartbeat thread can use it too. `path` is a prefix. */
export type Address = http.RequestOptions & { path: string };
type Joined = Record<"name" | "socket" | "url" | "token", string> & {
  error?: Record<"code" | "message" | "advice" | "retryable", string>;
};

// A hot reload discards an app without closing it, which would leave its `ff-server --join` process running.
const discarded = new FinalizationRegistry<Socket>((membership) => membership.destroy());

/** The ff-server at a URL, or the embedded server of any other store, which is joined on first use. */
export class Server implements Transport {
  name = "the embedded server";
  readonly url?: string;
  /** Called when the embedded server has been joined, because its address may have changed. */
  readonly onJoin = new Set<(address: Address) => void>();
  readonly #agent: http.Agent;
  readonly #sockets = new SocketPool();
  readonly #environment: NodeJS.ProcessEnv;
  readonly #directory = process.cwd();
  #address?: Promise<Address>;
  #membership?: Socket;

  constructor(store: string, token?: string, settings: NodeJS.ProcessEnv = {}) {
    if (typeof store !== "string" || !store) throw new BadValue("store", "it is missing", "pass a file name or a URL");
    // The store is not an argument, because every user can read those and it may have a password.
    this.#environment = { ...settings, FF_STORE_URL: store };
    this.#agent = /^https:/i.test(store) ? new https.Agent({ keepAlive: true }) : httpAgent();
    if (!/^https?:/i.test(store)) return;
    const { name, headers } = endpoint(store, token);
    const { protocol, hostname, port, path } = urlToHttpOptions(new URL(name));
    this.url = this.name = name;
    this.#address = Promise.resolve({ protocol, hostname, port, path: path === "/" ? "" : String(path), headers });
  }

  address(): Promise<Address> {
    return (this.#address ??= this.#join().catch((error: unknown) => {
      this.#address = undefined;
      throw error;
    }));
  }

  async send(request: Request): Promise<Reply> {
    const address = this.address();
    try {
      const { socketPath } = await address;
      request.signal?.throwIfAborted();
      if (socketPath && !request.stream) return await this.#sockets.send(socketPath, request);
      return await this.#exchange(await address, request);
    } catch (error) {
      const hasExited = ["ENOENT", "ECONNREFUSED"].includes((error as NodeJS.ErrnoException).code ?? "");
      if (hasExited && !this.url && address === this.#address) this.#address = undefined;
      throw error;
    }
  }

  close(): void {
    this.#agent.destroy();
    this.#sockets.close();
    this.#membership?.destroy();
    if (!this.url) this.#address = undefined;
  }

  /** Uses `node:http`, which reaches Unix sockets and costs less than `fetch`. Idle sockets keep no process alive. */
  #exchange(address: Address, { path, body, signal, stream, waitMs = 0 }: Request): Promise<Reply> {
    const method = body === undefined ? "GET" : "POST";
    const options = { ...address, path: address.path + path, method, agent: this.#agent, signal };
    return new Promise((resolve, reject) => {
      const request = http.request({ ...options, timeout: waitMs + PATIENCE_MS }, (response) => {
        const status = response.on("error", reject).statusCode ?? 0;
        if (stream && status === 200) return resolve({ status, text: "", chunks: response });
        let text = "";
        response.setEncoding("utf8").on("data", (part: string) => (text += part));
        response.on("end", () => resolve({ status, text, retryAfter: response.headers["retry-after"] }));
      });
      request.on("error", reject).on("timeout", () => request.destroy(new Error("the request timed out")));
      request.setHeader("content-type", "application/json").end(body);
    });
  }

  /** `ff-server --join` starts the server if necessary, and keeps it running until its own standard input closes. */
  async #join(): Promise<Address> {
    const [program, ...words] = serverCommand();
    const options = { cwd: this.#directory, env: { ...process.env, ...this.#environment }, windowsHide: true };
    const child = spawn(program, [...words, "--join"], { ...options, stdio: ["pipe", "pipe", "ignore"] });
    const install = `install ${PLATFORM_PACKAGE}, or set FLOWFABRIC_SERVER to the path of a current ff-server`;
    const unusable = (problem: string) => new BadValue("store", `${program} ${problem}`, install, "config");
    await once(child, "spawn").catch((error: Error) => Promise.reject(unusable(`failed: ${error.message}`)));
    for await (const line of createInterface(child.stdout)) {
      const { name, socket, url, token, error } = JSON.parse(line) as Joined;
      if (error?.retryable) throw new Error(error.message);
      if (error) throw new FlowFabricError(error.message, { ...error, field: "store" });
      for (const handle of [child, child.stdin as Socket, child.stdout as Socket]) handle.unref();
      this.#membership?.destroy();
      this.#membership = child.stdin as Socket;
      discarded.register(this, this.#membership);
      this.name = name;
      const address = socket ? { socketPath: socket, path: "" } : loopbackAddress(url, token);
      for (const listener of this.onJoin) listener(address);
      return address;
    }
    throw unusable("exited without joining the store");
  }
}
