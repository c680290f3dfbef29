// What a worker sends to a server, and what it needs from the server.

import assert from "node:assert/strict";
import type { IncomingMessage } from "node:http";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { test, type TestContext } from "node:test";
import { App, CancelRequested } from "flowfabric";
import { reaches, startProxy, temporaryFolder } from "./helpers.js";

/** Returns an app on a new store, and another that reaches the store through a proxy that records requests. */
async function setUp(context: TestContext, overrides: object, edit = (body: string) => body) {
  context.after(() => proxied.close().then(() => app.close())); // before the folder is removed
  const logger = { warn: () => undefined };
  const app = new App(join(temporaryFolder(context), "app.db"), { logger });
  const { origin, hash } = new URL(await app.consoleUrl());
  const headers = { authorization: hash.replace("#token=", "Bearer "), "content-type": "application/json" };
  const sent: string[] = [];
  const paths: string[] = [];
  const forward = async (incoming: IncomingMessage, signal: AbortSignal) => {
    const body = edit(await text(incoming));
    sent.push(body);
    paths.push(incoming.url!);
    const response = await fetch(origin + incoming.url!, { method: "POST", headers, body, signal });
    return JSON.stringify({ ...((await response.json()) as object), ...overrides });
  };
  const proxied = new App(await startProxy(forward), { logger });
  const post = async (route: string, fields: object) => {
    const body = JSON.stringify({ worker: "by-hand", ...fields });
    return (await fetch(`${origin}/v1/worker/${route}`, { method: "POST", headers, body })).json();
  };
  return { app, proxied, sent, paths, post };
}

test("a short step costs one command", async (context) => {
  const { app, proxied, sent } = await setUp(context, {});
  proxied.task("count", async (task) => {
    for (const key of [1, 2, 3]) await task.step("add", () => key, { key });
  });
  await proxied.worker({ handleSignals: false });
  await app.remote("count").run(null);
  const commands = sent.flatMap((body) => (JSON.parse(body) as { commands?: { type: string }[] }).commands ?? []);
  assert.deepEqual(
    commands.map(({ type }) => type),
    ["save_step", "save_step", "save_step", "finish"],
  );
});

test("a run with a long history is suspended together with a long sleep", async (context) => {
  const { app, proxied, sent } = await setUp(context, {});
  proxied.task("poll", async (task) => {
    await Promise.all(Array.from({ length: 60 }, (_, key) => task.step("check", () => key, { key })));
    await task.sleep("nap", "1h");
  });
  await proxied.worker({ handleSignals: false });
  await reaches(await app.remote("poll").submit(null), "sleeping");
  const commands = sent.flatMap((body) => (JSON.parse(body) as { commands?: Record<string, string>[] }).commands ?? []);
  assert.equal(commands.find(({ type }) => type === "suspend")?.name, "nap");
});

test("a worker checks the store format once, before it registers", async (context) => {
  const overrides = { store_format: 10 };
  const { app, proxied, paths } = await setUp(context, overrides);
  proxied.task("first", () => 1);
  const message = /store format 10, .* needs 11 .*`ff schema` of/;
  await assert.rejects(proxied.worker({ handleSignals: false }), { code: "old_server", message });
  assert.deepEqual(paths.splice(0), ["/v1/ops/capabilities"]);

  overrides.store_format = 12;
  await proxied.worker({ handleSignals: false });
  proxied.task("second", () => 2);
  assert.deepEqual([await app.remote("first").run(null), await app.remote("second").run(null)], [1, 2]);
  assert.equal(paths.filter((path) => path.endsWith("capabilities")).length, 1);
});

test("a cancellation record that a worker has saved itself spares the steps that it lists", async (context) => {
  const { app, post } = await setUp(context, {});
  const trip = app.task("trip", (task) => {
    const isCancelled = (error: unknown) => error instanceof CancelRequested;
    return Promise.all([task.signal("go").catch(isCancelled), task.step("pack", () => "packed").catch(isCancelled)]);
  });
  const run = await trip.submit();
  const claim = { request_id: "1", max: 1, lease_ms: 60_000, queues: ["trip"], tasks: ["trip"] };
  const [{ lease }] = ((await post("claim", claim)) as { runs: [{ lease: string }] }).runs;
  await run.cancel("no longer needed", { ask: true });
  const error = { type: "CancelRequested", message: "no longer needed", details: ["pack\0"] };
  const record = { type: "fail_step", lease, name: "cancel requested", key: "go//0", error, final: true };
  await post("commands", { commands: [record, { type: "release", lease }] });

  await app.worker({ handleSignals: false });
  assert.deepEqual(await run.result(), [true, "packed"]);
});

test("a handler receives a cancellation request even if the server rejects its record", async (context) => {
  const { app, proxied } = await setUp(context, {}, (body) => body.replace('"deliver_cancel"', '"unknown_command"'));
  const trip = proxied.task("trip", (task) => task.signal("go").catch((error) => error instanceof CancelRequested));
  await proxied.worker({ handleSignals: false });
  const run = await app.remote(trip.name).submit(null);
  await reaches(run, "awaiting_signal");
  await run.cancel("no longer needed", { ask: true });
  assert.equal(await run.result(), true);
});
