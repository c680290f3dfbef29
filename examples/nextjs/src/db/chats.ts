import type { UIMessage } from "ai";
import { eq } from "drizzle-orm";
import { z } from "zod";
import { db } from "@/db";
import { chats, orders } from "@/db/schema";

/** Each order has one chat. Returns undefined if there is no such order. */
export async function loadChat(id: string) {
  const orderId = z.coerce.number().pipe(z.int32()).safeParse(id).data;
  if (orderId === undefined) return undefined;
  const [row] = await db
    .select({ order: orders, messages: chats.messages })
    .from(orders)
    .leftJoin(chats, eq(chats.orderId, orders.id))
    .where(eq(orders.id, orderId));
  return row && { order: row.order, messages: row.messages ?? [] };
}

export async function saveChat(orderId: number, messages: UIMessage[]): Promise<void> {
  await db.insert(chats).values({ orderId, messages }).onConflictDoUpdate({ target: chats.orderId, set: { messages } });
}
