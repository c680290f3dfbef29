import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync } from "node:fs";
import { rm } from "node:fs/promises";
import { createServer, type IncomingMessage } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import type { TestContext } from "node:test";
import { setTimeout } from "node:timers/promises";
import { App, type AppOptions, type Run, TestApp } from "flowfabric";

export async function until(condition: () => unknown): Promise<void> {
  const deadline = Date.now() + 600_000;
  while (!(await condition())) {
    if (Date.now() > deadline) throw new Error(`still false: ${String(condition)}`);
    await setTimeout(20);
  }
}

export const reaches = (run: Run, status: string) => until(async () => (await run.describe()).status === status);

export const stepStatuses = async (run: Run) =>
  Object.fromEntries((await run.steps()).map(({ name, status }) => [name, status]));

export const stepReaches = (run: Run, name: string, status: string) =>
  until(async () => (await stepStatuses(run))[name] === status);

export async function collect<T>(items: AsyncIterable<T>): Promise<T[]> {
  const all = [];
  for await (const item of items) all.push(item);
  return all;
}

export function gate(): { opened: Promise<void>; open: () => void } {
  let open!: () => void;
  const opened = new Promise<void>((resolve) => (open = resolve));
  return { opened, open };
}

export function temporaryFolder(context: TestContext): string {
  const folder = mkdtempSync(join(tmpdir(), "flowfabric-test-"));
  // A server that is still stopping can create a file while the folder is being removed.
  const isRemoved = () =>
    rm(folder, { recursive: true, force: true }).then(
      () => true,
      (error: NodeJS.ErrnoException) => (error.code === "ENOTEMPTY" ? false : Promise.reject(error)),
    );
  context.after(() => until(isRemoved));
  return folder;
}

/** Starts a program that is killed at the end of the test. */
export function start(context: TestContext, program: string, words: string[], env: object = {}) {
  const child = spawn(program, words, { env: { ...process.env, ...env }, stdio: ["pipe", "pipe", "inherit"] });
  const lines: string[] = [];
  createInterface(child.stdout).on("line", (line) => lines.push(line));
  context.after(() => child.kill("SIGKILL"));
  const exited = once(child, "close") as Promise<[number | null, string | null]>;
  return { child, lines, exited, prints: (line: string) => until(() => lines.includes(line)) };
}

/** Runs an ES module in which `app` is an App on the given store. */
export function startNode(context: TestContext, store: string, source: string) {
  const head = `import { App } from "flowfabric"; const app = new App(process.env.STORE);`;
  return start(context, process.execPath, ["--input-type=module", "-e", head + source], { STORE: store });
}

/** Returns the URL of a server that replies with the result of `forward`. The signal aborts when the client hangs up. */
export async function startProxy(forward: (request: IncomingMessage, signal: AbortSignal) => Promise<string>) {
  const proxy = createServer((incoming, outgoing) => {
    const closed = new AbortController();
    outgoing.on("close", () => closed.abort());
    forward(incoming, closed.signal).then(
      (reply) => outgoing.end(reply),
      () => outgoing.destroy(),
    );
  });
  await once(proxy.listen(0, "127.0.0.1").unref(), "listening");
  return `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`;
}

/** An app on an in-memory store with a test clock. Tasks can be defined after it has started. */
export async function startApp(context: TestContext, options: AppOptions = {}) {
  const warnings: string[] = [];
  const app = new App("unused.db", { logger: { warn: (text) => warnings.push(text) }, ...options });
  const clock = await TestApp.start(app);
  context.after(() => clock.close());
  return { app, clock, warnings };
}
