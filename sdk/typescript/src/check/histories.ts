// Reads runs in the form of a claim, without claiming them.

import type { Connection } from "../client/connection.js";
import { queryString } from "../client/descriptions.js";
import type { ClaimedRun } from "../runtime/protocol.js";

export type StoredRun = Omit<ClaimedRun, "lease"> & {
  status: string;
  error_type?: string;
  names_queue?: boolean;
  more?: boolean;
};

/** Yields the started, unfinished runs, newest first. A large run has `more`, and needs `readRun`. */
export async function* listOpenRuns(connection: Connection, task?: string): AsyncGenerator<StoredRun> {
  let after: string | undefined;
  do {
    const path = `/v1/histories${queryString({ task, after, limit: "200" })}`;
    const page = await connection.call<{ runs: StoredRun[]; next?: string }>({ path });
    yield* page.runs;
    after = page.next;
  } while (after);
}

const UNFINISHED =
  "scheduled,queued,throttled,paused,running,sleeping,retrying,awaiting_signal,awaiting_approval,awaiting_children";

/** Yields the other registered tasks that have unfinished runs, started or not. Counts are lower bounds. */
export async function* countOtherRuns(
  connection: Connection,
  defined: ReadonlyMap<string, unknown>,
): AsyncGenerator<[string, number]> {
  let after: string | undefined;
  do {
    const path = `/v1/tasks${queryString({ after })}`;
    const page = await connection.call<{ tasks: { name: string }[]; next?: string }>({ path });
    for (const { name } of page.tasks.filter((task) => !defined.has(task.name))) {
      const query = queryString({ task: name, status: UNFINISHED });
      const { counts } = await connection.call<{ counts: Record<string, number> }>({ path: `/v1/counts${query}` });
      const total = Object.values(counts).reduce((sum, count) => sum + count, 0);
      if (total) yield [name, total];
    }
    after = page.next;
  } while (after);
}

/** Returns the run with all of its steps. */
export async function readRun(connection: Connection, idOrKey: string, task?: string): Promise<StoredRun> {
  const read = (run: string, after?: string) =>
    connection.call<StoredRun>({ path: `/v1/runs/${encodeURIComponent(run)}/history${queryString({ task, after })}` });
  let stored = await read(idOrKey);
  while (stored.more) {
    const { id, steps = [] } = stored.history ?? {};
    const page = await read(stored.run, String(steps.at(-1)?.seq));
    const history = { ...page.history, steps: steps.concat(page.history?.steps ?? []) };
    // Another ID means that the run was retried or has continued as new.
    stored = history.id === id ? { ...stored, more: false, ...page, history } : await read(stored.run);
  }
  return stored;
}
