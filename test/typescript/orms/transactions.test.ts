// Commits and rolls back with each library on a real PostgreSQL. Compiling this file checks the types that submit takes.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { after, test } from "node:test";
import { PrismaPg } from "@prisma/adapter-pg";
import { drizzle } from "drizzle-orm/node-postgres";
import { drizzle as drizzleOnPostgresJs } from "drizzle-orm/postgres-js";
import { App, type Run, type SubmitOptions, TestApp } from "flowfabric";
import { CamelCasePlugin, Kysely, PostgresDialect } from "kysely";
import pg from "pg";
import postgres from "postgres";
import postgres4 from "postgres4";
import { PrismaClient } from "./generated/index.js";

const serve = `${process.env.SOURCE_DIR}/test/servers/serve`;
const database = spawn(serve, ["postgres"], { stdio: ["ignore", "pipe", "inherit"] });
const [url] = (await once(createInterface(database.stdout), "line")) as [string];

const pool = new pg.Pool({ connectionString: url });
const [sql, drizzleSql] = [postgres(url), postgres(url)];
const sql4 = postgres4(url);
const prisma = new PrismaClient({ adapter: new PrismaPg({ connectionString: url }) });
const kysely = new Kysely({ dialect: new PostgresDialect({ pool }), plugins: [new CamelCasePlugin()] });

const app = new App(url);
const echo = app.task("echo", (task, input: { text: string }) => [input.text, task.tags]);
await app.worker({ handleSignals: false });

after(async () => {
  await Promise.all([app.close(), pool.end(), sql.end(), sql4.end(), drizzleSql.end(), prisma.$disconnect()]);
  database.kill();
  await once(database, "close");
});

type Work = (transaction: SubmitOptions["transaction"]) => Promise<Run>;

async function withPg<T>(work: (client: pg.PoolClient) => Promise<T>): Promise<T> {
  const client = await pool.connect();
  try {
    await client.query("BEGIN");
    const result = await work(client);
    await client.query("COMMIT");
    return result;
  } catch (error) {
    await client.query("ROLLBACK");
    throw error;
  } finally {
    client.release();
  }
}

const LIBRARIES: Record<string, (work: Work) => Promise<Run>> = {
  pg: withPg,
  Drizzle: (work) => drizzle(pool).transaction(work),
  Kysely: (work) => kysely.transaction().execute(work),
  Prisma: (work) => prisma.$transaction(work, { maxWait: 600_000, timeout: 600_000 }),
  "postgres.js": (work) => sql.begin(work),
  "postgres.js 4": (work) => sql4.begin(work),
  "Drizzle on postgres.js": (work) => drizzleOnPostgresJs(drizzleSql).transaction(work),
  "an adapter": (work) => withPg((client) => work({ query: (text, values) => client.query(text, values) })),
};

async function commitAndRollBack(name: string): Promise<void> {
  const [input, prefix] = [{ text: `"é" \\ $1` }, name.replaceAll(" ", "-")];
  const undone = LIBRARIES[name](async (transaction) => {
    await echo.submit(input, { transaction, key: `${prefix}-undone` });
    throw new Error("undo");
  });
  await assert.rejects(undone, /undo/);
  const run = await LIBRARIES[name](async (transaction) => {
    await assert.rejects(echo.submit(input, { transaction, share: "Acme Inc" }), { field: "share" });
    await echo.submit(input, { transaction, delay: "1h" });
    const submitted = await echo.submit(input, { transaction, key: prefix, priority: 5, tags: { via: "sql" } });
    assert.equal(await echo.find(prefix), undefined);
    return submitted;
  });
  assert.deepEqual(await run.result(), [input.text, { via: "sql" }]);
  assert.equal(await echo.find(`${prefix}-undone`), undefined);
}

for (const name of Object.keys(LIBRARIES)) {
  test(`${name} submits in its transaction`, () => commitAndRollBack(name));
}

const submitFive = (transaction: SubmitOptions["transaction"]) =>
  echo.submitMany(Array(5).fill({ input: { text: "" } }), { transaction });

