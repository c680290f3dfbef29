// Defers submissions until a transaction commits on a database that doesn't hold the store. A transaction-local setting
// lists the pending submissions, which lets PostgreSQL itself account for rollbacks and savepoints.

export type Rows = Record<string, unknown>[];
export type Query = (text: string, values: unknown[]) => Promise<Rows>;

/** It must not reject, because the caller's commit has succeeded. */
type Submit = () => Promise<void>;

/** The submissions of one transaction, by their IDs in the setting. */
export type Pending = Map<string, Submit>;

/** Starts watching a transaction for its commit, unless that has been done. */
export type WatchCommit = () => Pending | Promise<Pending>;

const CURRENT = "coalesce(current_setting('flowfabric.pending', true), '')";
const APPEND = `SELECT set_config('flowfabric.pending', ${CURRENT} || $1::text, true) IS NULL AS unset`;
const READ = `SELECT ${CURRENT} AS pending`;

/** Submits at once if no transaction is open. */
export async function submitAfterCommit(query: Query, watchCommit: WatchCommit, submit: Submit): Promise<void> {
  const id = crypto.randomUUID();
  await query(APPEND, [`${id} `]);
  const [row] = await query(READ, []);
  if (!String(row?.pending).includes(id)) return submit();
  (await watchCommit()).set(id, submit);
}

/** Call it just before the commit. Reading fails if the transaction is aborted, and COMMIT then rolls it back. */
export async function readPendingIds(query: Query): Promise<string[]> {
  const [row] = await query(READ, []).catch(() => []);
  return String(row?.pending).split(" ");
}

export async function submitPending(pending: Pending | undefined, ids: string[]): Promise<void> {
  await Promise.all(ids.flatMap((id) => pending?.get(id)?.() ?? []));
}
