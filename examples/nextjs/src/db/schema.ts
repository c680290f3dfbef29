import type { UIMessage } from "ai";
import { boolean, integer, json, pgTable, text, timestamp, uuid } from "drizzle-orm/pg-core";

export const orders = pgTable("orders", {
  id: integer().primaryKey(),
  item: text().notNull(),
  cents: integer().notNull(),
  refunded: boolean().notNull().default(false),
});

export const tickets = pgTable("tickets", {
  id: uuid().primaryKey(),
  orderId: integer("order_id")
    .notNull()
    .references(() => orders.id),
  message: text().notNull(),
  runId: text("run_id").notNull(),
  /** The paragraphs of the finished answer. They outlive the run, which is deleted after its retention period. */
  answer: text().array(),
  createdAt: timestamp("created_at", { withTimezone: true }).notNull().defaultNow(),
});

export const chats = pgTable("chats", {
  orderId: integer("order_id")
    .primaryKey()
    .references(() => orders.id),
  messages: json().$type<UIMessage[]>().notNull(),
});

export type Order = typeof orders.$inferSelect;
