import Link from "next/link";
import type { Order } from "@/db/schema";
import { formatPrice } from "@/money";

export function OrderList({ title, orders }: { title: string; orders: Order[] }) {
  return (
    <section className="card">
      <h2>{title}</h2>
      <ul>
        {orders.map(({ id, item, cents, refunded }) => (
          <li key={id}>
            <span>
              <Link href={`/chat/${id}`}>{item}</Link>
              <small className="muted">Order {id}</small>
            </span>
            {refunded ? <span className="badge completed">Refunded</span> : formatPrice(cents)}
          </li>
        ))}
      </ul>
    </section>
  );
}
