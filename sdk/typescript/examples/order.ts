// An order that is charged, waits up to a week for approval, and is then shipped or refunded.
// Run it with `node order.ts`.

import { App, NonRetryable, TimeoutError } from "flowfabric";
import { z } from "zod";

export const app = new App(process.env.STORE ?? "shop.db");

const input = z.object({ card: z.string(), cents: z.number().int().positive() });

type Receipt = { id: string; cents: number };

/** Stands in for a payment API, which uses the key to charge only once. */
function charge(card: string, cents: number, idempotencyKey: string): Receipt {
  if (card === "expired") throw new NonRetryable("the card has expired");
  return { id: `ch_${idempotencyKey.slice(0, 8)}`, cents };
}

/** A crash can leave a charge without a saved receipt. In that case, look for the charge by the order's ID. */
function refund(orderId: string, receipt?: Receipt) {
  console.log(`refunded ${receipt?.cents ?? "any charge"} for order ${orderId}`);
}

const forHours = { retries: 30, backoff: { max: "15m" } } as const; // retries a failing step for 5 hours

export const order = app.task("order", { input, ...forHours }, async (task, { card, cents }) => {
  const receipt = await task.step("charge", ({ idempotencyKey }) => charge(card, cents, idempotencyKey));
  const isApproved = await task.approval("ship", `Ship for ${cents} cents?`, { timeout: "7d" }).catch((error) => {
    if (error instanceof TimeoutError) return false;
    throw error;
  });
  if (!isApproved) throw new NonRetryable("the order was not approved");
  return task.step("dispatch", () => `shipped for ${receipt.cents}`);
});

order.afterFailure(async (task, failure) => {
  if (failure.neverStarted) return;
  const receipt = failure.stepResult<Receipt>("charge");
  await task.step("refund", () => refund(failure.runId, receipt), { undoes: ["charge", "ship"] });
});

if (process.argv[1] === import.meta.filename) {
  await app.worker();
  const run = await order.submit({ card: "visa", cents: 4200 });
  await run.approve("ship");
  console.log(await run.result());
  await app.close();
}
