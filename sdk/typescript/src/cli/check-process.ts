// The program that loads the app for `flowfabric check` and `flowfabric debug`.

import { importApp } from "../app-module.js";
import type { App } from "../app.js";
import type { Checker } from "../check/checker.js";
import type { Replay } from "../check/replay.js";
import { labelOf, resultOf } from "../check/verdicts.js";
import { FlowFabricError } from "../client/errors.js";
import { stringifyJson } from "../client/json.js";
import { describeError } from "../runtime/failure.js";
import type { SavedStep } from "../runtime/history.js";
import { readValue } from "../runtime/protocol.js";
import type { CheckJob, CheckReport } from "./check.js";
import { say } from "./command.js";

const MAX_SHOWN = 200; // characters of a value

const job = JSON.parse(process.argv.splice(2)[0]!) as CheckJob;

/** Stored text must not control the terminal, or pass for a line of its own. */
function printable(text: string): string {
  const escape = (char: string) => (char === "\n" ? "\n  " : `\\x${char.charCodeAt(0).toString(16).padStart(2, "0")}`);
  return text.trimEnd().replace(/\p{Cc}/gu, escape);
}

const show = (text: string) => console.log(printable(text));
const shorten = (json = "") => (json.length > MAX_SHOWN ? `${json.slice(0, MAX_SHOWN)}…` : json);

function describeStep(replay: Replay, step: SavedStep): string {
  if (step.state === "absent") return `step ${labelOf(step)} is not saved`;
  const detail = step.state === "completed" ? shorten(step.json) : (step.error?.message?.split("\n")[0] ?? "");
  const takes = replay.reached.get(step)?.takes;
  const name = takes ? step.name.slice(takes.length + 1) : step.name;
  return `${takes ?? step.kind} ${labelOf({ ...step, name })} ${step.state} ${detail}`;
}

async function check(checker: Checker): Promise<CheckReport> {
  checker.blocking = job.blocking;
  checker.onReplay = (replaying) => process.send?.({ replaying });
  const results = await checker.check({ task: job.task, limit: job.limit });
  try {
    if (job.task === undefined) await checker.countUnstartedRuns();
  } catch (error) {
    // A warning must not change the exit status.
    say(printable(`could not look for runs of other tasks: ${describeError(error)}`));
  }
  for (const [task, count] of checker.undefinedTasks) {
    say(
      printable(`this app does not define the task "${task}", so at least ${count} of its runs could not be checked`),
    );
  }
  if (checker.isCutShort) say(`stopped at the limit of ${job.limit}, so older runs were not checked. Raise --limit.`);
  const verdicts = results.map(({ verdict }) => verdict).sort();
  const counts = [...new Set(verdicts)].map((one) => `${verdicts.filter((other) => other === one).length} ${one}`);
  const lines = results.map((one) => printable(`${one.verdict.padEnd(11)}  ${one.runId}  ${one.task}  ${one.message}`));
  return {
    output: job.json
      ? JSON.stringify(results, null, 2)
      : [...lines, counts.join(", ") || "No runs to check."].join("\n"),
    status: Number(verdicts.some((verdict) => verdict !== "ok")),
  };
}

async function debug(checker: Checker, run: string): Promise<CheckReport> {
  const replay = await checker.prepare(run, job.task);
  const { stored } = replay;
  show(`run ${stored.run} of ${stored.task} is ${stored.status}`);
  show(`input ${shorten(stringifyJson(readValue(stored, "input") ?? null))}`);
  replay.onStep = (step) => show(describeStep(replay, step));
  await replay.play();
  if (replay.thrown || replay.failure) show(`raised ${describeError(replay.thrown?.error ?? replay.failure)}`);
  else if (replay.outcome === "completed") show(`returned ${shorten(replay.result)}`);
  else if (replay.outcome === "continued") show(`continued as new with ${shorten(replay.result)}`);
  else for (const step of replay.reached.keys()) if (!step.seq) show(`stopped: ${describeStep(replay, step)}`);
  const { verdict, message } = resultOf(replay);
  show(`verdict: ${verdict}  ${verdict === "raises" ? "" : message}`);
  return { status: Number(verdict !== "ok") };
}

async function main(): Promise<CheckReport> {
  if (job.run !== undefined) {
    say("code outside steps runs during this replay, including its side effects. Step functions are not called.");
  }
  try {
    const checker = ((await importApp(job.module)) as App).checker();
    return await (job.run === undefined ? check(checker) : debug(checker, job.run));
  } catch (error) {
    if (error instanceof FlowFabricError) say(error.message);
    else console.error(error);
    return { status: 2 };
  }
}

// As in a worker, a branch that the handler left behind must not end the process.
process.on("unhandledRejection", (error) => say(printable(`unhandled rejection: ${describeError(error)}`)));
process.on("disconnect", () => process.exit(2));
void main().then((report) => process.stdout.write("", () => process.send?.(report, () => process.exit(0))));
