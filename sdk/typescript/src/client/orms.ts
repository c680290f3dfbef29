// Recognizes the transactions of database libraries by their shape, so that the SDK depends on none of them.

import type { Query, Rows, WatchCommit } from "./after-commit.js";
import {
  followNestedPrisma,
  followPostgresJs,
  followStatements,
  postgresJsWatcher,
  prismaWatcher,
  watchStatements,
} from "./commit-watchers.js";
import { BadValue } from "./errors.js";
import type { TransactionScope } from "./transaction-statements.js";

/** A `Client` or `PoolClient` of the `pg` package on which you have run `BEGIN`, or your adapter for another library. */
export interface Transaction {
  query(text: string, values: unknown[]): Promise<{ rows: Record<string, unknown>[] }>;
  /** A pool has this property. A pool is no transaction, because each query may use another connection. */
  totalCount?: never;
}

/** The argument of a transaction's callback in Prisma, Drizzle, Kysely or postgres.js. */
export type OrmTransaction =
  | { $queryRawUnsafe(text: string, ...values: unknown[]): PromiseLike<unknown>; $connect?: never }
  | { execute(query: never): unknown; rollback(): never }
  | { executeQuery(query: never): unknown; readonly isTransaction: true }
  | { unsafe(text: string): unknown; savepoint(...args: never[]): unknown };

export interface Driver {
  /** Stays on one database for as long as it exists. */
  handle: object;
  query: Query;
  /** Returns undefined if the library commits in a way that the SDK cannot observe. */
  watcher(): WatchCommit | undefined;
  /** Reports commits and rollbacks to the submission's scope, until the returned function is called. */
  follow?(): (() => void) | undefined;
}

type Shapes = Transaction & {
  $queryRawUnsafe(text: string, ...values: unknown[]): Promise<Rows>;
  executeQuery(query: object): Promise<{ rows: Rows }>;
  getExecutor(): { provideConnection<T>(use: (connection: object) => Promise<T>): Promise<T> };
  unsafe(text: string, values: unknown[]): Promise<Rows>;
  isTransaction?: boolean;
  session?: { client?: unknown };
};

const pool = (what: string, advice: string) => new BadValue("transaction", `${what} is not a transaction`, advice);

const compiledQuery = (sql: string, parameters: unknown[]) => ({
  sql,
  parameters,
  query: { kind: "RawNode", sqlFragments: [sql], parameters: [] },
  queryId: { queryId: "flowfabric" },
});

export function driverOf(transaction: unknown, scope: TransactionScope): Driver {
  const handle = Object(transaction) as Shapes;
  const has = (method: string) => typeof Reflect.get(handle, method) === "function";
  if (has("$queryRawUnsafe")) {
    if (has("$connect")) throw pool("a PrismaClient", "pass the tx of prisma.$transaction(async (tx) => …)");
    const query: Query = (text, values) => handle.$queryRawUnsafe(text, ...values);
    return {
      handle,
      query,
      watcher: () => prismaWatcher(handle, query),
      follow: () => followNestedPrisma(handle, scope),
    };
  }
  if (has("executeQuery") && has("getExecutor")) {
    if (!handle.isTransaction) throw pool("a Kysely instance", "pass the tx of db.transaction().execute((tx) => …)");
    return kyselyDriver(handle, scope);
  }
  if (has("unsafe")) {
    if (has("begin") && !has("savepoint")) throw pool("a postgres.js pool", "pass the tx of sql.begin((tx) => …)");
    const query: Query = (text, values) => handle.unsafe(text, values);
    return { handle, query, watcher: () => postgresJsWatcher(query), follow: () => followPostgresJs(query, scope) };
  }
  if (has("execute") && handle.session?.client) {
    if (!has("rollback")) throw pool("a Drizzle database", "pass the tx of db.transaction(async (tx) => …)");
    return driverOf(handle.session.client, scope);
  }
  if (has("query")) {
    if ("totalCount" in handle) throw pool("a pg Pool", "pass the client that you got from pool.connect()");
    const watch = () => watchStatements(handle, "query", (...args) => args);
    const query: Query = async (text, values) => rowsOf(await handle.query(text, values));
    if (!has("escapeLiteral")) return { handle, query, watcher: () => undefined }; // an adapter doesn't see COMMIT
    return {
      handle,
      query,
      watcher: () => watch,
      follow: () => followStatements(scope, handle, "query", (...args) => args),
    };
  }
  const advice = "pass one from pg, Prisma, Drizzle, Kysely or postgres.js, or an object with query(text, values)";
  throw new BadValue("transaction", "expected a PostgreSQL transaction", advice);
}

function kyselyDriver(handle: Shapes, scope: TransactionScope): Driver {
  const toArguments = (text: string, values: unknown[]) => [compiledQuery(text, values)];
  const withConnection = <T>(use: (connection: object) => T) =>
    handle.getExecutor().provideConnection((connection) => Promise.resolve(use(connection)));
  return {
    handle,
    query: async (text, values) => (await handle.executeQuery({ ...compiledQuery(text, values), scope })).rows,
    watcher: () => () => withConnection((connection) => watchStatements(connection, "executeQuery", toArguments)),
    follow() {
      const following = withConnection((connection) =>
        followStatements(scope, connection, "executeQuery", toArguments),
      );
      const stopper = following.catch(() => undefined); // the submission's query reports the error
      return () => void stopper.then((stop) => stop?.());
    },
  };
}

function rowsOf(result: { rows?: Rows } | undefined): Rows {
  if (result?.rows) return result.rows;
  const problem = `its query method returned ${Array.isArray(result) ? "an array" : "a value without rows"}`;
  throw new BadValue("transaction", problem, "pass an object whose query(text, values) resolves with { rows }");
}
