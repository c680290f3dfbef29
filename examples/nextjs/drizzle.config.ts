import { defineConfig } from "drizzle-kit";

export default defineConfig({
  dialect: "postgresql",
  schema: "./src/db/schema.ts",
  dbCredentials: { url: process.env.DATABASE_URL! },
  // FlowFabric manages its own tables, in the schema "flowfabric".
  schemaFilter: ["public"],
});
