// The worker, the server actions and the browser all import this file, so it imports no server code.

import type { UIMessage } from "ai";
import { contract, type } from "flowfabric/client";
import { z } from "zod";

export const AnswerTicket = contract("answer-ticket", {
  input: z.object({ ticketId: z.uuid() }),
  events: z.string(),
});

export const ReplyInChat = contract("reply-in-chat", {
  input: type<{ orderId: number; messages: UIMessage[] }>(),
});
