// A proxy or firewall can drop a connection without closing it.

import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer, type RequestListener } from "node:http";
import type { AddressInfo, Socket } from "node:net";
import { test, type TestContext } from "node:test";
import { App } from "flowfabric";
import { Client } from "flowfabric/client";

async function serve(context: TestContext, listener: RequestListener): Promise<string> {
  const server = createServer({ keepAliveTimeout: 0 }, listener);
  await once(server.listen(0, "127.0.0.1"), "listening");
  context.after(() => server.close().closeAllConnections());
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

test("one timeout replaces all the silent sockets of the pool", async (context) => {
  const used = new Set<Socket>();
  let ignored = 0;
  const url = await serve(context, ({ socket }, response) => {
    if (used.has(socket)) ignored++;
    else response.end('{"runs":[]}');
    used.add(socket);
  });
  const app = new App(url);
  context.after(() => app.close());
  await Promise.all([1, 2, 3].map(() => app.runs().next()));
  await app.runs().next();
  assert.deepEqual([ignored, used.size], [1, 4]);
});

test("a stream over fetch reconnects after a long silence", { timeout: 120_000 }, async (context) => {
  const original = setTimeout;
  context.mock.method(globalThis, "setTimeout", (action: () => void, ms: number, ...rest: []) =>
    original(action, ms === 30_000 ? 1000 : ms, ...rest),
  );
  let streams = 0;
  const url = await serve(context, (request, response) => {
    if (!request.url?.includes("/stream")) response.end('{"runs":[{"id":"run"}]}');
    else if (streams++ === 0) response.write(": keep-alive\n\n");
    else response.end("event: end\ndata: {}\n\n");
  });
  const run = await new Client(url).remote<number, number>("count").submit(1);
  assert.equal((await run.stream().next()).done, true);
});

test("the time that a silent server has taken counts toward a submission's 30 seconds", async (context) => {
  let elapsedMs = 0;
  let timeoutMs = 0;
  context.mock.method(Date, "now", () => 1e12 + elapsedMs);
  context.mock.method(AbortSignal, "timeout", (ms: number) => ((timeoutMs = ms), new AbortController().signal));
  const fetch = () => ((elapsedMs += timeoutMs), Promise.reject(new Error("timed out")));
  await assert.rejects(new Client("http://127.0.0.1", { fetch }).remote("mail").submit(1), { name: "ServerAway" });
  assert.equal(elapsedMs, 32_000);
});

test("an outage's error includes the server's explanation", async (context) => {
  let elapsedMs = 0;
  context.mock.method(Date, "now", () => 1e12 + elapsedMs);
  const body = { error: "transport", code: "transport", detail: "the store can lose runs in a crash" };
  const fetch = () => ((elapsedMs += 30_000), Promise.resolve(Response.json(body, { status: 500 })));
  await assert.rejects(new Client("http://127.0.0.1", { fetch }).remote("mail").submit(1), {
    name: "ServerAway",
    message: /HTTP 500: the store can lose runs in a crash/,
  });
});
