// Isolated tasks. The tasks block or wait forever, so a process that isn't killed makes its test hang.

import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { setTimeout as delay } from "node:timers/promises";
import { App, type Run, TestApp } from "flowfabric";
import { collect, reaches, until } from "./helpers.js";
import { isAlive, Project } from "./project.js";

const TASKS = `
import { spawn } from "node:child_process";
const isolated = (name, options, handler) => app.task(name, { isolation: "process", ...options }, handler);
function hang() {
  const sleepers = [false, true].map((detached) => spawn("sleep", ["600"], { detached, stdio: "ignore" }).pid);
  note([process.pid, ...sleepers].join(" "));
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0);
}
app.task("plain", () => process.pid);
const pid = isolated("pid", {}, () => process.pid);
isolated("hang", {}, (task) => task.step("hang", hang));
`;

const pidsOf = (line = "") => line.split(" ").map(Number);
const allDie = (line?: string) => until(() => !pidsOf(line).some(isAlive));
const statuses = async (run: Run) => (await run.steps()).map(({ name, status }) => `${name} ${status}`);

function startWorker(context: TestContext, source = "", options = "") {
  const project = new Project(context, TASKS + source);
  const worker = `await (await import("./tasks.mjs")).app.worker({ module: "tasks.mjs", ${options} }); console.log("ready");`;
  return { project, worker: project.node("--input-type=module", "-e", worker) };
}

test("an isolated task has steps, waits, children, events, logs and hooks, in a reused process", async (context) => {
  const { project, worker } = startWorker(
    context,
    `app.onFailure(({ step, error }) => note(step + ": " + error.message));
    app.batch("double", { size: 3, wait: "1h", isolation: "process" }, (_, items) => items.map((n) => [n * 2, process.pid]));
    isolated("nested", {}, (task) => task.step("wait", async () => [process.pid, await pid.run()]));
    isolated("all", {}, async (task, size) => {
      const flaky = ({ attempt }) => { if (attempt === 0) throw new Error("once"); return "x".repeat(size); };
      const text = await task.step("flaky", flaky, { retries: 1, backoff: [0] });
      task.emit("event");
      task.log("line");
      const [, during] = await Promise.all([task.step("slow", () => opened("go")), task.signal("during").finally(() => note("got"))]);
      await task.sleep("nap", 1);
      return [text.length, during, await task.run("child", pid), process.pid];
    });`,
    "concurrency: 1",
  );
  const first = await project.run<number>("pid");
  assert.equal(await project.run("plain"), worker.child.pid);
  assert.notEqual(first, worker.child.pid);
  const run = await project.submit("all", 3e6);
  await until(async () => (await statuses(run)).includes("during waiting"));
  await run.signal("during", "hello");
  await until(() => project.notes().includes("got"));
  project.write("go");
  assert.deepEqual(await run.result(), [3e6, "hello", first, first]);
  assert.equal(project.notes()[0], "flaky: once");
  assert.match(JSON.stringify(await collect(run.stream())), /"event"/);
  const doubled = await Promise.all([1, 2, 3].map((item) => project.run("double", item)));
  assert.deepEqual(
    doubled,
    [2, 4, 6].map((item) => [item, first]),
  );
  const [outer, inner] = await project.run<number[]>("nested");
  assert.notEqual(outer, inner);
});

test("each isolated process takes a slot, and long runs get a process each", async (context) => {
  const gated = `isolated("gated", {}, (task) => task.step("wait", () => (note(process.pid), opened("go"))));`;
  const { project } = startWorker(context, gated, "concurrency: 3");
  const runs = await Promise.all([1, 2, 3, 4].map(() => project.submit("gated")));
  await until(() => new Set(project.notes()).size === 3);
  const all = await Promise.all(runs.map(async (run) => (await run.describe()).status));
  assert.deepEqual(all.sort(), ["queued", "running", "running", "running"]);
  project.write("go");
  await Promise.all(runs.map((run) => run.result()));
  assert.equal(new Set(project.notes()).size, 3);
});

test("a step timeout kills the process while the worker is blocked", async (context) => {
  const { project } = startWorker(
    context,
    `app.task("block", () => { note("blocked"); while (!fs.existsSync("go")) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 20); });
    isolated("slow", {}, (task) => task.step("hang", hang, { timeout: "2s" }).catch((error) => error.errorType));`,
    `lease: "1h"`,
  );
  const run = await project.submit("slow");
  await until(() => project.notes().length > 0);
  await project.submit("block");
  await allDie(project.notes()[0]);
  project.write("go");
  assert.equal(await run.result(), "TimeoutError");
  assert.equal(project.notes().filter((line) => line !== "blocked").length, 1);
});

