import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { context as otelContext, trace } from "@opentelemetry/api";
import { InMemorySpanExporter, NodeTracerProvider, SimpleSpanProcessor } from "@opentelemetry/sdk-trace-node";
import { App, TestApp } from "flowfabric";
import { Client } from "flowfabric/client";
import pg from "pg";
import { collect, gate, start, temporaryFolder, until } from "./helpers.js";

for (const kind of ["postgres", "valkey"]) {
  test(`a ${kind} URL is a store`, async (context) => {
    const database = start(context, join(process.env.SOURCE_DIR ?? "../..", "test/servers/serve"), [kind]);
    await until(() => database.lines[0]);
    const url = database.lines[0] ?? "";
    const app = new App(url);
    try {
      const echo = app.task("echo", (task, text: string) => task.step("echo", () => [text, task.tags]));
      await app.worker();
      assert.deepEqual(await echo.run("hi"), ["hi", {}]);
      if (kind === "postgres") await checkTransactions(app, url, join(temporaryFolder(context), "other.db"));
    } finally {
      await app.close();
      database.child.kill();
      await database.exited;
    }
  });
}

async function checkTransactions(app: App, connectionString: string, file: string): Promise<void> {
  const echo = app.remote<string>("echo");
  const pool = new pg.Pool({ connectionString });
  const transaction = await pool.connect();
  const warnings: string[] = [];
  const elsewhere = new App(file, { logger: { warn: (text) => warnings.push(text) } });
  try {
    await transaction.query("BEGIN");
    await echo.submit("rolled back", { transaction, key: "first" });
    const many = await echo.submitMany([{ input: "a" }, { input: "b" }], { transaction });
    assert.equal(new Set(many.map(({ id }) => id)).size, 2);
    await transaction.query("ROLLBACK; BEGIN");
    const run = await echo.submit("committed", { transaction, key: "second", tags: { a: "b" }, delay: 1 });
    await assert.rejects(echo.submit("", { transaction, key: "k".repeat(257) }), { field: "key" });
    await assert.rejects(echo.submit("", { transaction, key: "k", debounce: "1s" }), { field: "debounce" });
    await assert.rejects(echo.submit("", { transaction, share: "Acme Inc" }), { field: "share" });
    await assert.rejects(echo.submit("", { transaction, extraLimits: ["a:*"] }), { field: "extra_limits" });
    await echo.run("previous", { key: "released", uniqueUntil: "finished" });
    const next = (await echo.submit("next", { transaction, key: "released" })).result();
    const deferred = await elsewhere.remote("echo").submit("", { transaction });
    await assert.rejects(deferred.describe(), { code: "not_committed" });
    await elsewhere.remote("echo").submit("", { transaction, key: "rejected", tags: { "": "invalid" } });
    // @ts-expect-error A pool is not a transaction.
    await assert.rejects(echo.submit("", { transaction: pool }), { field: "transaction" });
    assert.equal(await echo.find("second"), undefined);
    await transaction.query("COMMIT");
    assert.deepEqual(await run.result(), ["committed", { a: "b" }]);
    assert.equal((await deferred.describe()).status, "queued");
    assert.match(warnings.join(), /"echo" with the key "rejected" failed to submit.*may be lost/s);
    assert.deepEqual(await next, ["next", {}]);
    assert.equal(await echo.find("first"), undefined);
    for (const uniqueUntil of ["finished", "1h"] as const) {
      await transaction.query("BEGIN");
      const again = await echo.submit(uniqueUntil, { transaction, key: "second", uniqueUntil });
      await transaction.query("COMMIT");
      assert.deepEqual(await again.result(), ["finished", {}]);
    }
  } finally {
    transaction.release();
    await Promise.all([pool.end(), elsewhere.close()]);
  }
}

