// FF_TLS_CA, HTTPS_PROXY and NO_PROXY, with a TLS gateway and a forward proxy in this process.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import http from "node:http";
import { type AddressInfo, connect, type Server } from "node:net";
import { join } from "node:path";
import { type Duplex, pipeline } from "node:stream";
import { test } from "node:test";
import tls from "node:tls";
import { App, type ClientCertificate } from "flowfabric";
import { Client } from "flowfabric/client";
import { temporaryFolder, until } from "./helpers.js";

const CERTIFICATE = `req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -subj /CN=gateway
  -addext subjectAltName=IP:127.0.0.1 -keyout key.pem -out ca.pem`.split(/\s+/);

async function listen(server: Server): Promise<number> {
  await once(server.listen(0, "127.0.0.1").unref(), "listening");
  return (server.address() as AddressInfo).port;
}

const forward = (near: Duplex, port: number) => pipeline(near, connect(port, "127.0.0.1"), near, () => undefined);

test("every connection of an app uses the certificate authority, the proxy and the client certificate", async (context) => {
  const apps: App[] = [];
  context.after(async () => {
    for (const app of apps.reverse()) await app.close();
  });
  const folder = temporaryFolder(context);
  apps.push(new App(join(folder, "app.db")));
  const backend = new URL(await apps[0]!.consoleUrl());
  execFileSync("openssl", CERTIFICATE, { cwd: folder, stdio: "ignore" });
  const [key = "", cert = ""] = ["key.pem", "ca.pem"].map((name) => readFileSync(join(folder, name), "utf8"));

  let [connections, tunnels, hasHeartbeat] = [0, 0, false];
  let requiresCertificate = false;
  let onDenial: (target?: string) => void = () => assert.fail("the proxy has denied a tunnel");
  const gateway = tls.createServer({ key, cert, ca: cert, requestCert: true, rejectUnauthorized: false }, (near) => {
    if (requiresCertificate && !near.authorized) return void near.end("HTTP/1.1 403 Forbidden\r\n\r\n");
    connections++;
    forward(near, Number(backend.port));
    near.on("data", (data: Buffer) => (hasHeartbeat ||= data.includes("/v1/worker/heartbeat")));
  });
  const port = await listen(gateway);
  const proxy = http.createServer().on("connect", ({ url, headers }, near) => {
    const isAllowed = url === `127.0.0.1:${port}` && headers["proxy-authorization"] === `Basic ${btoa("me:p@ss")}`;
    if (!isAllowed) onDenial(url);
    if (!isAllowed) return near.on("error", () => undefined).end("HTTP/1.1 407 Denied\r\n\r\n");
    tunnels++;
    near.write("HTTP/1.1 200 OK\r\n\r\n");
    return forward(near, port);
  });
  const proxyHost = `127.0.0.1:${await listen(proxy)}`;
  const usual = { FF_TLS_CA: join(folder, "ca.pem"), HTTPS_PROXY: `http://me:p%40ss@${proxyHost}`, NO_PROXY: "" };

  const [url, token] = [`https://127.0.0.1:${port}`, backend.hash.replace("#token=", "")];

  function open(settings: object, clientCertificate?: ClientCertificate): App {
    Object.assign(process.env, { https_proxy: "", no_proxy: "" }, usual, settings);
    [connections, tunnels] = [0, 0];
    apps.push(new App(url, { token, clientCertificate }));
    return apps.at(-1)!;
  }

  await assert.rejects(open({ FF_TLS_CA: "" }).find("a"), { message: /is not trusted .* Set FF_TLS_CA/ });
  assert.equal(tunnels, 1);
  await assert.rejects(open({ FF_TLS_CA: join(folder, "key.pem") }).find("a"), { code: "config", field: "FF_TLS_CA" });

  const direct = ["*", "other, 127.0.0.1", `127.0.0.1:${port}`, "127.0.0.0/8"].map((NO_PROXY) => ({ NO_PROXY }));
  for (const settings of [...direct, { HTTPS_PROXY: "" }]) {
    await open(settings).find("a");
    assert.deepEqual([connections, tunnels], [1, 0], JSON.stringify(settings));
  }

  const denied = new Set<string | undefined>();
  context.mock.timers.enable({ apis: ["Date"], now: Date.now() });
  onDenial = (target) => {
    denied.add(target);
    context.mock.timers.tick(60_000); // ends the retries
  };
  const message = /the proxy 127\S+ opened no tunnel .*HTTP 407.*NO_PROXY\)/;
  await assert.rejects(open({ HTTPS_PROXY: proxyHost }).find("a"), { message });
  assert.equal(connections, 0);
  await assert.rejects(new Client("https://flows.invalid").find("a"), { message: /NO_PROXY.* add :9090/ });
  assert.deepEqual([...denied], [`127.0.0.1:${port}`, "flows.invalid:443"]);
  context.mock.timers.reset();

  open({});
  assert.equal(await new Client(url, { token }).find("a"), undefined);
  assert.deepEqual([connections, tunnels], [1, 1]);

  requiresCertificate = true;
  await assert.rejects(open({}).find("a"), { code: "http_403" });
  await assert.rejects(open({}, { cert, key: "key.pem" }).find("a"), { code: "config", field: "clientCertificate" });
  assert.throws(() => new App("app.db", { clientCertificate: { cert, key } }), { field: "clientCertificate" });

  const app = open({ NO_PROXY: "127.0.0.1:1,10.0.0.0/8,27.0.0.1" }, { cert, key });
  const greet = app.task("greet", () => "hello");
  await app.worker();
  assert.equal(await greet.run(), "hello");
  await until(() => hasHeartbeat);
  assert.ok(tunnels >= connections);
});
