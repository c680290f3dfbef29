// Pauses and resumes queues, tasks and schedules.

import type { Connection } from "./connection.js";
import { BadValue } from "./errors.js";
import { checkOptions, checkText } from "./values.js";

/** One queue, task or schedule, for `pause`, `resume` and `isPaused`. */
export type PauseTarget = { queue: string } | { task: string | { readonly name: string } } | { schedule: string };

type Pausable = { paused_at?: number };

function readTarget(target: PauseTarget): { kind: string; name: string } {
  const entries = typeof target === "object" && target ? Object.entries<unknown>(target) : [];
  const given = entries.filter(([, value]) => value !== undefined);
  if (given.length !== 1) {
    throw new BadValue(
      "target",
      `expected one target, got ${given.length}`,
      "pass { queue }, { task } or { schedule }",
    );
  }
  checkOptions(target, ["queue", "task", "schedule"]);
  const [kind, value] = given[0]!;
  const name = (value as { name?: string } | null)?.name ?? (value as string);
  checkText(name, kind, 1, 256);
  return { kind, name };
}

export async function setPaused(connection: Connection, target: PauseTarget, isPaused: boolean): Promise<void> {
  const { kind, name } = readTarget(target);
  const state = isPaused ? "paused" : "active";
  if (kind === "queue") await connection.post("/v1/ops/set_lane_state", { lane_id: name, state });
  else if (kind === "task") await connection.post("/v1/ops/set_task_state", { name, state });
  else await connection.post(`/v1/ops/${isPaused ? "pause" : "resume"}_schedule`, { name });
}

export async function readPaused(connection: Connection, target: PauseTarget): Promise<boolean> {
  const { kind, name } = readTarget(target);
  if (kind === "queue") {
    const { lane } = await connection.post<{ lane?: { state?: string } }>("/v1/ops/describe_lane", { lane_id: name });
    return lane?.state === "paused" || lane?.state === "disabled";
  }
  if (kind === "task") {
    const { tasks } = await connection.post<{ tasks: Pausable[] }>("/v1/ops/list_tasks", { name });
    return Boolean(tasks[0]?.paused_at);
  }
  return Boolean((await connection.post<{ schedule: Pausable }>("/v1/ops/get_schedule", { name })).schedule.paused_at);
}
