// The database libraries have no hook for commits, so the SDK wraps the method through which each one commits. The
// caller's commit then resolves only after its runs are submitted.

import { type Pending, type Query, readPendingIds, type Rows, submitPending } from "./after-commit.js";
import type { WatchCommit } from "./after-commit.js";

const COMMIT = /^\s*(commit|end)\b(?!\s+prepared)/i;
const ROLLBACK = /^\s*(rollback|abort)\b(?!(\s+(work|transaction))?\s+to\b)/i;

// ---- pg and Kysely ----

type Send = (...args: unknown[]) => Promise<{ rows: Rows }>;

const pendingByConnection = new WeakMap<object, Pending>();

/** The library sends every statement through `method`, whose arguments `toArguments` builds. */
export function watchStatements(
  connection: object,
  method: "query" | "executeQuery",
  toArguments: (text: string, values: unknown[]) => unknown[],
): Pending {
  const known = pendingByConnection.get(connection);
  if (known) return known;
  const pending: Pending = new Map();
  const ownMethod = Object.getOwnPropertyDescriptor(connection, method);
  const send = (Reflect.get(connection, method) as Send).bind(connection);
  const query: Query = async (text, values) => (await send(...toArguments(text, values))).rows;

  function stopWatching(): void {
    pendingByConnection.delete(connection);
    if (ownMethod) Object.defineProperty(connection, method, ownMethod);
    else Reflect.deleteProperty(connection, method);
  }

  async function commit(args: unknown[]) {
    const [ids, result] = await Promise.all([readPendingIds(query), send(...args)]);
    await submitPending(pending, ids);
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

// ---- Prisma ----

type PrismaEngine = { transaction(action: string, headers: unknown, info: { id: string }): Promise<unknown> };
type PrismaScope = { txId?: string; scopeState?: { stack?: unknown[] } };

/** `scopes` has an item for the transaction, and one for each nested transaction that is open. */
type PrismaTransactions = Map<string, { pending: Pending; query: Query; scopes: unknown[] }>;

const PRISMA_SCOPE = Symbol.for("prisma.client.transaction.scope_context");
const transactionsByEngine = new WeakMap<PrismaEngine, PrismaTransactions>();

/** Returns undefined if this version of Prisma has other internals. */
export function prismaWatcher(transaction: object, query: Query): WatchCommit | undefined {
  const engine = Reflect.get(transaction, "_engine") as PrismaEngine | undefined;
  const { txId, scopeState } = (Reflect.get(transaction, PRISMA_SCOPE) ?? {}) as PrismaScope;
  const scopes = scopeState?.stack;
  if (typeof engine?.transaction !== "function" || !txId || !scopes) return undefined;
  return () => {
    const transactions = transactionsByEngine.get(engine) ?? watchEngine(engine);
    if (!transactions.has(txId)) transactions.set(txId, { pending: new Map(), query, scopes });
    return transactions.get(txId)!.pending;
  };
}

function watchEngine(engine: PrismaEngine): PrismaTransactions {
  const transactions: PrismaTransactions = new Map();
  const perform = engine.transaction.bind(engine);
  engine.transaction = async (action, headers, info) => {
    const watched = action === "start" ? undefined : transactions.get(info.id);
    if (!watched || watched.scopes.length > 1) return perform(action, headers, info);
    transactions.delete(info.id);
    const ids = action === "commit" ? await readPendingIds(watched.query) : [];
    const result = await perform(action, headers, info);
    await submitPending(watched.pending, ids);
    return result;
  };
  transactionsByEngine.set(engine, transactions);
  return transactions;
}

// ---- postgres.js ----

/** Awaiting a statement calls `handle`, which sends it. `state` then identifies its connection. */
interface Statement extends Promise<Rows> {
  strings: string[];
  executed: boolean;
  state: object;
  handler: unknown;
  handle: (this: Statement) => unknown;
  resolve: (result: unknown) => void;
  reject: (error: unknown) => void;
}
type StatementClass = new (strings: string[], values: unknown[], handler: unknown) => Statement;

const pendingByState = new Map<object, Pending>();
const watchedPrototypes = new WeakSet<object>();

/** The connection is private, so the statements' class is wrapped. Returns undefined if it has other internals. */
export function postgresJsWatcher(query: Query): WatchCommit | undefined {
  const probe = query("SELECT 1", []) as Statement;
  if (typeof probe.handle !== "function" || !Array.isArray(probe.strings) || !("state" in probe)) return undefined;
  return async () => {
    await probe;
    watchPrototype(Object.getPrototypeOf(probe) as Statement);
    if (!pendingByState.has(probe.state)) pendingByState.set(probe.state, new Map());
    return pendingByState.get(probe.state)!;
  };
}

function watchPrototype(prototype: Statement): void {
  if (watchedPrototypes.has(prototype)) return;
  watchedPrototypes.add(prototype);
  const { handle } = prototype;
  prototype.handle = function () {
    const text = pendingByState.size > 0 && !this.executed ? String(this.strings[0]) : "";
    if (COMMIT.test(text) || ROLLBACK.test(text)) watchLastStatement(this, COMMIT.test(text));
    return handle.call(this);
  };
}

function watchLastStatement(statement: Statement, isCommit: boolean): void {
  const { resolve, reject, handler } = statement;
  const query: Query = (text, values) => new (statement.constructor as StatementClass)([text], values, handler);
  const reading = isCommit ? readPendingIds(query) : Promise.resolve([]);
  statement.resolve = (result) => {
    const pending = pendingByState.get(statement.state);
    pendingByState.delete(statement.state);
    void reading.then((ids) => submitPending(pending, ids)).then(() => resolve(result));
  };
  statement.reject = (error) => {
    pendingByState.delete(statement.state);
    reject(error);
  };
}
