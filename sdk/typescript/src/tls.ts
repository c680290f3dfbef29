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
export type TlsRoute = { authorities?: string[]; tunnel?: http.RequestOptions };

export function tlsRoute(url: URL): TlsRoute {
  return { authorities: trustedAuthorities(), tunnel: tunnelRequest(url) };
}

/** If the proxy opens no tunnel, the agent connects directly. runtime/heartbeat.ts has a copy of this for its thread. */
export function tlsAgent({ authorities, tunnel }: TlsRoute): https.Agent {
  const secureContext = authorities && tls.createSecureContext({ ca: authorities });
  const agent = new https.Agent({ keepAlive: true, secureContext });
  if (!tunnel) return agent;
  const createConnection = (options: tls.ConnectionOptions, done: (error: unknown, socket?: Duplex) => void) => {
    const connected = openTunnel(tunnel).then((socket) => tls.connect({ ...options, socket }));
    connected.then((socket) => done(null, socket), done);
  };
  return Object.assign(agent, { createConnection });
}

function openTunnel(options: http.RequestOptions): Promise<Duplex | undefined> {
  return new Promise((resolve) => {
    const request = http.request(options).on("error", () => resolve(undefined));
    request.on("timeout", () => request.destroy());
    request.on("connect", ({ statusCode = 500 }, socket) =>
      resolve(statusCode < 300 ? socket.setTimeout(0) : void socket.destroy()),
    );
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
    return [...defaultAuthorities(), pem];
  } catch (error) {
    const problem = `cannot load certificates from ${path} (${(error as Error).message})`;
    throw new BadValue("FF_TLS_CA", problem, "set it to a readable PEM file, or unset it", "config");
  }
}

function defaultAuthorities(): readonly string[] {
  const { getCACertificates } = tls as { getCACertificates?: () => string[] }; // since Node 22.15
  try {
    return (
      getCACertificates?.() ?? [...tls.rootCertificates, readFileSync(process.env.NODE_EXTRA_CA_CERTS ?? "", "utf8")]
    );
  } catch {
    return tls.rootCertificates;
  }
}

/** As in curl, the lowercase variable wins. */
const setting = (name: string) => (process.env[name.toLowerCase()] || process.env[name] || "").trim();
const withoutBrackets = (host: string) => host.replace(/^\[|\]$/g, "");

/** A value other than [http://][USER:PASSWORD@]HOST[:PORT], such as socks5://…, selects no proxy. */
function tunnelRequest(server: URL): http.RequestOptions | undefined {
  const value = setting("HTTPS_PROXY");
  const url = value.includes("://") ? value : `http://${value}`;
  const port = server.port || "443";
  const excluded =
    setting("NO_PROXY")
      .toLowerCase()
      .match(/[^\s,]+/g) ?? [];
  if (!/^http:/i.test(url) || !URL.canParse(url)) return undefined;
  if (excluded.some((entry) => isExcluded(withoutBrackets(server.hostname), port, entry))) return undefined;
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
