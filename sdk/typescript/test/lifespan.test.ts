// `app.lifespan` beside a signal listener that exits, as that of Next.js does. test/typescript/frameworks has NestJS.

import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { App, TestApp } from "flowfabric";
import { until } from "./helpers.js";
import { Project } from "./project.js";

/** The second lifespan stands for a hot reload, and replaces the first one's worker. */
async function startBusyServer(context: TestContext) {
  const project = new Project(
    context,
    `app.task("gated", (task) => task.step("wait", async () => (note("started"), await opened("go"), note("finished"))));
    process.once("SIGTERM", () => (note("listener"), process.exit(7)));
    await app.lifespan().start();
    await app.lifespan({ grace: "1h" }).start();
    process.on("newListener", (name) => name === "SIGTERM" && setImmediate(() => console.log("attached again")));
    console.log("ready");`,
  );
  const server = project.node("tasks.mjs");
  await server.prints("ready");
  const run = await project.submit("gated");
  await until(() => project.notes().length > 0);
  return { project, server, run };
}

test("the framework's signal listener waits for the running steps", async (context) => {
  const { project, server, run } = await startBusyServer(context);
  server.child.kill("SIGTERM");
  await server.prints("attached again"); // the listener must still not be called
  project.write("go");
  assert.deepEqual(await server.exited, [7, null]);
  assert.deepEqual(project.notes(), ["started", "finished", "listener"]);
  assert.equal((await run.describe()).status, "completed");
});

test("a second signal reaches the framework's listener during a step", async (context) => {
  const { project, server } = await startBusyServer(context);
  server.child.kill("SIGTERM");
  await server.prints("attached again");
  server.child.kill("SIGTERM"); // a third signal could find no listener, and end the process by default
  assert.deepEqual(await server.exited, [7, null]);
  assert.deepEqual(project.notes(), ["started", "listener"]);
});

test("a lifespan checks its options at once, and starts no worker during next build", async (context) => {
  const app = new App("/no/such/folder/app.db");
  assert.throws(() => app.lifespan({ concurrency: 0 }), { field: "concurrency" });
  await assert.rejects(app.lifespan().start(), { field: "store" });
  process.env.NEXT_PHASE = "phase-production-build";
  context.after(() => delete process.env.NEXT_PHASE);
  await app.lifespan().start();
});

test("a start during a stop leaves a worker running, also after overlapping TestApps", async (context) => {
  const app = new App("memory:");
  context.after(() => app.close());
  const run = await app.task("one", () => 1).submit();
  for (const testApp of [await TestApp.start(app), await TestApp.start(app)]) await testApp.close();
  const lifespan = app.lifespan({ handleSignals: false });
  await lifespan.start();
  assert.equal(await run.result(), 1);
  await Promise.all([lifespan.stop(), lifespan.start()]);
  assert.equal(await app.task("two", () => 2).run(), 2);
});
