import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { json } from "node:stream/consumers";
import { after, before, test } from "node:test";
import { App, captureLog, Client, TestApp } from "flowfabric";
import { Pulse } from "../src/runtime/health.js";
import { startHeartbeat } from "../src/runtime/heartbeat.js";
import { reaches, until } from "./helpers.js";

const warnings: string[] = [];
const app = new App("unused.db", { logger: { warn: (message) => warnings.push(message) } });
let clock: TestApp;
before(async () => (clock = await TestApp.start(app, { lease: "1d" })));
after(() => clock.close());

test("waiting for a run that no worker claims logs a hint", async () => {
  const run = await app.remote("unserved").submit(1);
  const result = assert.rejects(run.result(), { code: "run_cancelled" });
  await until(() => warnings.some((warning) => warning.includes(`run ${run.id} has not started`)));
  await run.cancel();
  await result;
});

test("a wait that is not awaited logs a warning, unlike the loser of a race", async () => {
  const hasty = app.task("hasty", async (task) => {
    await Promise.race([task.sleep("loser", "1h"), task.step("winner", () => 1)]);
    void task.sleep("forgotten", "1h");
  });
  await hasty.run();
  assert.match(warnings.filter((warning) => warning.includes("hasty")).join(), /without awaiting "forgotten"/);
});

test("a step that loses a race logs no warning", async () => {
  const hedged = app.task("hedged", (task) =>
    Promise.race([task.step("slow", () => once(task.abortSignal, "abort").then(String)), task.step("fast", () => "")]),
  );
  await hedged.run();
  assert.doesNotMatch(warnings.join(), /hedged/);
});

test("an error that cannot be printed fails only its run", async () => {
  const error = Object.assign(new Error(), { message: { toString: 1 }, constructor: null });
  await assert.rejects(app.task("unprintable", () => Promise.reject(error)).run(), /cannot be converted/);
});

test("reading a getter of a step's error after resuming logs a warning", async () => {
  class HttpError extends Error {
    get status() {
      return Number(this.message);
    }
  }
  const fetching = app.task("fetching", async (task) => {
    const failure = await task.step("get", () => Promise.reject(new HttpError("404"))).catch((error: Error) => error);
    await task.sleep("resume", "1m");
    return (failure.cause as HttpError).status;
  });
  await fetching.submit();
  await clock.advance("1m");
  assert.match(warnings.join(), /the field "status" .* was not saved/);
});

test("a name conflict with an approval names the approval", async () => {
  const publish = app.task("publish", async (task) => {
    await task.approval("publish", "Publish it?");
    await task.step("publish", () => undefined);
  });
  const run = await publish.submit();
  await reaches(run, "awaiting_approval");
  await run.approve("publish");
  await assert.rejects(run.result(), /already has an approval with that name/);
});

test("a failure handler captures logs if its task does", async (context) => {
  const logged = app.task("logged", { captureLogs: true }, () => assert.fail("broken"));
  let lines: unknown[] | undefined;
  logged.afterFailure((task) => {
    const log = context.mock.method(task, "log");
    captureLog("refunded");
    lines = log.mock.calls.flatMap((call) => call.arguments);
  });
  await logged.submit();
  await until(() => lines);
  assert.deepEqual(lines, ["refunded"]);
});

test("the stack of a StepFailed has the handler's frame", async () => {
  const traced = app.task("traced", async function tracedHandler(task) {
    try {
      await task.step("fail", () => assert.fail("broken"));
    } catch (error) {
      return (error as Error).stack;
    }
  });
  assert.match((await traced.run()) ?? "", /^StepFailed: broken\n.*at async \S*tracedHandler /s);
});

test("an answer with another name is stored for later, and describe returns only declared fields", async () => {
  const ask = app.task("ask", async (task) => [await task.approval("a", "A?"), await task.approval("b", "B?")]);
  const run = await ask.submit();
  await reaches(run, "awaiting_approval");
  await run.approve("b");
  assert.equal((await run.describe()).approvals?.[0]?.name, "a");
  await run.reject("a");
  assert.deepEqual(await run.result(), [false, true]);
  const description = await run.describe();
  assert.ok(description.retainedUntil instanceof Date);
  for (const name of ["state", "kind", "childCount", "result"]) assert.ok(!(name in description), name);
});

