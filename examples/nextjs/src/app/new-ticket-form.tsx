"use client";

import { useActionState } from "react";
import { openTicket, type TicketForm } from "./actions";

const SAMPLE: TicketForm = { orderId: "1001", message: "My teapot arrived with a cracked lid. Can I get a refund?" };

export function NewTicketForm() {
  const [{ orderId, message, error }, action, isPending] = useActionState(openTicket, SAMPLE);
  return (
    <form action={action}>
      <label htmlFor="orderId">Order number</label>
      <input id="orderId" name="orderId" inputMode="numeric" defaultValue={orderId} required />
      <label htmlFor="message">Message</label>
      <textarea id="message" name="message" rows={5} maxLength={2000} defaultValue={message} required />
      {error && <p role="alert">{error}</p>}
      <button className="primary" disabled={isPending}>
        Open ticket
      </button>
    </form>
  );
}
