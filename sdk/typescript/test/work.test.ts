import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdirSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { join } from "node:path";
import { test } from "node:test";
import { until } from "./helpers.js";
import { isAlive, Project } from "./project.js";

const PID_TASK = `app.task("pid", () => process.pid);`;
const GATED_TASK = `app.task("gated", (task) => task.step("wait", async () => (note("gated"), await opened("go"), process.pid)));`;

test("work explains a wrong command line and starts nothing", async (context) => {
  const project = new Project(context, PID_TASK);
  project.write("other.mjs", `export { app as billing } from "./tasks.mjs";`);
  project.write("broken.mjs", `throw new RangeError("cannot load");`);
  const cases: [string, number, RegExp][] = [
    ["", 2, /a command is missing/],
    ["wrok", 2, /unknown command "wrok"/],
    ["work", 2, /MODULE is missing/],
    ["work tasks.mjs --threads 2", 2, /--threads/],
    ["work tasks.mjs --processes 0", 2, /--processes: 0 is not a valid number/],
    ["work tasks.mjs --max-runs-per-process many", 2, /--max-runs-per-process: many is not/],
    ["work tasks.mjs --max-memory-per-process 500", 2, /--max-memory-per-process: "500" is not a valid size/],
    ["work tasks.mjs --grace soon", 2, /--grace: "soon" is not a valid duration/],
    ["work tasks.mjs --health-addr 9091", 2, /--health-addr: "9091" is not a valid address/],
    ["work missing.ts", 1, /missing\.ts is not a file/],
    ["work other.mjs --reload", 1, /exports no App named "app"\. Use .*other\.mjs:billing/],
    ["work broken.mjs --processes 2", 1, /RangeError: cannot load/],
    ["work --help", 0, /--max-memory-per-process SIZE/],
  ];
  for (const [words, status, message] of cases) {
    const command = project.flowfabric(words);
    assert.equal((await command.exited)[0], status, words);
    assert.match(command.output, message);
  }
});

test("work serves the probes of its processes", async (context) => {
  const project = new Project(context, `${PID_TASK} ${GATED_TASK} await opened("loaded");`);
  const occupant = createServer().unref().listen(0, "127.0.0.1");
  await once(occupant, "listening");
  const healthAddr = `127.0.0.1:${(occupant.address() as AddressInfo).port}`;
  await assert.rejects(project.app.worker({ healthAddr }), /healthAddr: .*EADDRINUSE/);
  occupant.close();
  const command = project.flowfabric(`work tasks.mjs --processes 2 --health-addr ${healthAddr}`);
  const read = async () => (await fetch(`http://${healthAddr}/readyz`)).text();
  const reaches = (state: string) => until(async () => (await read().catch(() => "")).includes(`"${state}"`));
  await reaches("starting");
  project.write("loaded");
  await command.prints("(worker started)", 2);
  await reaches("ready");
  process.kill(await project.run<number>("pid"), "SIGKILL");
  await reaches("starting"); // although the other process is ready
  await project.submit("gated");
  await until(() => project.notes().length === 1);
  command.child.kill("SIGTERM");
  await reaches("draining");
  project.write("go");
  assert.deepEqual(await command.exited, [0, null]);
});

test("the workers of a process share their probes", async (context) => {
  const { app } = new Project(context, PID_TASK);
  app.task("mail", () => undefined);
  const occupant = createServer().unref().listen(0, "127.0.0.1");
  await once(occupant, "listening");
  const healthAddr = `127.0.0.1:${(occupant.address() as AddressInfo).port}`;
  occupant.close();
  const workers = await Promise.all(["mail", "video"].map((queue) => app.worker({ queues: [queue], healthAddr })));
  for (const worker of workers) {
    await until(async () => (await fetch(`http://${healthAddr}/readyz`)).ok);
    await worker.stop();
  }
  await assert.rejects(fetch(`http://${healthAddr}/readyz`));
});