test("a second TestApp with the same task leaves the first one running", async (context) => {
  const apps = [new App("unused.db"), new App("unused.db")];
  const handles = apps.map((each, index) => each.task("same", () => index));
  for (const each of apps) {
    const store = await TestApp.start(each);
    context.after(() => store.close());
  }
  const runs = await Promise.all(handles.map((handle) => handle.submit()));
  assert.deepEqual(await Promise.all(runs.map((run) => run.result({ timeout: "2m" }))), [0, 1]);
});

test("noRetry must be a list of classes", async () => {
  for (const value of [TypeError, ["TypeError"], [undefined], [() => true]]) {
    assert.throws(() => app.task("picky", { noRetry: value as never }, () => 1), { field: "noRetry" });
  }
  const picky = app.task("picky", (task) => task.step("call", () => assert.fail(), { noRetry: TypeError as never }));
  await assert.rejects(picky.run(), { errorType: "BadValue", message: /^noRetry: / });
});

test("NaN in an option is rejected, because JSON would turn it into no value", async () => {
  assert.throws(() => app.limit("llm", { running: NaN }), { field: "options.running" });
  assert.throws(() => app.task("spend", { budget: { tokens: NaN } }, () => 1), { field: "budget.tokens" });
  await assert.rejects(app.remote("any").submit(1, { priority: NaN }), { field: "priority" });
});

test("a heartbeat splits more than 10,000 leases over several requests", async (context) => {
  const sizes: number[] = [];
  const server = createServer((request, response) => {
    void json(request).then((body) => {
      sizes.push((body as { leases: string[] }).leases.length);
      response.end("{}");
    }, response.destroy.bind(response));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const thread = startHeartbeat("w", 1000, new Pulse(), false);
  context.after(() => thread.terminate().then(() => server.close()));
  const address = { host: "127.0.0.1", port: (server.address() as AddressInfo).port, path: "" };
  thread.postMessage({ address, leases: Array.from({ length: 10_001 }, (_, index) => String(index)) });
  await until(() => sizes.includes(1));
  assert.equal(Math.max(...sizes), 10_000);
});

test("heartbeats back off while the token is rejected", async (context) => {
  const receivedAt: number[] = [];
  const server = createServer((request, response) => {
    receivedAt.push(performance.now());
    request.resume();
    response.writeHead(401).end("{}");
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const startedAt = performance.now();
  const thread = startHeartbeat("w", 3000, new Pulse(), false);
  context.after(() => thread.terminate().then(() => server.close()));
  thread.postMessage({ address: { host: "127.0.0.1", port: (server.address() as AddressInfo).port, path: "" } });
  await until(() => receivedAt.length >= 3);
  assert.ok(receivedAt[2]! - startedAt > 1900); // 500 ms until the first, and then delays of 500 ms and 1 s
});

test("a limit of the token is not blamed on scopes", async (context) => {
  const server = createServer((request, response) => {
    request.resume();
    response.writeHead(403, { Connection: "close" }).end('{"code":"forbidden","detail":"check its limits"}');
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  context.after(() => server.close());
  const client = new Client(`http://127.0.0.1:${(server.address() as AddressInfo).port}`);
  await assert.rejects(client.find("a"), { code: "forbidden", message: /check its limits\W*$/ });
});

test("habits from Inngest get a message with the equivalent", async () => {
  // @ts-expect-error The option doesn't exist.
  assert.throws(() => app.task("limited", { concurrency: 5 }, () => 1), /app\.limit\("name"/);
  // @ts-expect-error A child is a task.
  const inline = app.task("inline", (task) => task.run("charge", () => 1));
  await assert.rejects(inline.run(), /use task\.step\("name", function\)/);
});

test("a class with a static name is a contract, although it is a function", async () => {
  class Receipt {
    static name = "receipt";
  }
  app.task("receipt", () => "sent");
  assert.equal(await app.task("checkout", (task) => task.run("send", Receipt, undefined)).run(), "sent");
});

test("a limit of 0 is rejected instead of meaning no limit", () => {
  assert.throws(() => app.limit("stopped", { running: 0, open: 5 }), { field: "running" });
});
