// The program of one worker process under `flowfabric work`.

import { importApp } from "../app-module.js";
import type { App } from "../app.js";
import { FlowFabricError } from "../client/errors.js";
import { flushSentry } from "../sentry.js";
import type { Server } from "../server.js";
import { SUPERVISED, type Worker } from "../worker.js";
import { say } from "./command.js";
import { CONFIG_STATUS, type Job, type Order, type Report } from "./messages.js";
import { reportLoadedFiles } from "./sources.js";

const EXIT_DELAY_MS = 1000;

const job = JSON.parse(process.argv.splice(2)[0]!) as Job;
let worker: Worker | undefined;

function report(message: Report): void {
  if (process.connected) process.send?.(message, () => undefined);
}

function stop(graceMs?: number): void {
  if (worker) void worker.stop({ grace: graceMs });
  else process.exit(0);
}

async function main(): Promise<void> {
  if (job.reload && !reportLoadedFiles((file, modified) => report({ type: "source", file, modified }))) {
    report({ type: "source" });
  }
  const app = (await importApp(job.module)) as App;
  const onRetire = (reason: string) => report({ type: "retiring", reason });
  worker = await app.worker({
    ...job.options,
    module: job.module.name,
    handleSignals: false,
    [SUPERVISED]: { onRetire, onIdle: () => report({ type: "idle" }), reportsStates: job.reportsStates },
  });
  const { url, store } = app.connection.transport as Server;
  const consoleUrl = job.console ? await app.consoleUrl() : undefined;
  report({ type: "started", tasks: worker.tasks, consoleUrl, embedded: url ? undefined : { store, env: process.env } });
  await worker.stopped;
  await app.close();
  await flushSentry();
  // Output and telemetry can be flushed, but the program's own pools and timers don't keep the process alive.
  process.channel?.unref();
  setTimeout(() => process.exit(0), EXIT_DELAY_MS).unref();
}

process.on("message", (order: Order) => order.type === "stop" && stop(order.graceMs));
for (const event of ["SIGTERM", "SIGINT", "disconnect"]) process.on(event, () => stop());

main().catch((error: unknown) => {
  const isConfig = error instanceof FlowFabricError && ["module", "store"].includes(error.field);
  if (error instanceof FlowFabricError) say(error.message);
  else console.error(error);
  process.stderr.write("", () => process.exit(isConfig ? CONFIG_STATUS : 1));
});
