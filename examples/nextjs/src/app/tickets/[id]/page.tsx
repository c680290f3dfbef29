import { eq } from "drizzle-orm";
import { RunNotFound } from "flowfabric";
import { notFound } from "next/navigation";
import { z } from "zod";
import { OrderList } from "@/app/order-list";
import { db } from "@/db";
import { orders, tickets } from "@/db/schema";
import { app } from "@/flowfabric";
import { Answer, LiveAnswer } from "./answer";
import { Approval } from "./approval";

export default async function TicketPage({ params }: PageProps<"/tickets/[id]">) {
  const id = z.uuid().safeParse((await params).id).data ?? notFound();
  const [row] = await db
    .select({ ticket: tickets, order: orders })
    .from(tickets)
    .innerJoin(orders, eq(orders.id, tickets.orderId))
    .where(eq(tickets.id, id));
  const { ticket, order } = row ?? notFound();
  const approvals = ticket.answer ? [] : await openApprovals(ticket.runId);

  return (
    <>
      <section className="card">
        <h1>Ticket for order {order.id}</h1>
        <h2>You</h2>
        <p className="question">{ticket.message}</p>
        {ticket.answer ? (
          <Answer status="completed" paragraphs={ticket.answer} />
        ) : (
          <LiveAnswer ticketId={id} runId={ticket.runId} />
        )}
        {approvals.map(({ name, question }) => (
          <Approval key={name} ticketId={id} name={name} question={question} />
        ))}
      </section>
      <aside>
        <OrderList title="Order" orders={[order]} />
      </aside>
    </>
  );
}

async function openApprovals(runId: string) {
  try {
    return (await app.run(runId).describe()).approvals ?? [];
  } catch (error) {
    if (error instanceof RunNotFound) return []; // a run is deleted after its retention period
    throw error;
  }
}
