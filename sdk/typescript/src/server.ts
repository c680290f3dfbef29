import { spawn } from "node:child_process";
import { once } from "node:events";
import http from "node:http";
import type { Socket } from "node:net";
import { createInterface } from "node:readline";
import { text as readText } from "node:stream/consumers";
import { urlToHttpOptions } from "node:url";
import { endpoint, nodeTransport, PATIENCE_MS, type Reply, type Request, type Transport } from "./client/connection.js";
import { BadValue, FlowFabricError } from "./client/errors.js";
import { KEYS_VARIABLE, nodeCipher } from "./client/keyring.js";
import { NodeCipher } from "./node-cipher.js";
import { PLATFORM_PACKAGE, serverCommand } from "./platform.js";
import { type Address, connectEmbedded, exchange } from "./socket.js";
import { type ClientCertificate, hasTlsSettings, tlsAgent, tlsRoute } from "./tls.js";

type JoinError = Record<"code" | "message" | "advice" | "retryable", string>;
type Joined = Record<"name" | "socket" | "url" | "token", string> & { error?: JoinError; warning?: string };

const REUSED_PATIENCE_MS = 10_000;
const SLOW_UPLOAD_BYTES_PER_MS = 64;

// A hot reload discards an app without closing it, which would leave its `ff-server --join` process running.
const discarded = new FinalizationRegistry<Socket>((membership) => membership.destroy());

/** The ff-server at a URL, or the embedded server of any other store, which is joined on first use. */
export class Server implements Transport {
  name = "the embedded server";
  readonly caVariable = "FF_TLS_CA";
  readonly url?: string;
  onWarning?: (message: string) => void;
  /** Called when the embedded server has been joined, because its address may have changed. */
  readonly onJoin = new Set<(address: Address) => void>();
  readonly #remote?: Address;
  #agent?: http.Agent;
  /** Only a socket with a request in flight keeps the process alive. */
  #idle: Socket[] = [];
  readonly #options: { cwd: string; env: NodeJS.ProcessEnv };
  #address?: Promise<Address>;
  /** The value of `#address`, once the embedded server has been joined. */
  #embedded?: Address;
  #membership?: Socket;

  constructor(
    readonly store: string,
    token?: string,
    settings: NodeJS.ProcessEnv = {},
    private readonly identity?: ClientCertificate,
  ) {
    if (typeof store !== "string" || !store) {
      throw new BadValue("store", "it is missing or empty", "pass a file name or a URL");
    }
    if (identity && !/^https:/i.test(store)) {
      throw new BadValue("clientCertificate", "the store is not an https:// URL", "remove this option");
    }
    // The store is not an argument, because every user can read those and it may have a password.
    this.#options = { cwd: process.cwd(), env: { ...settings, FF_STORE_URL: store, [KEYS_VARIABLE]: undefined } };
    if (!/^https?:/i.test(store)) return;
    const { name, headers } = endpoint(store, token);
    const { protocol, hostname, port, path } = urlToHttpOptions(new URL(name));
    this.url = this.name = name;
    this.#remote = { protocol, hostname, port, path: path === "/" ? "" : String(path), headers };
  }

