// Each idiom has the same result and effects when it is undisturbed, suspended before every call, or killed.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { createInterface } from "node:readline";
import { test } from "node:test";
import { App } from "flowfabric";
import { IDIOMS } from "./idioms.mjs";
import { until, version } from "./support.mjs";

const folder = mkdtempSync(`${tmpdir()}/ff-idioms-`);
const app = new App(`${folder}/store.db`);
const ledger = [];
const effectsOf = ({ id }) => ledger.filter(({ run }) => run === id).map(({ effect }) => effect);

/** Returns a function that kills the worker. */
function startWorker(...words) {
  const child = spawn(process.execPath, ["worker.mjs", `${folder}/store.db`, ...words], {
    stdio: ["ignore", "pipe", 2],
  });
  const closed = once(child, "close");
  createInterface(child.stdout).on("line", (line) => ledger.push(JSON.parse(line)));
  return () => (child.kill("SIGKILL"), closed);
}

async function reviewUntilOver(run) {
  await until(async () => {
    const { approvals = [], status, finishedAt } = await run.describe();
    if (status === "awaiting_signal") await run.signal("resume");
    for (const { name } of approvals)
      await run[name.endsWith("2") ? "reject" : "approve"](name, { comment: "Too old." });
    return finishedAt || effectsOf(run).includes("stalled");
  });
}

async function check({ replies, result, effects }, { way, run }) {
  const actual = await run.result().catch((error) => `failed: ${error.message}`);
  (result instanceof RegExp ? assert.match : assert.deepEqual)(actual, result);
  const kind = (effect) => (["invoked", "stalled"].includes(effect) ? effect : "work");
  const { invoked, stalled = [], work } = Object.groupBy(effectsOf(run), kind);
  assert.deepEqual(work.sort(), [...replies.map((_, turn) => `model ${turn}`), ...effects]);
  const warnings = ledger.filter(({ warning }) => warning?.includes(run.id) && !warning.includes(" failed: "));
  assert.deepEqual(warnings, []);
  assert.equal(stalled.length, way === "killed" ? 1 : 0);
  if (way === "suspended") assert.ok(invoked.length > replies.length);
  const { events } = (await Array.fromAsync(run.watch())).at(-1);
  return events.map(({ step, key, value }) => [step, key, value]);
}

test(`the idioms of AI SDK ${version}`, async (context) => {
  const cases = [];
  for (const name of IDIOMS.keys()) {
    for (const way of ["undisturbed", "suspended", "killed"]) {
      cases.push({ name, way, run: await app.remote("idiom").submit({ name, way }) });
    }
  }
  assert.ok(cases.length > 0);
  let kill = startWorker("stall");
  context.after(async () => {
    await kill();
    await app.close();
    rmSync(folder, { recursive: true, maxRetries: 10 });
  });
  for (const { run } of cases) await reviewUntilOver(run);
  await kill();
  kill = startWorker();
  for (const { run } of cases) await until(async () => (await run.describe()).finishedAt);
  await kill();

  await context.test("the names, keys and stream items are the released ones", async () => {
    const { run } = cases.find(({ name }) => name === "an approval while streaming");
    assert.deepEqual((await run.steps()).map(({ name, key = "" }) => `${name}|${key}`).sort(), [
      "agent.check.refund|1.1.refund1",
      "agent.check.refund|1.1.refund2",
      "agent.model|1.1",
      "agent.model|1.2",
      "agent.refund:1.1.refund1|",
      "agent.refund:1.1.refund2|",
      "agent.tool.refund|1.1.refund1",
      "charge tokens|agent:1.1",
      "charge tokens|agent:1.2",
    ]);
    assert.equal((await Array.fromAsync(run.stream(), ({ value }) => value)).join(""), await run.result());
  });
  for (const [name, idiom] of IDIOMS) {
    await context.test(name, async () => {
      const streams = await Promise.all(cases.filter((one) => one.name === name).map((one) => check(idiom, one)));
      assert.deepEqual(streams, Array(3).fill(streams[0]));
    });
  }
});
