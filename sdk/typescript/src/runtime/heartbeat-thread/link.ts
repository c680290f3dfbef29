// One worker's requests from the heartbeat thread.

import http from "node:http";
import https from "node:https";
import { text } from "node:stream/consumers";
import { connectEmbedded } from "../../socket.js";
import { tlsAgent, type TlsRoute } from "../../tls.js";
import type { WorkerState } from "./state.js";

const RESEND_MS = 2000;
const MIN_TIMEOUT_MS = 2000;
const MAX_TIMEOUT_MS = 30_000; // limits the number of unanswered heartbeats

type Reply = { status?: number; body: { register?: boolean } };

export class Link {
  #agent?: https.Agent;
  #isClosed = false;

  constructor(
    private readonly worker: string,
    private readonly intervalMs: number,
    private readonly state: WorkerState,
  ) {}

  async post(route: string, fields: object, needsNewConnection = false): Promise<Reply> {
    const { address } = this.state;
    if (this.#isClosed || !address) throw new Error("the worker is not connected");
    const { request, globalAgent } = address.protocol === "https:" ? https : http;
    const signal = AbortSignal.timeout(Math.min(Math.max(this.intervalMs, MIN_TIMEOUT_MS), MAX_TIMEOUT_MS));
    const path = `${address.path}/v1/worker/${route}`;
    const options: http.RequestOptions = { ...address, method: "POST", path, signal };
    if (address.route) options.agent = this.#agent ??= this.#createAgent(address.route);
    const idle = needsNewConnection ? (this.#agent ?? globalAgent)?.freeSockets : undefined;
    for (const socket of Object.values(idle ?? {}).flat()) socket?.destroy();
    if (address.localToken) {
      const socket = await connectEmbedded(address, signal);
      options.createConnection = () => socket;
    }
    const body = JSON.stringify({ worker: this.worker, ...fields });
    const response = await new Promise<http.IncomingMessage>((resolve, reject) =>
      request(options, resolve).on("error", reject).end(body),
    );
    const [status, content] = [response.statusCode, await text(response)];
    return { status, body: status === 200 ? (JSON.parse(content) as Reply["body"]) : {} }; // a proxy's page is not JSON
  }

  /** A load balancer may have passed the request to a silent server. It may also just be slow, so nothing is aborted. */
  postUntilResponse(route: string, fields: object): Promise<Reply> {
    if (this.state.address?.socketPath || this.state.address?.localToken) return this.post(route, fields);
    let resender: NodeJS.Timeout;
    return new Promise<Reply>((resolve, reject) => {
      this.post(route, fields).then(resolve, reject);
      resender = setInterval(() => void this.post(route, fields, true).then(resolve, reject), RESEND_MS);
    }).finally(() => clearInterval(resender));
  }

  close(): void {
    this.#isClosed = true;
    this.#agent?.destroy();
  }

  /** A silent proxy must not delay a heartbeat past its interval. */
  #createAgent({ tunnel, ...route }: TlsRoute): https.Agent {
    const timeout = Math.min(tunnel?.timeout ?? Infinity, this.intervalMs);
    return tlsAgent({ ...route, tunnel: tunnel && { ...tunnel, timeout } });
  }
}