for (const name of Object.keys(LIBRARIES).filter((name) => name !== "an adapter")) {
  test(`${name} rejects the submissions that a rollback overtakes`, async () => {
    let submitting: Promise<unknown> | undefined;
    const undone = LIBRARIES[name]((transaction) => {
      submitting = assert.rejects(submitFive(transaction));
      return Promise.reject(new Error("undo"));
    });
    await assert.rejects(undone, /undo/);
    await submitting;
  });
}

test("with another store, COMMIT can follow a comment or a statement", async (context) => {
  const testApp = await TestApp.start(app);
  context.after(() => testApp.close());
  const warn = context.mock.method(console, "warn", () => {});
  const commits = { "/* shop */ COMMIT": true, "SELECT 1; COMMIT": true, "SELECT '; COMMIT'": false, "END; SELECT 1 / 0": false };
  for (const [text, isSubmitted] of Object.entries(commits)) {
    await withPg(async (transaction) => {
      const run = await echo.submit({ text }, { transaction });
      await Promise.allSettled([transaction.query(text)]);
      assert.equal(run.id !== "", isSubmitted, text);
    });
  }
  assert.match(warn.mock.calls.map((call) => String(call.arguments)).join(), /outcome of a transaction is unknown/);
});

test("a run from a transaction has its start time and expiry", async () => {
  const options = { startAt: new Date("2100-01-01"), expires: "1d" } as const;
  const run = await withPg((transaction) => echo.submit({ text: "" }, { transaction, ...options }));
  const { status, expiresAt } = await run.describe();
  assert.deepEqual([status, Math.round((+expiresAt! - +options.startAt) / 3_600_000)], ["scheduled", 24]);
});

test("pools and other objects are rejected", async () => {
  const submit = (transaction: SubmitOptions["transaction"]) => echo.submit({ text: "" }, { transaction });
  const isPool = { field: "transaction", message: /is not a transaction/ };
  // @ts-expect-error Each of these would commit at once.
  await assert.rejects(submit(pool), isPool);
  // @ts-expect-error
  await assert.rejects(submit(drizzle(pool)), isPool);
  // @ts-expect-error
  await assert.rejects(submit(kysely), isPool);
  // @ts-expect-error
  await assert.rejects(submit(prisma), isPool);
  // @ts-expect-error
  await assert.rejects(submit(sql), isPool);
  await assert.rejects(submit(prisma.$extends({}) as never), isPool);
  await assert.rejects(submit({ query: async () => [] } as never), /returned an array/);
  await assert.rejects(submit("tx" as never), { field: "transaction" });
});

