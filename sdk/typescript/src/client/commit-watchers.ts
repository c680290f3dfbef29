// The database libraries have no hook for commits, so the SDK wraps the method through which each one commits. The
// caller's commit then resolves only after its runs are submitted.

import { type Pending, type Query, readPendingIds, type Rows, settlePending, submitPending } from "./after-commit.js";
import type { WatchCommit } from "./after-commit.js";
import { type Ending, findEnding, TransactionScope } from "./transaction-statements.js";

// ---- pg and Kysely ----

type Send = (...args: unknown[]) => Promise<{ rows: Rows }>;

type Wrapper = { pending?: Pending; scopes: Set<TransactionScope>; removeIfUnused(): void };

const wrappers = new WeakMap<object, Wrapper>();

export function watchStatements(...args: Parameters<typeof wrapConnection>): Pending {
  return (wrapConnection(...args).pending ??= new Map() as Pending);
}

export function followStatements(scope: TransactionScope, ...args: Parameters<typeof wrapConnection>): () => void {
  const wrapper = wrapConnection(...args);
  wrapper.scopes.add(scope);
  return () => {
    wrapper.scopes.delete(scope);
    wrapper.removeIfUnused();
  };
}

/** The library sends every statement through `method`, whose arguments `toArguments` builds. */
function wrapConnection(
  connection: object,
  method: "query" | "executeQuery",
  toArguments: (text: string, values: unknown[]) => unknown[],
): Wrapper {
  const known = wrappers.get(connection);
  if (known) return known;
  const wrapper: Wrapper = { scopes: new Set(), removeIfUnused };
  const ownMethod = Object.getOwnPropertyDescriptor(connection, method);
  const send = (Reflect.get(connection, method) as Send).bind(connection);
  const query: Query = async (text, values) => (await send(...toArguments(text, values))).rows;

  function removeIfUnused(): void {
    if (wrapper.pending || wrapper.scopes.size > 0) return;
    wrappers.delete(connection);
    if (ownMethod) Object.defineProperty(connection, method, ownMethod);
    else Reflect.deleteProperty(connection, method);
  }

  async function commit(pending: Pending, ending: Ending, args: unknown[]) {
    const [ids, result] = await Promise.all([readPendingIds(query), send(...args)]).catch(async (error: unknown) => {
      await settlePending(pending, [], ending, true);
      throw error;
    });
    await settlePending(pending, ids, ending, false);
    return result;
  }

  Reflect.set(connection, method, (...args: unknown[]) => {
    const statement = args[0] as string | { text?: string; sql?: string; scope?: unknown };
    // Kysely queues statements, so a rollback can be ahead of a submission's query without having been sent.
    if (typeof statement === "object" && statement.scope instanceof TransactionScope)
      statement.scope.throwIfRolledBack();
    const text = typeof statement === "string" ? statement : (statement.text ?? statement.sql ?? "");
    for (const scope of wrapper.scopes) scope.noteQuery(text);
    const { pending } = wrapper;
    const ending = pending && findEnding(text);
    if (!ending) return send(...args);
    wrapper.pending = undefined;
    removeIfUnused();
    if (ending.isRollback) return send(...args);
    if (typeof args.at(-1) !== "function") return commit(pending, ending, args);
    const callback = args.pop() as (error: unknown, result?: unknown) => void;
    return void commit(pending, ending, args).then((result) => callback(null, result), callback);
  });
  wrappers.set(connection, wrapper);
  return wrapper;
}

// ---- Prisma ----

type PrismaEngine = { transaction(action: string, headers: unknown, info: { id: string }): Promise<unknown> };
type PrismaScope = { txId?: string; scopeId?: unknown; scopeState?: { stack?: unknown[] } };

/** `scopes` has an item for the transaction, and one for each nested transaction that is open. */
type PrismaTransactions = Map<string, { pending: Pending; query: Query; scopes: unknown[] }>;

