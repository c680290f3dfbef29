import type { Connection, Transport } from "./connection.js";
import type { TaskSpec } from "./contract.js";
import { BadValue } from "./errors.js";
import { Run } from "./run.js";
import { checkCount, checkText } from "./values.js";

/** A `Client` or `PoolClient` of the `pg` package on which you have run `BEGIN`. */
export interface Transaction {
  query(text: string, values: unknown[]): Promise<{ rows: Record<string, unknown>[] }>;
  /** A pool has this property. A pool is no transaction, because each query may use another connection. */
  totalCount?: never;
}

/** The fields of a submission that the SQL function takes. */
interface Fields {
  task: string;
  queue?: string;
  key?: string;
  delay?: string;
  priority?: number;
  tags?: Record<string, string>;
  limits?: readonly string[];
  extra_limits?: readonly string[];
  share?: string;
  definition?: string;
  trace?: string;
  input_types?: unknown;
}

type Reply = { id: string; previous?: string; error?: string };
type Store = { family?: string; database_id?: string; sql_schema?: string };

const QUEUE = /^[ -~]{1,64}$/;

/** A client stays on its database, so it is checked once for each store. */
const checked = new WeakMap<Transaction, { store: Transport; schema: string }>();

export async function submitInSql<R, S, E>(
  connection: Connection,
  client: Transaction,
  spec: TaskSpec,
  fields: Fields,
  input = "null",
) {
  const known = checked.get(client);
  const schema = known?.store === connection.transport ? known.schema : await storeSchema(connection, client);
  checked.set(client, { store: connection.transport, schema });
  const sql = `SELECT ${schema}.submit($1::text, $2::text, lane => $3::text,
    delay => $4::interval, priority => $5::int4, key => $6::text, tags => $7::jsonb, policy => $8::jsonb) AS id`;
  const { rows } = await client.query(sql, sqlArguments(fields, input));
  const { id, previous } = readReply(String(rows[0]?.id));
  return new Run<R, S, E>(connection, id, { spec, uncommitted: { key: fields.key, previous } });
}

/** The SQL function returns its errors, because raising them would abort the caller's transaction. */
function readReply(text: string): Reply {
  const reply = text.startsWith('{"') ? (JSON.parse(text) as Reply) : { id: text };
  const [, field, problem = ""] = /^(?:submit_options\.)?(.+?): (.*)/s.exec(reply.error ?? "") ?? [];
  if (field) throw new BadValue(field, problem, "correct it and submit again");
  return reply;
}

/** Returns the store's quoted schema. URLs cannot be compared, because one may name a pooler or an ff-server. */
async function storeSchema(connection: Connection, transaction: Transaction): Promise<string> {
  if (typeof transaction.query !== "function" || "totalCount" in transaction) {
    throw new BadValue("transaction", "expected a pg client", "pass the client that you got from pool.connect()");
  }
  const store = await connection.post<Store>("/v1/ops/capabilities", {});
  const [oid, system] = store.family === "postgres" ? (store.database_id ?? "").split("@") : [];
  const sql = `SELECT 1 FROM pg_database, pg_namespace WHERE datname = current_database() AND pg_database.oid::text = $1
    AND nspname = $2 ${system ? "AND (SELECT system_identifier::text FROM pg_control_system()) = $3" : ""}`;
  const { rows } = await transaction.query(sql, [oid ?? "", store.sql_schema ?? "", ...(system ? [system] : [])]);
  if (rows.length > 0 && store.sql_schema) return `"${store.sql_schema.replaceAll('"', '""')}"`;
  throw new BadValue("transaction", "it is not on the store's PostgreSQL database", "submit after the commit instead");
}

/** Checks for values that PostgreSQL cannot receive, and for those that only SQL accepts. */
function sqlArguments(fields: Fields, input: string): unknown[] {
  const { task, queue = "default", key, priority = 0, delay, tags = {}, limits, share } = fields;
  const { definition, trace, extra_limits, input_types } = fields;
  if (key !== undefined) checkText(key, "key", 1, 256);
  if (!QUEUE.test(queue)) throw new BadValue("queue", `"${queue}" is not valid`, "use 1 to 64 ASCII characters");
  checkCount(priority, "priority", 0, 9000);
  for (const text of Object.entries(tags).flat()) checkText(text, "tags");
  for (const text of [limits ?? [], extra_limits ?? [], share ?? []].flat()) checkText(text, "limits");
  const policy = JSON.stringify({
    limits,
    share,
    submit_options: { definition, trace, extra_limits, input_types },
    reply: "json",
  });
  return [task, input, queue, delay, priority, key, JSON.stringify(tags), policy];
}
