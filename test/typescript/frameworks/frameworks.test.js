// The packed SDK with Sentry, Pino, winston and NestJS. `run.sh frameworks` installs them and runs this file.

import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdtempSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { join, resolve } from "node:path";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import { setTimeout } from "node:timers/promises";
import { App } from "flowfabric";

async function until(condition) {
  const deadline = Date.now() + 600_000;
  while (!(await condition())) {
    assert.ok(Date.now() < deadline, `still false: ${condition}`);
    await setTimeout(20);
  }
}

/** Starts Node in a new folder, whose app.db is the store. */
function start(context, words, env = {}) {
  const folder = mkdtempSync(resolve("store-"));
  const app = new App(join(folder, "app.db"));
  const child = spawn(process.execPath, words, { cwd: folder, env: { ...process.env, ...env } });
  const program = { app, child, folder, exited: once(child, "close"), output: "" };
  for (const stream of [child.stdout, child.stderr]) stream.on("data", (chunk) => (program.output += chunk));
  context.after(() => (child.kill("SIGKILL"), app.close()));
  return program;
}

const work = (file) => [resolve("node_modules/flowfabric/dist/cjs/cli/main.js"), "work", resolve(file)];

test("Sentry gets one event for each run that fails permanently", async (context) => {
  const events = [];
  const sentry = createServer(async (request, response) => {
    const items = (await text(request)).trim().split("\n").map(JSON.parse);
    events.push(...items.filter(({ exception }) => exception));
    response.end("{}");
  });
  await once(sentry.listen(0, "127.0.0.1"), "listening");
  context.after(() => sentry.close());
  const env = { SENTRY_DSN: `http://key@127.0.0.1:${sentry.address().port}/1`, http_proxy: "", https_proxy: "" };
  const { app, child, exited } = start(context, work("sentry-tasks.js"), env);
  const fail = async (task, input) => {
    const run = await app.remote(task).submit(input);
    await assert.rejects(run.result());
    return run.id;
  };
  const [ann, bob] = await Promise.all([fail("pay", "ann"), fail("pay", "bob")]);
  const shared = [await fail("shared"), await fail("shared")];
  await app.remote("caught").run();
  const own = await fail("own");
  const hook = await fail("hook", "joe");
  const isolated = await fail("isolated", "eve");
  child.kill("SIGTERM");
  await exited;
  const summary = ({ tags, exception, user }) =>
    [
      tags["flowfabric.run_id"],
      tags["flowfabric.task"],
      tags["flowfabric.step"],
      exception.values.at(-1).type,
      user?.id,
    ]
      .filter(Boolean)
      .join(" ");
  const expected = [
    `${ann} pay charge RangeError ann`,
    `${bob} pay charge RangeError bob`,
    ...shared.map((id) => `${id} shared TypeError`),
    `${own} own SyntaxError`,
    `${hook} hook StepFailed joe`,
    `${isolated} isolated charge RangeError eve`,
  ];
  assert.deepEqual(events.map(summary).sort(), expected.sort());
});

test("Pino and winston records have the run ID, and captureLogs copies them and console output", async (context) => {
  const program = start(context, work("logging-tasks.js"));
  const logOf = async (task) => {
    const run = await program.app.remote(task).submit();
    await run.result();
    const options = { cwd: program.folder, encoding: "utf8" };
    return [run.id, execFileSync(process.env.FF, ["--url", "sqlite:app.db", "logs", run.id], options)];
  };
  const lines = "before the wait\nfrom console { a: 1 }\nfrom pino 2\ninfo: from winston\n";
  const [id, log] = await logOf("captured");
  assert.equal(log, lines);
  assert.equal((await logOf("isolated"))[1], lines);
  assert.equal((await logOf("private"))[1], "");
  program.child.kill("SIGTERM");
  await program.exited;
  const records = program.output.split("\n").flatMap((line) => (line.startsWith("{") ? JSON.parse(line) : []));
  const summary = ({ msg, message, task, step }) => [msg ?? message, task, step];
  assert.deepEqual(
    records
      .filter(({ run_id }) => run_id === id)
      .map(summary)
      .sort(),
    [
      ["from pino 2", "captured", "write"],
      ["from winston", "captured", "write"],
    ],
  );
  assert.deepEqual(summary(records[0]), ["outside", undefined, undefined]);
  assert.equal(program.output.split("from console").length, 4);
});

for (const ending of ["shutdown hooks", "no shutdown hooks", "close"]) {
  test(`a NestJS application finishes its running step: ${ending}`, async (context) => {
    const program = start(context, [resolve("nest-main.js"), ending]);
    const run = await program.app.remote("slow").submit();
    await until(() => existsSync(join(program.folder, "started")));
    if (ending === "close") program.child.stdin.end();
    else program.child.kill("SIGTERM");
    await setTimeout(1000); // time for a wrong shutdown to close the database
    writeFileSync(join(program.folder, "go"), "");
    assert.deepEqual(await program.exited, ending === "close" ? [0, null] : [null, "SIGTERM"], program.output);
    assert.equal((await run.describe()).status, "completed");
    assert.equal(await run.result(), "the database is open");
    assert.equal(program.output.includes("database closed"), ending !== "no shutdown hooks");
  });
}
