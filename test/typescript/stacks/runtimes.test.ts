// One workflow on each runtime, through a blocked event loop, a killed worker and a graceful shutdown.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { describe, test, type TestContext } from "node:test";
import { setTimeout } from "node:timers/promises";
import { promisify } from "node:util";
import { newFolder, Process, startServer, until } from "./processes.js";

const BUN = resolve(`node_modules/@oven/bun-linux-${process.arch === "arm64" ? "aarch64" : "x64"}/bin/bun`);
const DENO = resolve(`node_modules/@deno/linux-${process.arch}-glibc/deno`);
const CLI = resolve("node_modules/flowfabric/dist/cjs/cli/main.js");

type Runtime = { command: string[]; path: (program: string) => string };
const compiled = (program: string) => resolve(`out/programs/${program}.js`);
const source = (program: string) => resolve(`programs/${program}.ts`);

const RUNTIMES: Record<string, Runtime> = {
  Node: { command: [process.execPath], path: compiled },
  tsx: { command: [resolve("node_modules/.bin/tsx")], path: source },
  Bun: { command: [BUN, "--no-install"], path: source },
  Deno: { command: [DENO, "run", "--allow-all", "--cached-only", "--sloppy-imports"], path: source },
};

const ENVIRONMENT = {
  FLOWFABRIC_SERVER: undefined, // the SDK must find the server in the platform's package
  NO_COLOR: "1",
  DO_NOT_TRACK: "1",
  BUN_RUNTIME_TRANSPILER_CACHE_PATH: "0",
  DENO_NO_UPDATE_CHECK: "1",
  DENO_DIR: resolve("work/deno"),
};

async function leaseExpiry(store: string, runId: string): Promise<string | undefined> {
  const words = ["--url", store.replace(/^\//, "sqlite:/"), "call", "describe_execution", `execution_id=${runId}`];
  const { stdout } = await promisify(execFile)(process.env.FF!, words);
  return /"(?:lease_)?expires_at": ?(\d+)/.exec(stdout)?.[1];
}

async function shipOrder(context: TestContext, { command, path }: Runtime, isEmbedded: boolean): Promise<void> {
  const folder = newFolder();
  const store = isEmbedded ? join(folder, "shop.db") : await startServer(context, folder);
  const start = (...words: string[]) =>
    new Process(context, [...command, ...words], folder, { ...ENVIRONMENT, STORE: store });

  const customer = start(path("customer"));
  const runId = await customer.prints(/^(\d+\.[\da-f-]{36})$/);
  const first = start(path("worker"));
  await first.prints(/^packing$/);
  const expiry = await until("the run has a lease", () => leaseExpiry(store, runId));
  await until("the blocked worker renews its lease", async () => {
    await setTimeout(500);
    return Number(await leaseExpiry(store, runId)) > Number(expiry);
  });
  first.killGroup();
  await first.ends();

  writeFileSync(join(folder, "packed"), "");
  const second = isEmbedded ? start(path("worker")) : start(CLI, "work", path("shop"), "--grace", "1h");
  // The signal bypasses tsx's launcher, which kills a child that takes more than 30 ms to acknowledge it.
  const stopped = await second.prints(isEmbedded ? /^shipping in process (\d+)/ : /^shipping in process \d+ of (\d+)/);
  process.kill(Number(stopped), "SIGTERM");
  await setTimeout(1500); // a worker that skips its grace period ends in this time
  writeFileSync(join(folder, "shipped"), "");
  await second.prints(isEmbedded ? /^stopped$/ : /^shipped$/);
  assert.equal(await second.ends(), 0, second.lines.join("\n"));

  assert.equal(await customer.ends(), 0, customer.lines.join("\n"));
  const outcome = { events: ["packing", "ready"], result: { receipt: "receipt-1", weights: [3, 6] } };
  assert.deepEqual(JSON.parse(await customer.prints(/^(\{.*)/)), outcome);
  const effects = [...first.lines, ...second.lines].filter((line) => /^(charged|shipped)$/.test(line));
  assert.deepEqual(effects, ["charged", "shipped"]);
}

describe("a workflow", { concurrency: 3 }, () => {
  for (const [name, runtime] of Object.entries(RUNTIMES)) {
    test(`on ${name}, with a file`, (context) => shipOrder(context, runtime, true));
    test(`on ${name}, with a server and flowfabric work`, (context) => shipOrder(context, runtime, false));
  }
});