test("a killed step fails if it has timed out, and is otherwise interrupted", async (context) => {
  const { project } = startWorker(
    context,
    `isolated("once", { retries: 3 }, (task) =>
      task.step("send", () => (note("send"), opened("never")), { atMostOnce: true, timeout: "1s" }).catch((error) => error.errorType));`,
    `grace: "1s"`,
  );
  assert.equal(await project.run("once"), "TimeoutError");
  assert.deepEqual(project.notes(), ["send"]);
  const run = await project.submit("hang");
  await until(async () => (await statuses(run)).includes("hang running"));
  await run.cancel();
  await until(async () => (await statuses(run)).includes("hang interrupted"));
});

test("an isolated task has rich values, and afterFailure lists the step that was killed", async (context) => {
  const { project } = startWorker(
    context,
    `const dated = isolated("dated", { values: "rich" }, async (task) => {
      const saved = await task.step("set", () => new Set([1]));
      await task.signal("never", { timeout: "1s" }).catch(() => undefined);
      return saved;
    });
    app.task("parent", { values: "rich" }, async (task) => (await task.run("child", dated)) instanceof Set);
    isolated("doomed", {}, (task) => task.step("hang", hang)).afterFailure((_, { interrupted }) => note(interrupted));`,
    `grace: "1s"`,
  );
  assert.equal(await project.run("parent"), true);
  const run = await project.submit("doomed");
  await until(async () => project.notes().length > 0 && (await statuses(run)).includes("hang running"));
  await run.cancel();
  await until(() => project.notes().length === 2);
  assert.equal(project.notes()[1], "hang");
});

test("a cancelled run's step finishes before its failure handler", async (context) => {
  const { project, worker } = startWorker(
    context,
    `const charge = async ({ signal }) => (note("charging"), await opened("go"), signal.aborted ? "aborted" : "receipt");
    isolated("order", {}, (task) => task.step("charge", charge))
      .afterFailure((_, { stepResult }) => note(stepResult("charge")));`,
    `lease: "6s", grace: "1h"`,
  );
  const run = await project.submit("order");
  await until(() => project.notes().length > 0);
  await run.cancel();
  await worker.prints("handler is waiting for step");
  project.write("go");
  await until(() => project.notes().length === 2);
  assert.equal(project.notes()[1], "receipt");
});

const PAYMENTS = `
const charge = async (signal) => (note("charging"), await opened("go"), note(signal.aborted ? "aborted" : "charged"));
const payments = {
  direct: app.task("direct", (task) => charge(task.abortSignal)),
  isolatedDirect: isolated("isolatedDirect", {}, (task) => charge(task.abortSignal)),
  isolatedStep: isolated("isolatedStep", {}, (task) => task.step("charge", ({ signal }) => charge(signal))),
};
app.task("checkout", (task, payment) => task.run("pay", payments[payment])).afterFailure(() => note("undo"));`;
const ABORT_WAIT_MS = 3000; // longer than a worker takes to notice a cancellation and to abort the run

for (const payment of ["direct", "isolatedDirect"]) {
  test(`a cancelled child without steps finishes before its parent's failure handler (${payment})`, async (context) => {
    const { project } = startWorker(context, PAYMENTS, `grace: "1h"`);
    const run = await project.submit("checkout", payment);
    await until(() => project.notes().length > 0);
    await run.cancel();
    await delay(ABORT_WAIT_MS);
    project.write("go");
    await until(() => project.notes().includes("undo"));
    assert.deepEqual(project.notes(), ["charging", "charged", "undo"]);
  });
}

test("a stopping worker waits for a child that its parent's failure handler will undo", async (context) => {
  const project = new Project(context, TASKS + PAYMENTS);
  const source = `const { app } = await import("./tasks.mjs");
    const worker = await app.worker({ module: "tasks.mjs", grace: "1h" });
    process.once("SIGUSR2", () => worker.stop().then(() => console.log("stopped")));`;
  const worker = project.node("--input-type=module", "-e", source);
  const run = await project.submit("checkout", "isolatedStep");
  await until(() => project.notes().length > 0);
  await run.cancel();
  worker.child.kill("SIGUSR2");
  await delay(ABORT_WAIT_MS);
  project.write("go");
  await worker.prints("stopped");
  assert.deepEqual(project.notes(), ["charging", "charged"]);
  assert.doesNotMatch(worker.output, /without the result of a step/);
});

