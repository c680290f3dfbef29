// Creates, deletes and lists schedules at run time.

import type { Connection } from "./connection.js";
import { packFor, type TaskSpec } from "./contract.js";
import { BadValue, FlowFabricError } from "./errors.js";
import { childFields, runPolicy } from "./handle.js";
import { limitPointers } from "./limit-keys.js";
import type { RunOptions } from "./run-options.js";
import { epochMs } from "./start-window.js";
import { restore } from "./stored-values.js";
import { checkOptions, checkText, type Duration, durationText, validate, withField } from "./values.js";

/** Options of `app.schedule`. The runs follow the task's current definition in everything that you don't set here. */
export interface ScheduleOptions extends Pick<
  RunOptions,
  "queue" | "priority" | "tags" | "limits" | "extraLimits" | "share" | "subject" | "retries"
> {
  /** The IANA time zone of the expression. Defaults to UTC. */
  zone?: string;
  /** What to do if the previous run is unfinished. Defaults to `"skip"`. */
  overlap?: "skip" | "queue" | "allow" | "cancel";
  /** Which times to catch up on after no server was running. Defaults to `"latest"`. */
  missed?: "latest" | "all" | "none";
  /** Delays each run by up to this duration. */
  jitter?: Duration;
  /** No earlier time fires. */
  startAt?: Date;
  /** No later time fires. The schedule then stays listed, without `nextAt`. */
  endAt?: Date;
  /** Each run times out unless it starts within this duration. */
  expires?: Duration;
}

/** A schedule, as `app.schedules` lists it. */
export interface ScheduleDescription {
  name: string;
  cron: string;
  zone: string;
  task: string;
  paused: boolean;
  /** When the next run starts, including its jitter. */
  nextAt?: Date;
}

type WireSchedule = { name: string; expression: string; zone?: string; execution_kind?: string };
type Page = { schedules: (WireSchedule & { paused_at?: number; next_at?: number })[]; next_cursor?: string };

const OPTIONS_OF_RUNS = [
  "queue",
  "priority",
  "tags",
  "limits",
  "extraLimits",
  "share",
  "subject",
  "retries",
  "expires",
];
const OPTIONS = [...OPTIONS_OF_RUNS, "zone", "overlap", "missed", "jitter", "startAt", "endAt"];

export async function putSchedule(
  connection: Connection,
  { name, cron, spec, input }: { name: string; cron: string; spec: TaskSpec; input: unknown },
  options: ScheduleOptions,
): Promise<void> {
  checkText(name, "name", 1, 256);
  checkOptions(options, OPTIONS);
  const packed = packFor(spec, input, "input");
  if (spec.input) await validate(spec.input, restore(packed, "input"), "input");
  const { task, queue, priority, tags, limits, extra_limits, share } = childFields(spec, input, options);
  const { zone, overlap, missed } = options;
  const { expires, retries } = options;
  if (typeof expires === "object")
    throw new BadValue("expires", "a schedule needs a duration", 'use a value such as "10m"');
  const own = runPolicy({ expires, retries });
  const policy = limits === undefined && share === undefined ? own : { ...own, limits, share };
  const bounds = { start_at: checkBound(options.startAt, "startAt"), end_at: checkBound(options.endAt, "endAt") };
  const timing = { cron, ...bounds, zone, overlap, missed, jitter: durationText(options.jitter, "jitter") };
  const { json, types } = await connection.keys.encrypt(packed, limitPointers(spec));
  const fields = { name, ...timing, task, queue, priority, tags, policy, extra_limits, input_types: types };
  const body = withField(JSON.stringify(fields), "input", json);
  await connection.call({ path: "/v1/schedule", body }).catch(throwAsBadValue);
}

export async function deleteSchedule(connection: Connection, name: string): Promise<boolean> {
  checkText(name, "name", 1, 256);
  return (await connection.post<{ deleted: boolean }>("/v1/unschedule", { name }).catch(throwAsBadValue)).deleted;
}

export async function* listSchedules(connection: Connection, task?: string): AsyncGenerator<ScheduleDescription> {
  if (task !== undefined) checkText(task, "task", 1, 256);
  let cursor: string | undefined;
  do {
    const page = await connection.post<Page>("/v1/ops/list_schedules", { namespace: "", task, cursor, limit: 500 });
    for (const { name, expression: cron, zone, execution_kind = "", paused_at, next_at } of page.schedules) {
      const nextAt = next_at ? new Date(next_at) : undefined;
      yield { name, cron, zone: zone || "UTC", task: execution_kind, paused: !!paused_at, nextAt };
    }
    cursor = page.next_cursor;
  } while (cursor);
}

function checkBound(time: Date | undefined, field: string): Date | undefined {
  return time === undefined ? undefined : new Date(epochMs(time, field));
}

function throwAsBadValue(error: unknown): never {
  if (!(error instanceof FlowFabricError) || error.code !== "invalid_input") throw error;
  throw new BadValue(error.field, error.message.replace(`${error.field}: `, ""), "");
}
