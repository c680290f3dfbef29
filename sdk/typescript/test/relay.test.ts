import assert from "node:assert/strict";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { App } from "flowfabric";
import { Client } from "flowfabric/client";
import { collect, reaches, temporaryFolder } from "./helpers.js";

const ROUTE = "http://127.0.0.1/api/flowfabric";

async function startChat(context: TestContext) {
  context.after(() => app.close()); // before the folder is removed
  const app = new App(join(temporaryFolder(context), "chat.db"));
  const chat = app.task("chat", async (task, secret: string) => {
    task.emit("first");
    await task.signal("continue");
    task.emit("second");
    return secret;
  });
  await app.worker();
  const run = await chat.submit("secret");
  await reaches(run, "awaiting_signal");
  return { app, chat, run, token: await run.token() };
}

test("a browser reads a live stream and the status through the relay", async (context) => {
  const { app, run, token } = await startChat(context);
  const browser = new Client(ROUTE, { fetch: (url, options) => app.relay(new Request(url, options)) });
  const watched = browser.run(run.id, { token });
  const stream = watched.stream();
  assert.deepEqual((await stream.next()).value, { id: 1, value: "first" });
  assert.deepEqual(await watched.describe(), { id: run.id, status: "awaiting_signal" });
  await run.signal("continue");
  assert.deepEqual(await collect(stream), [{ id: 2, value: "second" }]);

  const url = `${ROUTE}/v1/runs/${run.id}/stream?token=${token}`;
  const resumed = await app.relay(new Request(url, { headers: { "last-event-id": "1" } }));
  assert.deepEqual((await resumed.text()).match(/first|second/g), ["second"]);
});

test("the relay's stream ends when the browser disconnects", async (context) => {
  const { app, run, token } = await startChat(context);
  const browser = new AbortController();
  const url = `${ROUTE}/v1/runs/${run.id}/stream?token=${token}`;
  const request = new Request(url, { signal: browser.signal });
  const response = await app.relay(request);
  browser.abort();
  assert.doesNotMatch(await response.text(), /event: end/);
  assert.ok(request.signal.aborted);
});

test("the relay forwards nothing but reads with the run's own token", async (context) => {
  const { app, chat, run, token } = await startChat(context);
  const otherToken = await (await chat.submit("other")).token();
  const statusOf = async (path: string, method = "GET") =>
    (await app.relay(new Request(`${ROUTE}/v1/${path}`, { method }))).status;
  for (const path of [`runs/${run.id}`, `runs/${run.id}/stream`]) {
    for (const query of ["", "?token=", "?token=wrong", `?token=${otherToken}`]) {
      assert.equal(await statusOf(path + query), 401, path + query);
    }
    assert.equal(await statusOf(`${path}?token=${token}`, "POST"), 404);
  }
  for (const path of ["runs", `runs/${run.id}/steps`]) assert.equal(await statusOf(`${path}?token=${token}`), 404);
  const status = await app.relay(new Request(`${ROUTE}/v1/runs/${run.id}?token=${token}&input=true`));
  assert.deepEqual(await status.json(), { id: run.id, status: "awaiting_signal" });
});
