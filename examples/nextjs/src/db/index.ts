import { drizzle } from "drizzle-orm/node-postgres";
import pg from "pg";

function createPool(): pg.Pool {
  const pool = new pg.Pool({ connectionString: process.env.DATABASE_URL, allowExitOnIdle: true });
  // Without a listener, an idle connection that breaks would end the process.
  return pool.on("error", (error) => console.error(`lost a database connection: ${error.message}`));
}

// `next dev` evaluates this module again after an edit. The cache makes it reuse the pool.
const cache = globalThis as { pool?: pg.Pool };

export const db = drizzle((cache.pool ??= createPool()));