test("with another store, runs are submitted after the commit", async (context) => {
  const testApp = await TestApp.start(app, { queues: ["echo"] });
  context.after(() => testApp.close());
  for (const name of Object.keys(LIBRARIES)) {
    if (name !== "an adapter") await commitAndRollBack(name);
    else await assert.rejects(commitAndRollBack(name), /cannot observe this library's commit/);
  }

  const submit = (transaction: SubmitOptions["transaction"], key: string) =>
    echo.submit({ text: key }, { transaction, key });
  await drizzle(pool).transaction(async (outer) => {
    await assert.rejects((await submit(outer, "outer")).result(), { code: "not_committed" });
    const undone = outer.transaction(async (inner) => {
      await submit(inner, "savepoint-undone");
      throw new Error("undo");
    });
    await assert.rejects(undone, /undo/);
    await outer.transaction((inner) => submit(inner, "savepoint"));
  });
  await withPg(async (client) => {
    await submit(client, "aborted");
    await assert.rejects(client.query("SELECT 1 / 0"));
  });
  const failsAtCommit = withPg(async (client) => {
    await client.query("CREATE TABLE twice (id int UNIQUE INITIALLY DEFERRED); INSERT INTO twice VALUES (1), (1)");
    await submit(client, "failed-commit");
  });
  await assert.rejects(failsAtCommit, { code: "23505" });
  const client = await pool.connect();
  await submit(client, "autocommit").finally(() => client.release());
  assert.equal(Object.hasOwn(client, "query"), false);

  const expected = { outer: true, savepoint: true, autocommit: true };
  for (const key of [...Object.keys(expected), "savepoint-undone", "aborted", "failed-commit"]) {
    assert.equal((await echo.find(key)) !== undefined, key in expected, key);
  }
});

/** The operations of a transaction, which the libraries spell differently. */
type Scope = { transaction: SubmitOptions["transaction"]; execute(text: string): Promise<unknown>; nest: Begin };
type Begin = (work: (scope: Scope) => Promise<unknown>) => Promise<unknown>;

function beginPrisma(client: Pick<PrismaClient, "$transaction">): Begin {
  return (work) =>
    client.$transaction(
      (tx) => work({ transaction: tx, execute: (text) => tx.$executeRawUnsafe(text), nest: beginPrisma(tx) }),
      { maxWait: 600_000, timeout: 600_000 },
    );
}

const postgresJsScope = (tx: postgres.TransactionSql): Scope => ({
  transaction: tx,
  execute: (text) => tx.unsafe(text),
  nest: (work) => tx.savepoint((inner) => work(postgresJsScope(inner))),
});

const WRAPPED: Record<string, Begin> = {
  Prisma: beginPrisma(prisma),
  "an extended Prisma": beginPrisma(prisma.$extends({}) as never),
  "postgres.js": (work) => sql.begin((tx) => work(postgresJsScope(tx))),
};

test("Kysely rejects the submissions that a savepoint's rollback overtakes", async () => {
  const inner = await (await kysely.startTransaction().execute()).savepoint("a").execute();
  const submitting = assert.rejects(submitFive(inner), /rolled back/);
  await Promise.all([submitting, inner.rollbackToSavepoint("a").execute()]).finally(() => inner.commit().execute());
});

for (const [name, begin] of Object.entries(WRAPPED)) {
  test(`${name} rejects the submissions that a savepoint's rollback overtakes`, async () => {
    await begin(async (outer) => {
      let submitting: Promise<unknown> | undefined;
      const undone = outer.nest(({ transaction }) => {
        submitting = assert.rejects(submitFive(transaction), /rolled back/);
        return Promise.reject(new Error("undo"));
      });
      await assert.rejects(undone, /undo/);
      await submitting;
    });
  });

  test(`with another store, ${name} submits only what concurrent transactions commit`, async (context) => {
    const testApp = await TestApp.start(app);
    context.after(() => testApp.close());
    const keys: string[] = [];
    const submit = ({ transaction }: Scope, key: string) => {
      keys.push(key);
      return echo.submit({ text: key }, { transaction, key });
    };
    const undo = () => Promise.reject(new Error("undo"));

    const nested = begin(async (outer) => {
      await outer.nest((inner) => submit(inner, "kept-savepoint"));
      await assert.rejects(outer.nest((inner) => submit(inner, "undone-savepoint").then(undo)));
      await begin((other) => submit(other, "kept-meanwhile"));
      assert.equal(await echo.find("kept-savepoint"), undefined);
      await submit(outer, "kept-outer");
    });
    const undone = begin((outer) => outer.nest((inner) => submit(inner, "undone-outer")).then(undo));
    const aborted = begin(async (scope) => {
      await submit(scope, "aborted");
      await assert.rejects(scope.execute("SELECT 1 / 0"));
    });
    const failsAtCommit = begin(async (scope) => {
      await scope.execute("CREATE TABLE twice (id int UNIQUE INITIALLY DEFERRED)");
      await scope.execute("INSERT INTO twice VALUES (1), (1)");
      await submit(scope, "failed-commit");
    });
    await Promise.all([nested, assert.rejects(undone, /undo/), aborted.catch(() => {}), assert.rejects(failsAtCommit)]);

    assert.equal(keys.length, 7);
    for (const key of keys) assert.equal((await echo.find(key)) !== undefined, key.startsWith("kept"), key);
  });
}
