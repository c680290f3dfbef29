// Submits a run as part of the caller's PostgreSQL transaction.

import { type Query, submitAfterCommit } from "./after-commit.js";
import type { Connection, Transport } from "./connection.js";
import type { TaskSpec } from "./contract.js";
import { BadValue } from "./errors.js";
import { type Driver, driverOf } from "./orms.js";
import { Run } from "./run.js";
import type { StartPolicy } from "./start-window.js";
import { TransactionScope } from "./transaction-statements.js";
import { checkCount, checkText } from "./values.js";

/** The fields of a submission that the SQL function takes. */
interface Fields {
  task: string;
  queue?: string;
  key?: string;
  unique_until?: string;
  delay?: string;
  priority?: number;
  tags?: Record<string, string>;
  limits?: readonly string[];
  extra_limits?: readonly string[];
  share?: string;
  policy?: StartPolicy;
  definition?: string;
  trace?: string;
  input_types?: unknown;
}

/** `body` is the same submission in the form that the HTTP API takes. */
type Submission = { spec: TaskSpec; fields: Fields; input?: string; body: string };
type Reply = { id: string; previous?: string; error?: string };
type Store = { family?: string; database_id?: string; sql_schema?: string };

const QUEUE = /^[ -~]{1,64}$/;
const LIMIT = /^[\w.-]{1,64}(:(?!\*$)[!-~\x80-\uffff]{1,128})?$/;
const SHARE = /^[!-~\x80-\uffff]+$/;
const MAX_LIMITS = 4;

/** A client stays on its database, so it is checked once for each store. */
const checked = new WeakMap<object, { store: Transport; schema?: string }>();

export type ScopedDriver = Driver & { scope: TransactionScope };

/** A rollback can overtake a submission, as in a failing `Promise.all`. A later query would then commit on its own. */
export async function followTransaction<T>(
  connection: Connection,
  transaction: unknown,
  submit: (driver: ScopedDriver) => Promise<T>,
): Promise<T> {
  const scope = new TransactionScope();
  const driver = driverOf(transaction, scope);
  let isLate = false;
  const query: Query = (text, values) => {
    scope.throwIfRolledBack();
    isLate = scope.state === "committed";
    return driver.query(text, values).then((rows) => rows); // postgres.js sends nothing until `then` is called
  };
  const stopFollowing = driver.follow?.();
  try {
    const result = await submit({ ...driver, query, scope });
    if (isLate) connection.hooks.warn("a run was submitted after its transaction's COMMIT. Await submit before it.");
    return result;
  } finally {
    stopFollowing?.();
  }
}

export async function submitInTransaction<R, S, E>(
  connection: Connection,
  driver: ScopedDriver,
  submission: Submission,
): Promise<Run<R, S, E>> {
  const { spec, fields, input = "null" } = submission;
  const values = sqlArguments(fields, input);
  const known = checked.get(driver.handle);
  const schema = known?.store === connection.transport ? known.schema : await storeSchema(connection, driver);
  checked.set(driver.handle, { store: connection.transport, schema });
  if (!schema) return deferSubmission(connection, driver, submission);
  // Every argument is sent as text, because some libraries would encode a JSON string or an interval again.
  const sql = `SELECT ${schema}.submit($1::text, $2::text, lane => $3::text, delay => $4::text::interval,
    priority => $5::text::int4, key => $6::text, tags => $7::text::jsonb, policy => $8::text::jsonb)::text AS id`;
  const [row] = await driver.query(sql, values);
  const { id, previous } = readReply(String(row?.id));
  return new Run<R, S, E>(connection, id, { spec, uncommitted: { key: fields.key, previous } });
}

