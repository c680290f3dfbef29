// `flowfabric check` and `flowfabric debug`. The app is loaded in a child process, which may need a TypeScript loader.

import { fork } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { parseArgs, type ParseArgsConfig } from "node:util";
import { type AppModule, findModule, runtimeOptions } from "../app-module.js";
import { TIME_LIMIT_MS } from "../check/checker.js";
import { FlowFabricError } from "../client/errors.js";
import { type Command, say, UsageError } from "./command.js";

/** With `run`, it is a job for `debug`. */
export type CheckJob = {
  module: AppModule;
  task?: string;
  run?: string;
  limit?: number;
  json?: boolean;
  blocking: string[];
};
export type CheckReport = { replaying?: string; status?: number; output?: string };

const BLOCKED_MS = TIME_LIMIT_MS + 2000;
const NOTES = `No step function is called and nothing is written, but code outside steps does run. The exit status is 0 if every run
is ok, 1 if one is not, and 2 if the runs could not be checked. MODULE is as for "flowfabric work".`;

export const check: Command = {
  summary: "list the unfinished runs that the local code would break",
  help: `Usage: flowfabric check MODULE[:EXPORT] [options]

Replays the started, unfinished runs on the local code, and lists whether it can resume them.

${NOTES}

Options:
  --task TASK  select only runs of this task
  --limit N    most runs to check, newest first (default: 1000)
  --json       print the results as a JSON array
  -h, --help   show this help`,
  async run(words) {
    const flags = { task: { type: "string" }, limit: { type: "string" }, json: { type: "boolean" } } as const;
    const { values, positionals } = parse(words, flags, ["MODULE"]);
    const { task, json, limit = "1000" } = values;
    if (!/^[1-9]\d*$/.test(limit)) throw new UsageError(`--limit expects an integer of 1 or more, got "${limit}"`);
    return await runJob(positionals[0]!, { task, json, limit: Number(limit), blocking: [] });
  },
};

export const debug: Command = {
  summary: "replay one run and print each step",
  help: `Usage: flowfabric debug MODULE[:EXPORT] RUN [options]

Replays one run with no time limit, and prints each step. RUN is the ID or key of a run in any status.

${NOTES}

Options:
  --task TASK     select only runs of this task
  --inspect PORT  wait for a debugger on this port of 127.0.0.1, such as 9229
  -h, --help      show this help`,
  async run(words) {
    const flags = { task: { type: "string" }, inspect: { type: "string" } } as const;
    const { values, positionals } = parse(words, flags, ["MODULE", "RUN"]);
    const { task, inspect } = values;
    if (!/^\d{1,5}$/.test(inspect ?? "0")) throw new UsageError(`--inspect expects a port, got "${inspect}"`);
    const options = inspect ? [`--inspect-brk=127.0.0.1:${inspect}`] : [];
    return await runJob(positionals[0]!, { task, run: positionals[1], blocking: [] }, options);
  },
};

function parse<Flags extends ParseArgsConfig["options"]>(args: string[], options: Flags, expected: string[]) {
  try {
    const parsed = parseArgs({ args, options, allowPositionals: true });
    if (parsed.positionals.length === expected.length) return parsed;
  } catch (error) {
    throw new UsageError((error as Error).message.replace(/\. To specify a positional.*/s, "."));
  }
  throw new UsageError(`expected ${expected.join(" and ")}`);
}

async function runJob(name: string, job: Omit<CheckJob, "module">, options: string[] = []): Promise<number> {
  try {
    const module = findModule(name);
    return await runProcess({ ...job, module }, [...runtimeOptions(module), ...options]);
  } catch (error) {
    if (!(error instanceof FlowFabricError)) throw error;
    say(error.message);
    return 2;
  }
}

/** JavaScript cannot interrupt an endless loop, so the check starts over in a new process, without that run. */
async function runProcess(job: CheckJob, execArgv: string[]): Promise<number> {
  const stdout = job.run === undefined ? 2 : 1; // the app's own output must not corrupt the JSON
  const program = join(__dirname, "check-process.js");
  const child = fork(program, [JSON.stringify(job)], { execArgv, stdio: [0, stdout, 2, "ipc"] });
  let last: CheckReport = {};
  let timer: NodeJS.Timeout | undefined;
  child.on("message", (report: CheckReport) => {
    last = report;
    clearTimeout(timer);
    if (report.replaying) timer = setTimeout(() => child.kill("SIGKILL"), BLOCKED_MS);
  });
  await once(child, "close");
  clearTimeout(timer);
  if (child.killed && last.replaying)
    return runProcess({ ...job, blocking: [...job.blocking, last.replaying] }, execArgv);
  if (last.status === undefined) say(`the app exited${last.replaying ? ` in run ${last.replaying}` : " early"}`);
  if (last.output) console.log(last.output);
  return last.status ?? 2;
}
