// The TypeScript worker for test/exactly_once/check.py.

import assert from "node:assert/strict";
import { PrismaPg } from "@prisma/adapter-pg";
import { drizzle } from "drizzle-orm/node-postgres";
import { drizzle as drizzleOnPostgresJs } from "drizzle-orm/postgres-js";
import { App, exactlyOnce, NonRetryable } from "flowfabric";
import { CompiledQuery, Kysely, PostgresDialect } from "kysely";
import pg from "pg";
import postgres from "postgres";
import postgres4 from "postgres4";
import { PrismaClient } from "./generated/index.js";

type Input = { case: string; adapter: string; place: string; name: string };
type Execute = (sql: string) => PromiseLike<unknown>;
type Work = (transaction: Parameters<typeof exactlyOnce>[0], execute: Execute) => Promise<unknown>;

const url = process.env.DATABASE_URL!;
const pool = new pg.Pool({ connectionString: url, max: 64 });
const [sql, drizzleSql, sql4] = [postgres(url), postgres(url), postgres4(url)];
const prisma = new PrismaClient({ adapter: new PrismaPg({ connectionString: url }) });
const kysely = new Kysely({ dialect: new PostgresDialect({ pool }) });

async function withPg(work: (client: pg.PoolClient, execute: Execute) => Promise<unknown>): Promise<unknown> {
  const client = await pool.connect();
  try {
    await client.query("BEGIN");
    const result = await work(client, async (text) => (await client.query(text)).rows);
    await client.query("COMMIT");
    return result;
  } catch (error) {
    await client.query("ROLLBACK");
    throw error;
  } finally {
    client.release();
  }
}

const ADAPTERS: Record<string, (work: Work) => Promise<unknown>> = {
  pg: withPg,
  custom: (work) => withPg((client, execute) => work({ query: (text, values) => client.query(text, values) }, execute)),
  drizzle: (work) => drizzle(pool).transaction((tx) => work(tx, async (text) => (await tx.execute(text)).rows)),
  drizzle_postgres: (work) => drizzleOnPostgresJs(drizzleSql).transaction((tx) => work(tx, (text) => tx.execute(text))),
  kysely: (work) =>
    kysely
      .transaction()
      .execute((tx) => work(tx, async (text) => (await tx.executeQuery(CompiledQuery.raw(text))).rows)),
  prisma: (work) =>
    prisma.$transaction((tx) => work(tx, (text) => tx.$queryRawUnsafe(text)), { maxWait: 600_000, timeout: 600_000 }),
  postgres: (work) => sql.begin((tx) => work(tx, (text) => tx.unsafe(text))),
  postgres4: (work) => sql4.begin((tx) => work(tx, (text) => tx.unsafe(text))),
};

async function commit(input: Input): Promise<unknown> {
  const effect = await ADAPTERS[input.adapter](async (transaction, execute) => {
    async function insert() {
      const rows = await execute(`INSERT INTO effects (name) VALUES ('${input.name}') RETURNING id`);
      const [{ id }] = rows as { id: number }[];
      if (input.case === "commits") await execute("COMMIT");
      if (input.case === "empty") return undefined;
      if (input.case === "unstorable") return new Response("ok");
      return input.place === "step" ? BigInt(id) : id;
    }
    if (input.case === "autocommit") await execute("COMMIT");
    if (input.case === "twice") await exactlyOnce(transaction, insert);
    return exactlyOnce(transaction, insert);
  });
  if (process.env.HANG_AFTER_COMMIT) await new Promise(() => {});
  if (input.case === "fails") throw new NonRetryable("after the commit");
  return effect;
}

let repeats = 0;
async function step(input: Input): Promise<unknown> {
  if (input.case === "loop" || (input.case === "repeat" && repeats++ === 0)) await commit(input);
  return commit(input);
}

const app = new App(process.env.STORE_URL!);
app.task("write", { retries: 2, values: "rich" }, async (task, input: Input) => {
  const effect = await (input.place === "step" ? task.step("write", () => step(input)) : commit(input));
  if (input.case === "empty") assert.equal(effect, undefined);
  if (typeof effect !== (input.place === "step" ? "bigint" : "number")) return;
  await pool.query("INSERT INTO results VALUES ($1, $2)", [effect, input.name]);
});
app.batch(
  "batch",
  { size: 2, wait: "1ms", retries: 0 },
  async () => void (await withPg((tx) => exactlyOnce(tx, () => 1))),
);
await app.worker();
