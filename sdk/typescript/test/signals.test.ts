import assert from "node:assert/strict";
import { test } from "node:test";
import { App } from "flowfabric";
import { until } from "./helpers.js";
import { Project } from "./project.js";

const WORKER = `
  app.task("gated", (task) => task.step("wait", async () => (note("gated"), await opened("go"), "finished")));
  const worker = await app.worker({ grace: "1h" });`;

test("the grace period survives a library that exits unless the signal has another listener", async (context) => {
  // As in signal-exit, which execa uses.
  const library = `
    globalThis[Symbol.for("signal-exit emitter")] = { count: 1 };
    process.on("SIGTERM", function exitIfAlone() {
      if (process.listenerCount("SIGTERM") > 1) return console.log("spared");
      process.off("SIGTERM", exitIfAlone).kill(process.pid, "SIGTERM");
    });
    setInterval(() => {}, 1000);`;
  const project = new Project(context, library + WORKER);
  const program = project.node("tasks.mjs");
  const run = await project.submit("gated");
  await until(() => project.notes().length > 0);
  program.child.kill("SIGTERM");
  await program.prints("spared");
  project.write("go");
  assert.equal(await run.result(), "finished");
  assert.deepEqual(await program.exited, [null, "SIGTERM"]);
});

test("a repeated signal counts once, and code after worker.stopped can finish", async (context) => {
  const source = `${WORKER}
    process.emit("SIGINT", "SIGINT");
    process.kill(process.pid, "SIGINT");
    await worker.stopped;
    await new Promise((wake) => setTimeout(wake, 2000));
    console.log("flushed");`;
  const program = new Project(context, source).node("tasks.mjs");
  assert.deepEqual([await program.exited, program.output], [[0, null], "flushed\n"]);
});

test("a later signal ends the process without waiting for its steps", async (context) => {
  const project = new Project(context, WORKER);
  const program = project.node("tasks.mjs");
  await project.submit("gated");
  await until(() => project.notes().length > 0);
  await until(() => !program.child.kill("SIGINT"));
  assert.deepEqual(await program.exited, [null, "SIGINT"]);
});

test("await using stops a worker and closes an app", async (context) => {
  const { folder } = new Project(context, "");
  const stopped: string[] = [];
  {
    await using app = new App(`${folder}/app.db`);
    app.task("idle", () => undefined);
    {
      await using worker = await app.worker();
      void worker.stopped.then(() => stopped.push("worker"));
    }
    assert.deepEqual(stopped, ["worker"]);
    void (await app.worker()).stopped.then(() => stopped.push("app"));
  }
  assert.deepEqual(stopped, ["worker", "app"]);
});
