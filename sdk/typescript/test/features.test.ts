// What a worker sends to a server with and without features. A store whose format has not been raised lists none.

import assert from "node:assert/strict";
import type { IncomingMessage } from "node:http";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { test, type TestContext } from "node:test";
import { App, CancelRequested } from "flowfabric";
import { reaches, startProxy, stepReaches, temporaryFolder } from "./helpers.js";

function defineTrip(app: App) {
  return app.task("trip", async (task) => {
    const thrown: string[] = [];
    const note = (name: string) => (error: unknown) => error instanceof CancelRequested && thrown.push(name);
    await Promise.all([task.signal("go").catch(note("go")), task.sleep("nap", "1d").catch(note("nap"))]);
    await task.step("ship", () => assert.fail()).catch(note("ship"));
    await task.signal("upgraded", { cleanup: true });
    await task.step("bill", () => assert.fail()).catch(note("bill"));
    return thrown;
  });
}

/** Returns an app on a new store, and another that reaches the store through a proxy that records requests. */
async function setUp(context: TestContext, overrides: object) {
  context.after(() => proxied.close().then(() => app.close())); // before the folder is removed
  const logger = { warn: () => undefined };
  const app = new App(join(temporaryFolder(context), "app.db"), { logger });
  const { origin, hash } = new URL(await app.consoleUrl());
  const headers = { authorization: hash.replace("#token=", "Bearer "), "content-type": "application/json" };
  const sent: string[] = [];
  const forward = async (incoming: IncomingMessage, signal: AbortSignal) => {
    const body = await text(incoming);
    sent.push(body);
    const response = await fetch(origin + incoming.url!, { method: "POST", headers, body, signal });
    return JSON.stringify({ ...((await response.json()) as object), ...overrides });
  };
  const proxied = new App(await startProxy(forward), { logger });
  return { app, proxied, sent };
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

test("without features, the worker delivers a cancellation, and its history replays after an upgrade", async (context) => {
  const { app, proxied: older, sent } = await setUp(context, { features: undefined });
  defineTrip(older);
  older.task("mail", (task) => task.step("send", () => assert.fail(), { atMostOnce: true }));
  const worker = await older.worker({ handleSignals: false });

  await assert.rejects(app.remote("mail").run(null), { errorType: "BadValue", message: /^atMostOnce: .*upgrade/ });
  const run = await defineTrip(app).submit();
  await reaches(run, "awaiting_signal");
  await run.cancel("no longer needed", { ask: true });
  await stepReaches(run, "upgraded", "waiting");
  await worker.stop();
  assert.doesNotMatch(sent.join(), /deliver_cancel|start_step|"running"|"late"|_types/);
  older.task("bill", { values: "rich" }, () => 1n);
  await assert.rejects(older.worker({ handleSignals: false }), { field: 'values of task "bill"' });

  await app.worker({ handleSignals: false });
  await run.signal("upgraded");
  assert.deepEqual(await run.result(), ["go", "nap", "ship", "bill"]);
});

test("a child's expiry is not sent to a server that would ignore it", async (context) => {
  const { app, proxied } = await setUp(context, { features: undefined });
  proxied.task("parent", { retries: 0 }, (task) => task.run("child", proxied.remote("child"), 1, { expires: 1 }));
  await proxied.worker({ grace: 0 });
  await assert.rejects(app.remote("parent").run(null), /too old for the expires option/);
});
