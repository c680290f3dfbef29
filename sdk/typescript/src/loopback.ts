// On macOS and Windows the embedded server listens on a loopback port. Any user can take that port after the server has
// exited, so each connection starts with the server's proof that it knows the token.

import { createHmac, randomUUID } from "node:crypto";
import http from "node:http";
import net from "node:net";

type Options = net.NetConnectOpts & { localToken?: string };

export function loopbackAddress(url: string, localToken: string) {
  const { hostname, port } = new URL(url);
  return { hostname, port, path: "", localToken, headers: { "flowfabric-local-token": localToken } };
}

export function httpAgent(): http.Agent {
  return Object.assign(new http.Agent({ keepAlive: true }), { createConnection });
}

/** runtime/heartbeat.ts has a copy of this exchange for its thread. */
function createConnection(options: Options, done: (error: Error | null, socket: net.Socket) => void) {
  const socket = net.connect(options);
  if (!options.localToken) return socket;
  const challenge = randomUUID().replaceAll("-", "");
  const proof = createHmac("sha256", options.localToken).update(challenge).digest("hex");
  const refusal = Object.assign(new Error("the embedded server has exited"), { code: "ECONNREFUSED" });
  let response = "";
  const fail = () => done(refusal, socket.destroy());
  const read = (part: Buffer) => {
    if (!(response += String(part)).includes("}") && response.length < 1024) return;
    if (!response.endsWith(`{"proof":"${proof}"}`)) return socket.destroy();
    done(null, socket.off("data", read).off("close", fail).off("timeout", fail));
  };
  socket.on("data", read).on("close", fail).on("timeout", fail);
  socket.on("error", () => undefined).write(`GET /v1/proof/${challenge} HTTP/1.1\r\nHost: localhost\r\n\r\n`);
}
