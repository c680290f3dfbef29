"use server";

// Anyone can call a server action. In your app, check the user's session at the start of each one.

import { eq } from "drizzle-orm";
import { AlreadyAnswered } from "flowfabric";
import { refresh } from "next/cache";
import { notFound, redirect } from "next/navigation";
import { z } from "zod";
import { AnswerTicket } from "@/contracts";
import { db } from "@/db";
import { tickets } from "@/db/schema";
import { app } from "@/flowfabric";

export type TicketForm = { orderId: string; message: string; error?: string };

const FOREIGN_KEY_VIOLATION = "23503";
const NewTicket = z.object({
  orderId: z.coerce.number().pipe(z.int32()),
  message: z.string().trim().min(1).max(2000),
});

export async function openTicket(_previous: TicketForm, form: FormData): Promise<TicketForm> {
  const fields = { orderId: String(form.get("orderId") ?? ""), message: String(form.get("message") ?? "") };
  const ticket = NewTicket.safeParse(fields).data;
  if (!ticket) return { ...fields, error: "Enter an order number and a message of up to 2,000 characters." };

  const ticketId = crypto.randomUUID();
  try {
    // One commit saves both the run and the ticket. If the insert fails, the run is rolled back too.
    const run = await db.transaction(async (transaction) => {
      const run = await app.remote(AnswerTicket).submit({ ticketId }, { transaction });
      await transaction.insert(tickets).values({ ...ticket, id: ticketId, runId: run.id });
      return run;
    });
    await run.describe(); // waits for the server to create the run, which takes a moment after the commit
  } catch (error) {
    if ((error as { cause?: { code?: string } }).cause?.code !== FOREIGN_KEY_VIOLATION) throw error;
    return { ...fields, error: `There is no order ${ticket.orderId}.` };
  }
  redirect(`/tickets/${ticketId}`);
}

/** The token lets the browser read the status and the stream of this one run. */
export async function createRunToken(ticketId: string): Promise<string> {
  return (await runOfTicket(ticketId)).token({ ttl: "10m" });
}

export async function answerApproval(ticketId: string, name: string, isApproved: boolean): Promise<void> {
  const run = await runOfTicket(ticketId);
  try {
    await (isApproved ? run.approve(name) : run.reject(name));
  } catch (error) {
    if (!(error instanceof AlreadyAnswered)) throw error; // a colleague answered first
  }
  refresh();
}

async function runOfTicket(ticketId: string) {
  const [ticket] = await db.select().from(tickets).where(eq(tickets.id, ticketId));
  if (!ticket) notFound();
  return app.run(AnswerTicket, ticket.runId);
}
