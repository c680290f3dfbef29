// Runs Vitest on the testing guide's example, and on a suite that checks how tests are isolated.

import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { test } from "node:test";

const SUITE = `
import { App, Client } from "flowfabric";
import { fixtures } from "flowfabric/vitest";
import { test as base, expect } from "vitest";

const app = new App("real.db");
const client = new Client("http://127.0.0.1:1");
const greet = app.task("greet", (task, name: string) => "hello " + name);
const test = base.extend(fixtures(app, { now: new Date("2030-01-01"), clients: [client] }));

test("fails after using a key", async ({ flowfabric }) => {
  await greet.run("Ada", { key: "one" });
  await flowfabric.advance("1d");
  throw new Error("on purpose");
});
test("has a new store without naming the fixture", async () => {
  expect(await greet.run("Bob", { key: "one" })).toBe("hello Bob");
});
test("has a new clock", async ({ flowfabric }) => expect(await flowfabric.now()).toEqual(new Date("2030-01-01")));
test("redirects the client", async () => expect(await client.remote("greet").run("Eve")).toBe("hello Eve"));
test.concurrent("first", async () => {});
test.concurrent("second", async () => {});
`;

/** The fakes are installed before the SDK is loaded, or just before the worker starts. */
const fakeTimersSuite = (isEarly: boolean) => `
import { expect, test, vi } from "vitest";

if (${isEarly}) vi.useFakeTimers();
const { App, TestApp } = await import("flowfabric");

test("runs under fake timers", async () => {
  vi.useFakeTimers();
  const app = new App("real.db", { logger: { warn() {} } });
  const job = app.task("job", async (task) => {
    const hanging = task.step("hang", () => new Promise(() => {}), { timeout: 20 });
    const timedOut = await hanging.catch((error) => error.errorType);
    await task.sleep("nap", "1h");
    return [timedOut, await task.step("count", () => vi.getTimerCount())];
  });
  const store = await TestApp.start(app);
  const run = await job.submit();
  await store.advance("2h");
  expect(await run.result()).toEqual(["TimeoutError", 0]);
  await store.close();
});
`;

type Report = { testResults: { assertionResults: { title: string; status: string; failureMessages: string[] }[] }[] };

test("the Vitest fixture gives each test its own store and clock, and fake timers stop no worker", (context) => {
  const root = resolve(mkdtempSync("out/vitest-")); // inside the package, where `flowfabric` and `vitest` resolve
  context.after(() => rmSync(root, { recursive: true }));
  const guide = readFileSync(join(process.env.SOURCE_DIR ?? "../..", "doc/guides/testing.md"), "utf8");
  writeFileSync(join(root, "reminder.test.ts"), /\/\/ reminder\.test\.ts\n.*?(?=```)/s.exec(guide)![0]);
  writeFileSync(join(root, "isolation.test.ts"), SUITE);
  for (const isEarly of [true, false]) writeFileSync(join(root, `timers-${isEarly}.test.ts`), fakeTimersSuite(isEarly));
  // Vitest leaves an installed package to Node. This copy is not in node_modules, so it has to be listed.
  const settings = "testTimeout: 600_000, hookTimeout: 600_000, server: { deps: { external: [/dist\\/cjs/] } }";
  writeFileSync(join(root, "vitest.config.js"), `export default { test: { ${settings} } };`);

  const command = [resolve("node_modules/vitest/vitest.mjs"), "run", "--reporter=json", "--outputFile=report.json"];
  spawnSync(process.execPath, command, { cwd: root, stdio: ["ignore", "ignore", "inherit"] });
  const report = JSON.parse(readFileSync(join(root, "report.json"), "utf8")) as Report;
  const results = report.testResults.flatMap((file) => file.assertionResults);
  const failed = results.filter(({ status }) => status !== "passed");
  const failures = failed.map(({ title, failureMessages }) => `${title}: ${failureMessages[0]?.split("\n")[0]}`);
  assert.match(failures.join("\n"), /^fails after using a key: .*on purpose\nsecond: .*another test is using it.*$/);
  assert.equal(results.length, 9);
  assert.doesNotMatch(readdirSync(root).join(), /\.db/);
});