/** The run gets its ID when the transaction commits. */
async function deferSubmission<R, S, E>(
  connection: Connection,
  driver: ScopedDriver,
  { spec, fields, body }: Submission,
) {
  const watchCommit = driver.watcher();
  if (!watchCommit) {
    const problem = "it is not on the store's PostgreSQL database, and the SDK cannot observe this library's commit";
    throw new BadValue("transaction", problem, "submit after the commit instead");
  }
  checkNames(fields);
  const origin: { spec: TaskSpec; uncommitted?: object } = { spec, uncommitted: {} };
  const run = new Run<R, S, E>(connection, "", origin);
  const lost = `its run of "${fields.task}"${fields.key === undefined ? "" : ` with the key "${fields.key}"`}`;
  await submitAfterCommit(driver.query, watchCommit, driver.scope, {
    async submit() {
      try {
        [run.id, origin.uncommitted] = [(await connection.submit(body, fields.key)).id, undefined];
      } catch (error) {
        const advice = "The run may be lost, so submit it again.";
        connection.hooks.warn(`the transaction committed, but ${lost} failed to submit: ${String(error)}\n${advice}`);
      }
    },
    reportUnknownOutcome() {
      const advice = "Submit the run again if its data was committed, and send COMMIT as a query of its own.";
      connection.hooks.warn(`the outcome of a transaction is unknown, so ${lost} was not submitted. ${advice}`);
    },
  });
  return run;
}

/** The server sees a deferred run only after the commit, when it is too late to reject it. */
function checkNames({ share, limits = [], extra_limits = [] }: Fields): void {
  if (share !== undefined) checkText(share, "share", 1, 128);
  checkCount(new Set([...limits, ...extra_limits]).size, "limits", 0, MAX_LIMITS);
  if (share !== undefined && !SHARE.test(share)) {
    throw new BadValue("share", `"${share}" is not a valid share`, 'use a name without spaces, such as "acme"');
  }
  for (const [field, names] of Object.entries({ limits, extra_limits })) {
    const invalid = names.find((name) => !LIMIT.test(name));
    if (invalid === undefined) continue;
    throw new BadValue(field, `"${invalid}" is not a valid limit name`, 'use a name such as "llm" or "tenant:acme"');
  }
}

/** The SQL function returns its errors, because raising them would abort the caller's transaction. */
function readReply(text: string): Reply {
  const reply = text.startsWith('{"') ? (JSON.parse(text) as Reply) : { id: text };
  const [, field, problem = ""] = /^(?:submit_options\.)?(.+?): (.*)/s.exec(reply.error ?? "") ?? [];
  if (field) throw new BadValue(field, problem, "correct it and submit again");
  return reply;
}

/**
 * Returns the store's quoted schema, or undefined if the store is elsewhere. URLs cannot be compared, because one may
 * name a pooler or an ff-server.
 */
async function storeSchema(connection: Connection, driver: Driver): Promise<string | undefined> {
  const store = await connection.post<Store>("/v1/ops/capabilities", {});
  if (store.family !== "postgres" || !store.sql_schema) return undefined;
  const [oid = "", system] = (store.database_id ?? "").split("@");
  const sql = `SELECT 1 FROM pg_database, pg_namespace WHERE datname = current_database() AND pg_database.oid::text = $1
    AND nspname::text = $2 ${system ? "AND (SELECT system_identifier::text FROM pg_control_system()) = $3" : ""}`;
  const rows = await driver.query(sql, [oid, store.sql_schema, ...(system ? [system] : [])]);
  return rows.length > 0 ? `"${store.sql_schema.replaceAll('"', '""')}"` : undefined;
}

/** Checks for values that PostgreSQL cannot receive, and for those that only SQL accepts. */
function sqlArguments(fields: Fields, input: string): unknown[] {
  const { task, queue = "default", key, priority = 0, delay, tags = {}, limits, share } = fields;
  const { definition, trace, extra_limits, input_types, unique_until } = fields;
  if (unique_until && key === undefined) throw new BadValue("key", "uniqueUntil needs a key", "add the option key");
  const uniqueness = unique_until?.endsWith("ms") ? { unique_ms: parseInt(unique_until) } : { unique_until };
  if (key !== undefined) checkText(key, "key", 1, 256);
  if (!QUEUE.test(queue)) throw new BadValue("queue", `"${queue}" is not valid`, "use 1 to 64 ASCII characters");
  checkCount(priority, "priority", 0, 9000);
  for (const text of Object.entries(tags).flat()) checkText(text, "tags");
  for (const text of [limits ?? [], extra_limits ?? [], share ?? []].flat()) checkText(text, "limits");
  const policy = JSON.stringify({
    ...fields.policy,
    limits,
    share,
    submit_options: { definition, trace, extra_limits, input_types, ...uniqueness },
    reply: "json",
  });
  return [task, input, queue, delay ?? null, String(priority), key ?? null, JSON.stringify(tags), policy];
}
