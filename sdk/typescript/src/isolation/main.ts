// The program of an isolated process. It imports the app, whose own copy of the SDK then executes the runs.

import { writeSync } from "node:fs";
import { inspect } from "node:util";
import { Worker as Thread } from "node:worker_threads";
import { importApp } from "../app-module.js";
import type { App } from "../app.js";
import { FlowFabricError } from "../client/errors.js";
import { flushSentry } from "../sentry.js";
import { stringifyJson } from "../client/json.js";
import { IS_IMPORTING, type Report, REPORT_FD, type Terms } from "./messages.js";
import { killTree } from "./process-tree.js";

const terms = JSON.parse(process.argv.splice(2)[0]!) as Terms;
const watchdog = new Thread(require.resolve("./watchdog.js"), { workerData: terms.workerPid, execArgv: [], env: {} });

function report(message: Report): void {
  const line = Buffer.from(`${stringifyJson(message)}\n`);
  for (let written = 0; written < line.length;) {
    try {
      written += writeSync(REPORT_FD, line, written);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "EAGAIN") return killTree(process.pid); // the worker has died
    }
  }
}

async function main(): Promise<void> {
  Reflect.set(globalThis, IS_IMPORTING, true);
  const app = (await importApp(terms.module)) as App;
  Reflect.deleteProperty(globalThis, IS_IMPORTING);
  await app.serveIsolated({ terms, report, share: (page) => watchdog.postMessage(page) });
  await flushSentry();
  process.exit(0);
}

process.on("disconnect", () => killTree(process.pid));
// systemd signals every process of a service, and the worker decides when to stop.
process.on("SIGTERM", () => undefined);

main().catch((error: unknown) => {
  report({ type: "failed", reason: error instanceof FlowFabricError ? error.message : inspect(error) });
  process.exit(1);
});