const PRISMA_SCOPE = Symbol.for("prisma.client.transaction.scope_context");
const transactionsByEngine = new WeakMap<PrismaEngine, PrismaTransactions>();
const nestedPrismaScopes = new Map<TransactionScope, PrismaScope>();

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

/** Prisma itself rejects queries after the outermost transaction has finished. */
export function followNestedPrisma(transaction: object, scope: TransactionScope): (() => void) | undefined {
  const engine = Reflect.get(transaction, "_engine") as PrismaEngine | undefined;
  const nested = (Reflect.get(transaction, PRISMA_SCOPE) ?? {}) as PrismaScope;
  if (typeof engine?.transaction !== "function" || (nested.scopeState?.stack?.length ?? 0) < 2) return undefined;
  if (!transactionsByEngine.has(engine)) watchEngine(engine);
  nestedPrismaScopes.set(scope, nested);
  return () => void nestedPrismaScopes.delete(scope);
}

function watchEngine(engine: PrismaEngine): PrismaTransactions {
  const transactions: PrismaTransactions = new Map();
  const perform = engine.transaction.bind(engine);
  engine.transaction = async (action, headers, info) => {
    for (const [scope, { txId, scopeId, scopeState }] of action === "rollback" ? nestedPrismaScopes : []) {
      if (txId === info.id && scopeState?.stack?.at(-1) === scopeId) scope.state = "rolledBack";
    }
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
/** Each transaction and savepoint sends its statements through a handler of its own. */
const scopesByHandler = new Map<unknown, Set<TransactionScope>>();

/** The statement isn't sent until it is awaited. Returns undefined if it has other internals. */
function createProbe(query: Query): Statement | undefined {
  const probe = query("SELECT 1", []) as Statement;
  return typeof probe.handle === "function" && Array.isArray(probe.strings) && "state" in probe ? probe : undefined;
}

export function followPostgresJs(query: Query, scope: TransactionScope): (() => void) | undefined {
  const probe = createProbe(query);
  if (!probe) return undefined;
  watchPrototype(Object.getPrototypeOf(probe) as Statement);
  const scopes = scopesByHandler.get(probe.handler) ?? new Set<TransactionScope>();
  scopesByHandler.set(probe.handler, scopes.add(scope));
  return () => {
    scopes.delete(scope);
    if (scopes.size === 0) scopesByHandler.delete(probe.handler);
  };
}

/** The connection is private, so the statements' class is wrapped. Returns undefined if it has other internals. */
export function postgresJsWatcher(query: Query): WatchCommit | undefined {
  const probe = createProbe(query);
  if (!probe) return undefined;
  return async () => {
    await probe;
    if (!pendingByState.has(probe.state)) pendingByState.set(probe.state, new Map());
    return pendingByState.get(probe.state)!;
  };
}

function watchPrototype(prototype: Statement): void {
  if (watchedPrototypes.has(prototype)) return;
  watchedPrototypes.add(prototype);
  const { handle } = prototype;
  prototype.handle = function () {
    const isWatched = pendingByState.size + scopesByHandler.size > 0 && !this.executed;
    if (!isWatched) return handle.call(this);
    const text = this.strings.join(" ");
    for (const scope of scopesByHandler.get(this.handler) ?? []) scope.noteQuery(text);
    const ending = pendingByState.size > 0 && findEnding(text);
    if (ending) watchLastStatement(this, ending);
    return handle.call(this);
  };
}

function watchLastStatement(statement: Statement, ending: Ending): void {
  const { resolve, reject, handler } = statement;
  const query: Query = (text, values) => new (statement.constructor as StatementClass)([text], values, handler);
  const reading = ending.isClear ? readPendingIds(query) : Promise.resolve([]);
  const settle = async (hasFailed: boolean) => {
    const pending = pendingByState.get(statement.state);
    pendingByState.delete(statement.state);
    await settlePending(pending, hasFailed ? [] : await reading, ending, hasFailed);
  };
  statement.resolve = (result) => void settle(false).then(() => resolve.call(statement, result));
  statement.reject = (error) => {
    void settle(true);
    reject.call(statement, error);
  };
}