test("the fetch client survives lost responses, and a run token reads one stream", async (context) => {
  const app = new App(join(temporaryFolder(context), "app.db"));
  context.after(() => app.close());
  const { opened, open } = gate();
  app.task("count", async (task) => {
    task.emit(1);
    await opened;
    task.emit(2);
    return task.signals("note");
  });
  await app.worker();
  const { origin, hash } = new URL(await app.consoleUrl());
  let requests = 0;
  const unreliable: typeof fetch = async (url, init) => {
    const response = await fetch(url, init);
    if (requests++ % 2 === 1) return response;
    await response.body?.cancel();
    return new Response("Bad Gateway", { status: 502 });
  };
  const client = new Client(origin, { token: hash.replace("#token=", ""), fetch: unreliable });
  const run = await client.remote("count").submit(null);
  await run.signal("note", "once");

  const cutAfterFirstChunk: typeof fetch = async (url, init) => {
    const { body, status } = await fetch(url, init);
    const cut = new TransformStream<Uint8Array>({
      transform(chunk, stream) {
        stream.enqueue(chunk);
        if (Buffer.from(chunk).includes("data:")) stream.terminate();
      },
    });
    return new Response(body?.pipeThrough(cut), { status });
  };
  const browser = new Client(origin, { fetch: cutAfterFirstChunk }).run(run.id, { token: await run.token() });
  const values = [];
  for await (const event of browser.stream()) {
    values.push(event.reset ?? event.value);
    open();
  }
  assert.deepEqual([values, await run.result()], [[1, 2], ["once"]]);
  assert.equal((await browser.describe()).status, "completed");
  assert.equal((await collect(client.runs())).length, 1);
  await assert.rejects(new Client(origin).find("any"), { code: /401|unauthorized/, advice: /token/ });
  await assert.rejects(run.result({ signal: AbortSignal.abort() }), { name: "AbortError" });
});

test("one trace covers the submitter, the run, its steps and its children", async (context) => {
  const exporter = new InMemorySpanExporter();
  new NodeTracerProvider({ spanProcessors: [new SimpleSpanProcessor(exporter)] }).register();
  const tracer = trace.getTracer("test");
  const app = new App("unused.db");
  const child = app.task("child", () => 1);
  const parent = app.task("parent", async (task) => {
    await task.step("query", () => tracer.startSpan("sql").end());
    await task.run("child", child, undefined);
  });
  const patient = app.task("patient", (task) => task.sleep("wait", "1d"));
  const store = await TestApp.start(app);
  context.after(() => store.close());
  await tracer.startActiveSpan("request", (span) => parent.run().finally(() => span.end()));
  await until(() => exporter.getFinishedSpans().length === 6);
  const spans = exporter.getFinishedSpans();
  const nameOf = (id?: string) => spans.find((span) => span.spanContext().spanId === id)?.name;
  assert.deepEqual(spans.map((span) => `${span.name} < ${nameOf(span.parentSpanContext?.spanId)}`).sort(), [
    "request < undefined",
    "sql < step query",
    "step query < task parent",
    "task child < task parent",
    "task parent < request",
    "task parent < request",
  ]);

  exporter.reset();
  const request = tracer.startSpan("request");
  await otelContext.with(trace.setSpan(otelContext.active(), request), () => patient.submit());
  await store.advance("1d");
  await until(() => exporter.getFinishedSpans().length === 2);
  const { spanId } = request.spanContext();
  const origins = exporter
    .getFinishedSpans()
    .map((span) => [span.parentSpanContext?.spanId, span.links[0]?.context.spanId]);
  assert.deepEqual(origins, [
    [spanId, undefined],
    [undefined, spanId],
  ]);
});

test("an invalid schedule keeps the worker from starting", async () => {
  const app = new App("unused.db");
  app.task("valid", { schedule: "@daily" }, () => 1);
  app.task("report", { schedule: "daily at nine" }, () => 1);
  await assert.rejects(TestApp.start(app), { code: "invalid_input", message: /^schedules.* of task "report"/ });
});

test("a permanent failure is logged as an error, and the others as warnings", async (context) => {
  const logged: string[] = [];
  const app = new App("unused.db", { logger: { warn: () => logged.push("warn"), error: () => logged.push("error") } });
  const pay = app.task("pay", { retries: 1, backoff: [0] }, (task) =>
    task.step("charge", () => Promise.reject(new RangeError("declined"))),
  );
  const store = await TestApp.start(app);
  context.after(() => store.close());
  await pay.submit();
  await until(() => logged.includes("error"));
  assert.deepEqual(logged, ["warn", "warn", "error"]);
});
