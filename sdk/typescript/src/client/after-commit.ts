// Defers submissions until a transaction commits on a database that doesn't hold the store. A transaction-local setting
// lists the pending submissions, which lets PostgreSQL itself account for rollbacks and savepoints.

import type { Ending, TransactionScope } from "./transaction-statements.js";

export type Rows = Record<string, unknown>[];
export type Query = (text: string, values: unknown[]) => Promise<Rows>;

export interface DeferredRun {
  /** It must not reject, because the caller's commit has succeeded. */
  submit(): Promise<void>;
  reportUnknownOutcome(): void;
}

/** The submissions of one transaction, by their IDs in the setting. */
export type Pending = Map<string, DeferredRun>;

/** Starts watching a transaction for its commit, unless that has been done. */
export type WatchCommit = () => Pending | Promise<Pending>;

const CURRENT = "coalesce(current_setting('flowfabric.pending', true), '')";
const APPEND = `SELECT set_config('flowfabric.pending', ${CURRENT} || $1::text, true) IS NULL AS unset`;
const READ = `SELECT ${CURRENT} AS pending`;

/** Submits at once if no transaction is open. */
export async function submitAfterCommit(
  query: Query,
  watchCommit: WatchCommit,
  scope: TransactionScope,
  run: DeferredRun,
): Promise<void> {
  const id = crypto.randomUUID();
  await query(APPEND, [`${id} `]);
  const [row] = await query(READ, []);
  if (!String(row?.pending).includes(id)) return run.submit();
  const pending = await watchCommit();
  if (scope.state === "open") return void pending.set(id, run);
  await query(READ, []); // waits for the commit that has overtaken the submission, or throws after a rollback
  await run.submit();
}

/** Call it just before the commit. Reading fails if the transaction is aborted, and COMMIT then rolls it back. */
export async function readPendingIds(query: Query): Promise<string[]> {
  const [row] = await query(READ, []).catch(() => []);
  return String(row?.pending).split(" ");
}

export async function submitPending(pending: Pending | undefined, ids: string[]): Promise<void> {
  await Promise.all(ids.flatMap((id) => pending?.get(id)?.submit() ?? []));
}

/** Call it after the query that ended the transaction. An error may come from a statement after the COMMIT. */
export async function settlePending(pending: Pending | undefined, ids: string[], ending: Ending, hasFailed: boolean) {
  if (ending.isRollback || (hasFailed && ending.isLastStatement)) return;
  if (ending.isClear && !hasFailed) return submitPending(pending, ids);
  for (const run of pending?.values() ?? []) run.reportUnknownOutcome();
}
