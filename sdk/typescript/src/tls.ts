// Applies FF_TLS_CA, HTTPS_PROXY and NO_PROXY to the connections to an https URL.

import { X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import http from "node:http";
import https from "node:https";
import { BlockList, isIP } from "node:net";
import type { Duplex } from "node:stream";
import tls from "node:tls";
import { BadValue } from "./client/errors.js";

const TUNNEL_TIMEOUT_MS = 5000;

/** `tunnel` is the CONNECT request for the proxy. This is plain data, so that the heartbeat thread can use it too. */
export type TlsRoute = { authorities?: string[]; identity?: ClientCertificate; tunnel?: http.RequestOptions };

/** A certificate for a gateway that requires mutual TLS. */
export interface ClientCertificate {
  /** The certificate chain in PEM format. */
  cert: string;
  /** The private key in PEM format. */
  key: string;
  /** The passphrase of an encrypted key. */
  passphrase?: string;
}

export function tlsRoute(url: URL, identity?: ClientCertificate): TlsRoute {
  return {
    authorities: trustedAuthorities(),
    identity: identity && checkIdentity(identity),
    tunnel: tunnelRequest(url),
  };
}

/** Whether the environment has settings for this URL that `fetch` would ignore. */
export const hasTlsSettings = (url: URL): boolean =>
  url.protocol === "https:" && Boolean(process.env.FF_TLS_CA || tunnelRequest(url));

function checkIdentity({ cert, key, passphrase }: ClientCertificate): ClientCertificate {
  try {
    if (!cert || !key) throw new Error("cert or key is missing");
    tls.createSecureContext({ cert, key, passphrase });
    return { cert, key, passphrase };
  } catch (error) {
    const advice = "pass the contents of the PEM files of a certificate and its key";
    throw new BadValue("clientCertificate", `cannot load it (${(error as Error).message})`, advice, "config");
  }
}

export function tlsAgent({ authorities, identity, tunnel }: TlsRoute): https.Agent {
  const secureContext = tls.createSecureContext({ ca: authorities, ...identity });
  const agent = new https.Agent({ keepAlive: true, secureContext });
  if (!tunnel) return agent;
  const createConnection = (options: tls.ConnectionOptions, done: (error: unknown, socket?: Duplex) => void) => {
    const connected = openTunnel(tunnel).then((socket) => tls.connect({ ...options, socket }));
    connected.then((socket) => done(null, socket), done);
  };
  return Object.assign(agent, { createConnection });
}

function openTunnel(options: http.RequestOptions): Promise<Duplex> {
  return new Promise((resolve, reject) => {
    const request = http.request(options).on("error", (error: NodeJS.ErrnoException) => {
      const problem = `the proxy ${options.hostname}:${options.port || 80} opened no tunnel to ${options.path}`;
      reject(new Error(`${problem} (${error.message || error.code}); to connect directly, add the host to NO_PROXY`));
    });
    request.on("timeout", () => request.destroy(new Error("no response to CONNECT")));
    request.on("connect", ({ statusCode = 500 }, socket) => {
      if (statusCode < 300) return resolve(socket.setTimeout(0));
      socket.destroy();
      request.emit("error", new Error(`HTTP ${statusCode}`));
    });
    request.end();
  });
}

/** Node's `ca` option replaces its defaults, so the list repeats them. */
function trustedAuthorities(): string[] | undefined {
  const path = process.env.FF_TLS_CA;
  if (!path) return undefined;
  try {
    const pem = readFileSync(path, "utf8");
    new X509Certificate(pem); // `ca` would silently ignore a file without certificates
    return [...tls.getCACertificates(), pem];
  } catch (error) {
    const problem = `cannot load certificates from ${path} (${(error as Error).message})`;
    throw new BadValue("FF_TLS_CA", problem, "set it to a readable PEM file, or unset it", "config");
  }
}

/** As in curl, the lowercase variable wins. */
const setting = (name: string) => (process.env[name.toLowerCase()] || process.env[name] || "").trim();
const withoutBrackets = (host: string) => host.replace(/^\[|\]$/g, "");

function tunnelRequest(server: URL): http.RequestOptions | undefined {
  const value = setting("HTTPS_PROXY");
  const url = value.includes("://") ? value : `http://${value}`;
  const port = server.port || "443";
  const excluded =
    setting("NO_PROXY")
      .toLowerCase()
      .match(/[^\s,]+/g) ?? [];
  if (!value || excluded.some((entry) => isExcluded(withoutBrackets(server.hostname), port, entry))) return undefined;
  if (!/^http:/i.test(url) || !URL.canParse(url)) {
    const advice = `to connect directly, add ${server.hostname} to NO_PROXY`;
    throw new BadValue("HTTPS_PROXY", "it must have the form http://[USER:PASSWORD@]HOST[:PORT]", advice, "config");
  }
  const proxy = new URL(url);
  const path = `${server.hostname}:${port}`;
  const headers: Record<string, string> = { host: path };
  if (proxy.username) headers["proxy-authorization"] = `Basic ${btoa(unescape(`${proxy.username}:${proxy.password}`))}`;
  const address = { hostname: withoutBrackets(proxy.hostname), port: proxy.port };
  return { ...address, method: "CONNECT", path, headers, agent: false, timeout: TUNNEL_TIMEOUT_MS };
}

/** An entry of NO_PROXY is `*`, a network, or a host or domain with an optional port. */
function isExcluded(host: string, port: string, entry: string): boolean {
  const [, network, bits] = /^(.+)\/(\d+)$/.exec(entry) ?? [];
  if (network) return isInNetwork(host, network, Number(bits));
  const [, name = entry, onlyPort = port] = /^([^:]+|\[.+\]):(\d+)$/.exec(entry) ?? [];
  const domain = withoutBrackets(name).replace(/^[*.]+/, "");
  return onlyPort === port && (name === "*" || host === domain || host.endsWith(`.${domain}`));
}

function isInNetwork(host: string, network: string, bits: number): boolean {
  const version = isIP(network);
  if (!version || isIP(host) !== version || bits > (version === 4 ? 32 : 128)) return false;
  const [list, family] = [new BlockList(), version === 4 ? "ipv4" : "ipv6"] as const;
  list.addSubnet(network, bits, family);
  return list.check(host, family);
}