  address(): Promise<Address> {
    return (this.#address ??= this.#remote
      ? Promise.resolve(this.#remote).then((remote) => this.#route(remote))
      : this.#join());
  }

  get writesImmediately(): boolean {
    return this.#embedded !== undefined && this.#idle.length > 0;
  }

  async send(request: Request): Promise<Reply> {
    const joined = this.address();
    let address: Address | undefined;
    try {
      address = this.#embedded ?? (await joined);
      if (this.url) return await sendWithHttp({ ...address, agent: this.#agent }, request);
      if (joined === this.#address) this.#embedded = address;
      this.#idle = this.#idle.filter(({ writable }) => writable);
      const socket = this.#idle.pop()?.ref() ?? (await connectEmbedded(address));
      if (request.stream) return await sendWithHttp({ ...address, createConnection: () => socket }, request);
      const reply = await exchange(socket, request, address.localToken);
      this.#idle.push(socket.unref());
      return reply;
    } catch (error) {
      const hasExited = ["ENOENT", "ECONNREFUSED"].includes((error as NodeJS.ErrnoException).code ?? "");
      if ((hasExited || !address) && !this.url && joined === this.#address) this.#address = this.#embedded = undefined;
      throw error;
    }
  }

  close(): void {
    for (const open of [this.#agent, this.#membership, ...this.#idle]) open?.destroy();
    if (!this.url) this.#address = this.#embedded = undefined;
  }

  /** The settings are read on first use, because a build may import the app where its certificates don't exist. */
  #route(remote: Address): Address {
    const route = remote.protocol === "https:" ? tlsRoute(new URL(this.name), this.identity) : undefined;
    this.#agent = route ? tlsAgent(route) : new http.Agent({ keepAlive: true });
    return { ...remote, route };
  }

  /** `ff-server --join` starts the server if necessary, and keeps it running until its own standard input closes. */
  async #join(): Promise<Address> {
    const [program, ...words] = serverCommand();
    const options = { ...this.#options, env: { ...process.env, ...this.#options.env }, windowsHide: true };
    const child = spawn(program, [...words, "--join"], { ...options, stdio: ["pipe", "pipe", "ignore"] });
    const install =
      `install ${PLATFORM_PACKAGE}, or set FLOWFABRIC_SERVER to the path of a current ff-server. In a standalone ` +
      `build of Next.js, add the files of flowfabric and ${PLATFORM_PACKAGE} to outputFileTracingIncludes`;
    const unusable = (problem: string) => new BadValue("store", `${program} ${problem}`, install, "config");
    await once(child, "spawn").catch((error: Error) => Promise.reject(unusable(`failed: ${error.message}`)));
    for await (const line of createInterface(child.stdout)) {
      const { name, socket, url, token, error, warning } = JSON.parse(line) as Joined;
      if (warning) this.onWarning?.(warning);
      if (error?.retryable) throw new Error(error.message);
      if (error) throw new FlowFabricError(error.message, { ...error, field: "store" });
      for (const handle of [child, child.stdin as Socket, child.stdout as Socket]) handle.unref?.(); // Bun's pipes have none
      this.#membership?.destroy();
      this.#membership = child.stdin as Socket;
      discarded.register(this, this.#membership);
      // Workers with the same store name replace each other, but each TestApp has a store of its own.
      this.name = this.#options.env.FF_TEST_CLOCK ? `the test store at ${socket ?? url}` : name;
      const address = socket ? { socketPath: socket, path: "" } : loopbackAddress(url, token);
      for (const listener of this.onJoin) listener(address);
      return address;
    }
    throw unusable("exited without joining the store");
  }
}

nodeCipher.create = (key) => new NodeCipher(key);
nodeTransport.open = (url, token) => (hasTlsSettings(new URL(url)) ? new Server(url, token) : undefined);

function loopbackAddress(url: string, localToken: string): Address {
  const { hostname, port } = new URL(url);
  return { hostname, port, path: "", localToken, headers: { "flowfabric-local-token": localToken } };
}

/** `node:http` costs less than `fetch`, and its idle sockets keep no process alive. */
function sendWithHttp(
  address: Address,
  { path, body, signal, stream, isRetry, waitMs = 0, patienceMs = PATIENCE_MS }: Request,
): Promise<Reply> {
  const timeout = waitMs + patienceMs;
  const options = { ...address, path: address.path + path, method: body === undefined ? "GET" : "POST", signal };
  return new Promise((resolve, reject) => {
    const request = http.request({ ...options, timeout }, (response) => {
      request.setTimeout(timeout);
      const status = response.on("error", reject).statusCode ?? 0;
      if (stream && status === 200) return resolve({ status, text: "", chunks: response });
      readText(response).then((text) => resolve({ status, text, retryAfter: response.headers["retry-after"] }), reject);
    });
    // A proxy or firewall may have dropped the pooled sockets silently, and each of them would cost a timeout.
    const reusedTimeout = waitMs + REUSED_PATIENCE_MS + Math.floor((body?.length ?? 0) / SLOW_UPLOAD_BYTES_PER_MS);
    const isSuspect = request.reusedSocket && !isRetry;
    request.on("error", reject).setTimeout(isSuspect ? Math.min(timeout, reusedTimeout) : timeout, () => {
      const idle = address.agent instanceof http.Agent ? Object.values(address.agent.freeSockets).flat() : [];
      for (const socket of idle) socket?.destroy();
      request.destroy(new Error("the request timed out"));
    });
    request.setHeader("content-type", "application/json").end(body);
  });
}
