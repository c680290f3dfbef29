// Defers submissions until a transaction commits on a database that doesn't hold the store. The libraries have no hook
// for this, so the SDK watches the statements of the connection while submissions are pending. A transaction-local
// setting counts them, which lets PostgreSQL itself account for rollbacks and savepoints.

import type { Channel, Query } from "./orms.js";

type Send = (...args: unknown[]) => Promise<{ rows: Record<string, unknown>[]; command?: string }>;

/** It must not reject, because the caller's commit has succeeded. */
type Submit = () => Promise<void>;

const CURRENT = "coalesce(current_setting('flowfabric.pending', true), '')";
const APPEND = `SELECT set_config('flowfabric.pending', ${CURRENT} || $1::text, true) IS NULL AS unset`;
const READ = `SELECT ${CURRENT} AS pending`;
const COMMIT = /^\s*(commit|end)\b(?!\s+prepared)/i;
const ROLLBACK = /^\s*(rollback|abort)\b(?!(\s+(work|transaction))?\s+to\b)/i;

const pendingByConnection = new WeakMap<object, Map<string, Submit>>();

/** Submits at once if no transaction is open. */
export async function submitAfterCommit(query: Query, channel: Channel, submit: Submit): Promise<void> {
  const id = crypto.randomUUID();
  await query(APPEND, [`${id} `]);
  const [row] = await query(READ, []);
  if (!String(row?.pending).includes(id)) return submit();
  (pendingByConnection.get(channel.connection) ?? watchStatements(channel)).set(id, submit);
}

function watchStatements(channel: Channel): Map<string, Submit> {
  const { connection, method } = channel;
  const pending = new Map<string, Submit>();
  const ownMethod = Object.getOwnPropertyDescriptor(connection, method);
  const send = (Reflect.get(connection, method) as Send).bind(connection);

  function stopWatching(): void {
    pendingByConnection.delete(connection);
    if (ownMethod) Object.defineProperty(connection, method, ownMethod);
    else Reflect.deleteProperty(connection, method);
  }

  async function commit(args: unknown[]) {
    // Reading fails if the transaction is aborted, and COMMIT then rolls it back.
    const read = send(...channel.toArguments(READ, [])).catch(() => undefined);
    const [before, result] = await Promise.all([read, send(...args)]);
    const ids = String(before?.rows[0]?.pending).split(" ");
    await Promise.all(ids.flatMap((id) => pending.get(id)?.() ?? []));
    return result;
  }

  Reflect.set(connection, method, (...args: unknown[]) => {
    const statement = args[0] as string | { text?: string; sql?: string };
    const text = typeof statement === "string" ? statement : (statement.text ?? statement.sql ?? "");
    const isCommit = COMMIT.test(text);
    if (isCommit || ROLLBACK.test(text)) stopWatching();
    if (!isCommit) return send(...args);
    if (typeof args.at(-1) !== "function") return commit(args);
    const callback = args.pop() as (error: unknown, result?: unknown) => void;
    return void commit(args).then((result) => callback(null, result), callback);
  });
  pendingByConnection.set(connection, pending);
  return pending;
}
