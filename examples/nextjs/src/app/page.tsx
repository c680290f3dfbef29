import { desc } from "drizzle-orm";
import Link from "next/link";
import { connection } from "next/server";
import { db } from "@/db";
import { orders, tickets } from "@/db/schema";
import { NewTicketForm } from "./new-ticket-form";
import { OrderList } from "./order-list";

export default async function Home() {
  await connection(); // renders on each request, so that the build needs no database
  const [allOrders, recentTickets] = await Promise.all([
    db.select().from(orders).orderBy(orders.id),
    db.select().from(tickets).orderBy(desc(tickets.createdAt)).limit(5),
  ]);
  return (
    <>
      <section className="card">
        <h1>How can we help?</h1>
        <p className="muted">An agent answers right away. A person approves every refund.</p>
        <NewTicketForm />
      </section>
      <aside>
        <OrderList title="Your orders" orders={allOrders} />
        {recentTickets.length > 0 && (
          <section className="card">
            <h2>Recent tickets</h2>
            <ul>
              {recentTickets.map(({ id, message, answer }) => (
                <li key={id}>
                  <Link href={`/tickets/${id}`}>{message}</Link>
                  <span className="muted">{answer ? "Answered" : "Open"}</span>
                </li>
              ))}
            </ul>
          </section>
        )}
      </aside>
    </>
  );
}