test("work replaces a killed process, and SIGTERM lets the running steps finish", async (context) => {
  const project = new Project(context, `${PID_TASK} ${GATED_TASK} setInterval(() => {}, 1000);`);
  const command = project.flowfabric("work tasks.mjs --processes 2 --concurrency 1 --console");
  await command.prints("pid, gated (worker started)", 2);
  const first = await project.run<number>("pid");
  process.kill(first, "SIGKILL");
  await command.prints("was killed by SIGKILL, starting a replacement");
  const runs = [await project.submit<number>("gated"), await project.submit<number>("gated")];
  await until(() => project.notes().length === 2);
  command.child.kill("SIGTERM");
  project.write("go");
  assert.deepEqual(await command.exited, [0, null]);
  const pids = await Promise.all(runs.map((run) => run.result()));
  assert.equal(new Set([first, ...pids]).size, 3);
  assert.deepEqual(pids.filter(isAlive), []);
  assert.equal(command.output.match(/console: http:\/\/127\.0\.0\.1:\d+\/#token=/g)?.length, 1);
});

test("worker processes stop when their supervisor is killed", async (context) => {
  const project = new Project(context, PID_TASK);
  const command = project.flowfabric("work tasks.mjs");
  const pid = await project.run<number>("pid");
  command.child.kill("SIGKILL");
  await until(() => !isAlive(pid));
});

test("work serves only the named queues of a CommonJS module", async (context) => {
  const project = new Project(context, "");
  const source = `const app = new (require("flowfabric").App)("app.db");
    for (const name of ["a", "b", "c", "d"]) app.task(name, () => name);
    module.exports = { billing: app };`;
  project.write("tasks.cjs", source);
  const ignored = await project.submit("d");
  await project.flowfabric("work tasks.cjs:billing --queue a --queues b,c").prints("only from the queues: a, b, c");
  assert.deepEqual(await Promise.all(["a", "b", "c"].map((name) => project.run(name))), ["a", "b", "c"]);
  assert.equal((await ignored.describe()).status, "queued");
});

test("--reload follows imported files, and survives an edit that doesn't load", async (context) => {
  const project = new Project(context, `import { word } from "./lib/word.mjs"; app.task("word", () => word);`);
  mkdirSync(join(project.folder, "lib"));
  project.write("lib/word.mjs", `export const word = "one";`);
  const command = project.flowfabric("work tasks.mjs --reload");
  assert.equal(await project.run("word"), "one");
  project.write("generated.js", "// a task may write such a file");
  project.write("lib/word.mjs", `export const word = ;`);
  await command.prints("waiting for a source file to change");
  project.write("lib/word.mjs", `export const word = "two";`);
  assert.equal(await project.run("word"), "two");
  assert.deepEqual(command.output.match(/\S+ has changed/g), Array(2).fill("lib/word.mjs has changed"));
});

test("recycling by count and by memory repeats no step", async (context) => {
  const hoard = `const hoard = []; app.task("hoard", () => (hoard.push(Buffer.alloc(300e6, 1)), process.pid));`;
  const project = new Project(context, PID_TASK + GATED_TASK + hoard);
  const command = project.flowfabric(
    "work tasks.mjs --max-runs-per-process 3 --max-memory-per-process 290MB --grace 0s",
  );
  const slow = await project.submit<number>("gated");
  await until(() => project.notes().length > 0);
  const pids = await Promise.all(Array.from({ length: 6 }, () => project.run<number>("pid")));
  project.write("go");
  pids.push(await slow.result());
  assert.deepEqual([...new Set(pids)].map((pid) => pids.filter((other) => other === pid).length).sort(), [1, 3, 3]);
  assert.deepEqual(project.notes(), ["gated"]);
  const large = await project.run<number>("hoard");
  await command.prints("MB of memory, and its limit is 290 MB, replacing it");
  await until(() => !isAlive(large));
  assert.notEqual(await project.run("pid"), large);
});

test("SIGTERM to npx stops the worker after its running step", async (context) => {
  const project = new Project(context, GATED_TASK);
  const command = project.npx("work tasks.mjs --grace 1h");
  const run = await project.submit<number>("gated");
  await until(() => project.notes().length === 1);
  command.child.kill("SIGTERM");
  project.write("go");
  const pid = await run.result();
  context.after(() => isAlive(pid) && process.kill(-command.child.pid!, "SIGKILL"));
  await until(() => !isAlive(pid));
  await command.exited;
});