test("a step that the handler has abandoned is killed after the grace period", async (context) => {
  const source = `isolated("race", {}, (task) =>
    task.race([task.step("loser", () => opened("never")), task.step("winner", () => process.pid)]));`;
  const { project, worker } = startWorker(context, source, `grace: "1s", concurrency: 1`);
  const pid = await project.run<number>("race");
  assert.notEqual(await project.run("pid"), pid);
  await until(() => !isAlive(pid));
  await worker.prints("killing the process of run");
});

test("isolated processes are recycled by count and by memory, and repeat no step", async (context) => {
  const project = new Project(
    context,
    `${TASKS} const hoard = [];
    isolated("hoard", {}, async (task) => {
      const first = await task.step("hoard", () => (note("hoard"), hoard.push(Buffer.alloc(300e6, 1)), process.pid));
      const second = await task.step("same", () => process.pid);
      await task.signal("next");
      return [first, second, process.pid];
    });`,
  );
  const command = project.flowfabric(
    "work tasks.mjs --concurrency 1 --max-runs-per-process 2 --max-memory-per-process 290MB",
  );
  const pids: number[] = [];
  for (let count = 0; count < 4; count++) pids.push(await project.run<number>("pid"));
  assert.deepEqual(
    pids.map((pid) => pids.indexOf(pid)),
    [0, 0, 2, 2],
  );
  const run = await project.submit<number[]>("hoard");
  await reaches(run, "awaiting_signal");
  await run.signal("next");
  const [first, second, third] = await run.result();
  assert.deepEqual([first === second, first === third, project.notes()], [true, false, ["hoard"]]);
  await allDie([...pids, first].join(" "));
  assert.doesNotMatch(command.output, /replacing/); // isolated runs don't count for the worker process
});

test("Ctrl-C lets an isolated run finish, and leaves no process", async (context) => {
  const gated = `isolated("gated", {}, (task) => task.step("wait", () => (note(process.pid), opened("go"))));`;
  const project = new Project(context, TASKS + gated);
  const command = project.flowfabric("work tasks.mjs");
  const run = await project.submit("gated");
  await until(() => project.notes().length > 0);
  process.kill(-command.child.pid!, "SIGINT");
  process.kill(Number(project.notes()[0]), "SIGTERM"); // as systemd does
  project.write("go");
  assert.deepEqual(await command.exited, [0, null]);
  await run.result();
  assert.deepEqual(
    project.notes().map((pid) => isAlive(Number(pid))),
    [false],
  );
});

test("a worker doesn't start without a module that defines its isolated tasks", async (context) => {
  const project = new Project(context, "");
  project.write("starts.mjs", `import { app } from "./tasks.mjs"; export { app }; await app.worker();`);
  project.write("broken.mjs", `throw new RangeError("cannot load");`);
  const { app, folder } = project;
  app.task("parse", { isolation: "process" }, () => 1);
  const cases: [object, RegExp][] = [
    [{}, /^module: the task "parse" is isolated/],
    [{ module: `${folder}/missing.mjs` }, /missing\.mjs is not a file/],
    [{ module: new URL(`file://${folder}/tasks.mjs`) }, /has no task "parse"/],
    [{ module: `${folder}/broken.mjs` }, /RangeError: cannot load/],
    [{ module: `${folder}/starts.mjs` }, /the module starts a worker/],
    [{ maxRunsPerProcess: 0 }, /^maxRunsPerProcess: 0 is not/],
    [{ maxMemoryPerProcess: 500 }, /^maxMemoryPerProcess: "500" is not a valid size/],
  ];
  for (const [options, message] of cases) await assert.rejects(app.worker(options), { name: "BadValue", message });
  await (await app.worker({ queues: ["other"] })).stop();
  assert.throws(() => app.task("other", { isolation: "thread" as "process" }, () => 1), { field: "isolation" });
});

test("a TestApp runs isolated tasks in its own process", async (context) => {
  const app = new App("unused.db");
  const pid = app.task("pid", { isolation: "process" }, () => process.pid);
  const store = await TestApp.start(app);
  context.after(() => store.close());
  assert.equal(await pid.run(), process.pid);
});
