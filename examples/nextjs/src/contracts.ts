// The worker, the server actions and the browser all import this file, so it imports no server code.

import { contract } from "flowfabric/client";
import { z } from "zod";

export const AnswerTicket = contract("answer-ticket", {
  input: z.object({ ticketId: z.uuid() }),
  events: z.string(),
});
