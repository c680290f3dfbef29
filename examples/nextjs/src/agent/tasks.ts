// The worker's module. The web app never imports it.

import { convertToModelMessages, generateText, isStepCount, streamText, tool, toUIMessageStream } from "ai";
import { eq } from "drizzle-orm";
import { durable } from "flowfabric/ai";
import { z } from "zod";
import { AnswerTicket, ReplyInChat } from "@/contracts";
import { db } from "@/db";
import { saveChat } from "@/db/chats";
import { orders, tickets } from "@/db/schema";
import { app } from "@/flowfabric";
import { formatPrice } from "@/money";
import { model } from "./model";

export { app };

const instructions = "You answer the customers of a kitchen shop. Read the order first, and be brief.";

function orderTools(orderId: number) {
  // The tools take no order number, so a customer's message can't direct the model to another order.
  const isThisOrder = eq(orders.id, orderId);
  const readOrder = async () => (await db.select().from(orders).where(isThisOrder))[0];
  const tools = {
    readOrder: tool({ description: "Returns the customer's order", inputSchema: z.object({}), execute: readOrder }),
    refund: tool({
      description: "Refunds the customer's order",
      inputSchema: z.object({}),
      // A step runs at least once. This update is idempotent. Give a payment API `currentStep().idempotencyKey`.
      async execute() {
        await db.update(orders).set({ refunded: true }).where(isThisOrder);
        return "refunded";
      },
    }),
  };
  const askBeforeRefund = async () => `Refund ${formatPrice((await readOrder()).cents)} for order ${orderId}?`;
  return { tools, approvals: { refund: askBeforeRefund } };
}

app.task(AnswerTicket, { retries: 5 }, async (task, { ticketId }) => {
  const [{ message, orderId }] = await task.step("load", () =>
    db.select({ message: tickets.message, orderId: tickets.orderId }).from(tickets).where(eq(tickets.id, ticketId)),
  );

  // Each model call and tool call is a step, and the model's text goes to the run's stream.
  const agent = durable(task, { model, ...orderTools(orderId), stream: true });
  const { steps } = await generateText({
    ...agent,
    instructions,
    prompt: message,
    stopWhen: isStepCount(10),
  });

  const answer = steps.map(({ text }) => text).filter(Boolean);
  await task.step("save", async () => {
    await db.update(tickets).set({ answer }).where(eq(tickets.id, ticketId));
  });
});

app.task(ReplyInChat, { retries: 5 }, async (task, { orderId, messages }) => {
  const result = streamText({
    ...durable(task, { model, ...orderTools(orderId), stream: "chat" }),
    instructions,
    messages: await convertToModelMessages(messages, { ignoreIncompleteToolCalls: true }),
    stopWhen: isStepCount(10),
  });
  await result.text; // throws if the conversation has failed
  await toUIMessageStream({
    stream: result.stream,
    originalMessages: messages,
    sendSources: true,
    generateMessageId: () => task.id,
    onEnd: (chat) => task.step("save", () => saveChat(orderId, chat.messages)),
  }).pipeTo(new WritableStream());
});
