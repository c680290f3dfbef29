// A failover to an asynchronous replica loses an acknowledged command, and the lease survives.

import assert from "node:assert/strict";
import type { IncomingMessage } from "node:http";
import { join } from "node:path";
import { json, text } from "node:stream/consumers";
import { test } from "node:test";
import { setTimeout } from "node:timers/promises";
import { App } from "flowfabric";
import { collect, gate, startNode, startProxy, stepReaches, temporaryFolder } from "./helpers.js";

const WORKER = `
  app.task("order", (task) => task.race([task.signal("paid"), task.signal("withdrawn")]));
  app.task("answer", (task) => task.step("write", async () => {
    task.emit("one");
    task.emit("two");
    await new Promise((resolve) => process.stdin.once("data", resolve));
    task.emit("three");
  }));
  await app.worker();`;

test("a worker repeats lost commands", { timeout: 300_000 }, async (context) => {
  context.after(() => app.close()); // before the folder is removed
  const app = new App(join(temporaryFolder(context), "app.db"));
  const { origin, hash } = new URL(await app.consoleUrl());
  const headers = { authorization: hash.replace("#token=", "Bearer "), "content-type": "application/json" };
  const toLose = new Map<string, object>();
  const forward = async (incoming: IncomingMessage) => {
    const body = (await json(incoming)) as { commands?: { type: string; lease: string }[] };
    const faked = body.commands?.map(({ type, lease }, at, commands) => {
      const result = toLose.get(type);
      if (toLose.delete(type)) commands[at] = { type: "progress", lease };
      return result;
    });
    const response = await fetch(origin + incoming.url!, { method: "POST", headers, body: JSON.stringify(body) });
    const reply = (await response.json()) as { results?: object[] };
    return JSON.stringify({ ...reply, results: reply.results?.map((result, at) => faked?.[at] ?? result) });
  };
  const worker = startNode(context, await startProxy(forward), WORKER);

  toLose.set("wait", { step: { name: "paid", kind: "signal", state: "waiting" } });
  const order = await app.remote<null, string>("order").submit(null);
  await order.signal("paid", "card");
  assert.equal(await order.result(), "card");

  toLose.set("emit", {});
  const answer = await app.remote<null, null>("answer").submit(null);
  const events: unknown[] = [];
  for await (const event of answer.stream()) {
    if (events.push(event.reset ?? event.value) === 1) worker.child.stdin.write("\n");
  }
  assert.deepEqual(events, ["one", "two", "three"]);
  assert.equal(toLose.size, 0);
  worker.child.kill("SIGKILL");
});

// A server says so while the run's shard is unreachable, although another process may be renewing the lease.
test("queued commands don't overtake one that was told its lease is lost", { timeout: 300_000 }, async (context) => {
  context.after(() => proxied.close().then(() => app.close())); // before the folder is removed
  const app = new App(join(temporaryFolder(context), "app.db"));
  const { origin, hash } = new URL(await app.consoleUrl());
  const headers = { authorization: hash.replace("#token=", "Bearer "), "content-type": "application/json" };
  const sending = gate();
  let hasRejected = false;
  const forward = async (incoming: IncomingMessage, signal: AbortSignal) => {
    const body = await text(incoming);
    if (hasRejected || !body.includes('"type":"emit"')) {
      return (await fetch(origin + incoming.url!, { method: "POST", headers, body, signal })).text();
    }
    hasRejected = true;
    sending.open();
    await setTimeout(50); // the step returns meanwhile, because its worker is in this process
    return JSON.stringify({ results: [{ error: { code: "lease_lost" } }] });
  };
  const proxied = new App(await startProxy(forward), { logger: { warn() {} } });
  proxied.task("answer", (task) =>
    task.step("write", async () => {
      task.emit("one");
      await sending.opened;
      task.emit("two");
    }),
  );
  await proxied.worker({ handleSignals: false });

  const run = await app.remote<null, null>("answer").submit(null);
  await stepReaches(run, "write", "completed");
  await run.cancel();
  const values = (await collect(run.stream())).map((event) => event.reset ?? event.value);
  assert.deepEqual(values, ["one", "two"]);
});
