// `flowfabric work`: checks the command line and starts the supervisor.

import { parseArgs } from "node:util";
import { findModule } from "../app-module.js";
import { BadValue } from "../client/errors.js";
import { checkCount, type Duration } from "../client/values.js";
import { healthAddress } from "../runtime/probes.js";
import type { MemorySize } from "../runtime/recycling.js";
import { workerSettings } from "../worker.js";
import { type Command, UsageError } from "./command.js";
import { Supervisor, type WorkPlan } from "./supervisor.js";

const HELP = `Usage: flowfabric work MODULE[:EXPORT] [options]

Runs workers for the tasks of an app, until SIGTERM or Ctrl-C. A worker process that exits or freezes is replaced.

MODULE is a JavaScript or TypeScript file that exports an App as "app" or as its default export. TypeScript is loaded
with tsx if your project has it, and otherwise by the runtime.

Options:
  --concurrency N                concurrent runs per process, including isolated ones (default: 100)
  --processes N                  worker processes; use one per core for CPU-bound tasks (default: 1)
  --queue QUEUE, --queues QUEUE  take runs only from this queue; repeat the option or separate names with commas
                                 (default: the queues of the app's tasks)
  --lease DURATION               how long after a crash other workers can take over the runs (default: 15s)
  --grace DURATION               how long active runs get to finish after SIGTERM (default: 30s)
  --use-full-grace               if no other worker can take a run, keep starting its steps until --grace ends
  --exit-when-idle DURATION      exit with status 0 after this long without a run
  --health-addr HOST:PORT        serve the probes /healthz and /readyz (default: FF_WORKER_HEALTH_ADDR, or none)
  --max-runs-per-process N       replace a worker process or an isolated process after this many invocations
  --max-memory-per-process SIZE  replace a process once its resident memory reaches this size, such as 500MB
  --reload, --no-reload          restart when a source file changes (default: on if stderr is a terminal)
  --console                      serve the web console and print its URL
  -h, --help                     show this help

Examples:
  npx flowfabric work src/tasks.ts --console
  npx flowfabric work dist/tasks.js:billing --processes 4 --max-memory-per-process 1GB`;

const FLAGS = {
  concurrency: { type: "string" },
  processes: { type: "string" },
  queue: { type: "string", multiple: true },
  queues: { type: "string", multiple: true },
  lease: { type: "string" },
  grace: { type: "string" },
  "use-full-grace": { type: "boolean" },
  "exit-when-idle": { type: "string" },
  "health-addr": { type: "string" },
  "max-runs-per-process": { type: "string" },
  "max-memory-per-process": { type: "string" },
  reload: { type: "boolean" },
  "no-reload": { type: "boolean" },
  console: { type: "boolean" },
} as const;

export const work: Command = {
  summary: "run workers for the tasks of an app",
  help: HELP,
  run: async (words) => await new Supervisor(planWork(words)).run(),
};

function planWork(words: string[]): WorkPlan {
  const { values, positionals } = parse(words);
  const [name, surplus] = positionals;
  if (!name) throw new UsageError("MODULE is missing. Use a command such as flowfabric work src/tasks.ts.");
  if (surplus) throw new UsageError(`unexpected argument "${surplus}". Name only one module.`);
  const options = {
    concurrency: integer(values.concurrency),
    queues: [...(values.queue ?? []), ...(values.queues ?? [])].join().split(",").filter(Boolean),
    lease: values.lease as Duration | undefined,
    grace: values.grace as Duration | undefined,
    useFullGrace: values["use-full-grace"],
    exitWhenIdle: values["exit-when-idle"] as Duration | undefined,
    maxRunsPerProcess: integer(values["max-runs-per-process"]),
    maxMemoryPerProcess: values["max-memory-per-process"] as MemorySize | undefined,
  };
  const { graceMs } = withFlagNames(() => workerSettings(options));
  const processes = withFlagNames(() => checkCount(integer(values.processes ?? "1"), "processes", 1, 1000));
  const reload = !values["no-reload"] && (values.reload ?? process.stderr.isTTY ?? false);
  const health = withFlagNames(() => healthAddress(values["health-addr"]));
  const job = { module: findModule(name), options, reload, console: values.console, reportsStates: Boolean(health) };
  return { job, processes, graceMs, health };
}

function parse(args: string[]) {
  try {
    return parseArgs({ args, options: FLAGS, allowPositionals: true });
  } catch (error) {
    throw new UsageError((error as Error).message.replace(/\. To specify a positional.*/s, "."));
  }
}

/** Any other string is passed on, so that the option's own check shows it in the error. */
function integer(text: string | undefined): number | undefined {
  return /^\d+$/.test(text ?? "") ? Number(text) : (text as undefined);
}

function withFlagNames<T>(check: () => T): T {
  try {
    return check();
  } catch (error) {
    if (!(error instanceof BadValue)) throw error;
    const flag = `--${error.field.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)}`;
    throw new UsageError(error.message.replace(error.field, flag).replace(/\b(milliseconds|bytes) or /, ""));
  }
}
