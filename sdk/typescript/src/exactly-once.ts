// Commits a database write exactly once, by saving its result in the same transaction.

import { inStep } from "./client/encrypted-parts.js";
import { BadValue } from "./client/errors.js";
import { stringifyJson } from "./client/json.js";
import { type Driver, driverOf, type OrmTransaction, type Transaction } from "./client/orms.js";
import { pack, unpack } from "./client/stored-values.js";
import { TransactionScope } from "./client/transaction-statements.js";
import { decode, type Stored, type ValueMode } from "./client/values.js";
import { annotateFailure } from "./retries.js";
import { sha256 } from "./runtime/history.js";
import { type Scope, scopes } from "./runtime/scope.js";

// sdk/conformance/exactly_once.sql explains these statements.
const CREATE_TABLE =
  "CREATE TABLE flowfabric_writes (key text PRIMARY KEY, result text NOT NULL, " +
  "created_at timestamptz NOT NULL DEFAULT now())";
const LOCK = `SELECT CASE WHEN to_regclass('flowfabric_writes') IS NULL THEN '' ELSE txid_current()::text END AS value
  FROM pg_advisory_xact_lock(hashtextextended(CAST($1 AS text), 0))`;
const READ = `SELECT txid_current()::text || ' ' ||
  coalesce((SELECT result FROM flowfabric_writes WHERE key = CAST($1 AS text)), '') AS value`;
const SAVE = `WITH saved AS (INSERT INTO flowfabric_writes (key, result) SELECT CAST($1 AS text), CAST($2 AS text)
  WHERE txid_current()::text = CAST($3 AS text)) SELECT txid_current()::text AS value`;

const FIELD = "exactlyOnce";
/** An object with this field wraps a result that plain JSON can't express. */
const TYPES = "$flowfabric.types";

/** The attempts and invocations that have made a call. */
const callers = new WeakSet<object>();

/**
 * Calls `write`, which writes to PostgreSQL in `transaction`, unless an earlier attempt of this step has committed that
 * write. The result is stored like a step's, but in the table `flowfabric_writes` and in your transaction. If the step
 * runs again, the call returns that result. In a task with rich values, write `exactlyOnce<T, "rich">`.
 *
 * Open and commit the transaction inside the step. Each step can make one such write, and so can a handler outside its
 * steps. The call throws `BadValue`, and the step is not retried, if no PostgreSQL transaction is open, the table is
 * missing, `write` commits, the step has already made its write, or the task is a batch task.
 */
export async function exactlyOnce<T, Values extends ValueMode = "json">(
  transaction: Transaction | OrmTransaction,
  write: () => T | PromiseLike<T>,
): Promise<Stored<T, Values>> {
  const scope = scopes.getStore();
  if (scope?.run.definition.isBatch)
    throw misuse(FIELD, "it is not available in a batch task", "use a unique constraint");
  if (!scope?.step && !scope?.recorder)
    throw misuse(FIELD, "it was called outside a task", "call it from a handler or a step");
  const { run, step } = scope;
  if (typeof write !== "function") throw misuse("write", "expected a function", "pass () => write()");
  const driver = failPermanently(() => driverOf(transaction, new TransactionScope()));
  const key = step?.idempotencyKey ?? sha256(`${run.claim.idempotency_prefix}\n`).slice(0, 32);

  const txid = await lock(driver, key);
  const reply = await queryValue(driver, READ, key);
  if (!reply.startsWith(`${txid} `)) {
    throw misuse("transaction", "the connection is in autocommit mode", "open a transaction first");
  }
  let stored = reply.slice(txid.length + 1);
  if (stored && callers.has(step ?? run)) throw misuse(FIELD, "it was called twice", "give each write its own step");
  callers.add(step ?? run);
  if (!stored) {
    const result = await write();
    stored = failPermanently(() => encodeResult(scope, result));
    if ((await queryValue(driver, SAVE, key, stored, txid)) !== txid) {
      throw misuse("transaction", "the function ended the transaction", "commit after exactlyOnce returns");
    }
  }
  return decodeResult(scope, stored) as Stored<T, Values>;
}

/** Returns the ID of the transaction. */
async function lock(driver: Driver, key: string): Promise<string> {
  const txid = await queryValue(driver, LOCK, key).catch(async (error: unknown) => {
    if (error instanceof BadValue) throw annotateFailure(error, { retryable: false });
    // After an error, a PostgreSQL transaction rejects every statement.
    if (!(await queryValue(driver, "SELECT 'x' AS value").catch(() => ""))) throw error;
    const problem = `exactlyOnce needs a PostgreSQL transaction (${String(error)})`;
    throw misuse("transaction", problem, "on other databases, use a unique constraint");
  });
  if (txid) return txid;
  const advice = `add this statement to a migration: ${CREATE_TABLE}`;
  throw misuse("transaction", "the table flowfabric_writes does not exist", advice);
}

/** A library's plugin may rename the column. */
async function queryValue(driver: Driver, sql: string, ...values: string[]): Promise<string> {
  const [row] = await driver.query(sql, values);
  return String(Object.values(row ?? {})[0]);
}

function encodeResult({ run, task }: Scope, result: unknown): string {
  const { hooks, keys } = run.host;
  const omitted: Error[] = [];
  const { values } = run.definition.options;
  const { json, types } = pack(result, FIELD, {
    values,
    guardsGetters: true,
    onOmit: (error) => void omitted.push(error),
  });
  if (omitted[0]) hooks.warn(`a write of run ${task.id} is saved without a part of its result. ${omitted[0].message}`);
  const text = json === undefined || types ? stringifyJson({ [TYPES]: types ?? [], value: decode(json) }) : json;
  return keys.encrypts ? keys.encryptCommand(task.id, "save_step", {}, text)[1]! : text;
}

function decodeResult({ run }: Scope, stored: string): unknown {
  const saved = { name: FIELD, value: decode(stored) };
  run.host.keys.decryptNow(inStep(saved, "value"));
  const wrapper = Object(saved.value) as Record<string, unknown>;
  return TYPES in wrapper ? unpack(wrapper.value, wrapper[TYPES], FIELD) : saved.value;
}

function misuse(field: string, problem: string, advice: string): BadValue {
  return annotateFailure(new BadValue(field, problem, advice), { retryable: false });
}

function failPermanently<T>(action: () => T): T {
  try {
    return action();
  } catch (error) {
    throw error instanceof BadValue ? annotateFailure(error, { retryable: false }) : error;
  }
}
