// The worker, the server actions and the browser all import this file, so it imports no server code.

import type { UIMessage } from "ai";
import { contract } from "flowfabric/client";
import { z } from "zod";

export const AnswerTicket = contract("answer-ticket", {
  input: z.object({ ticketId: z.uuid() }),
  events: z.string(),
});

export const ReplyInChat = contract("reply-in-chat", {
  input: z.object({ orderId: z.int(), messages: z.custom<UIMessage[]>() }),
});
