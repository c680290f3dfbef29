// A reply continues after `stop()`, so the browser's copy can lack the results of tool calls that were executed.

import { backoffMs, pause } from "../connection.js";
import type { Run } from "../run.js";
import { type Chunk, type Message, readAnswers, SUBAGENT_CALL_PREFIX } from "./protocol.js";
import { Reply } from "./reply.js";

const NO_RESULT = "The reply was interrupted, so it is unknown whether this tool call was executed.";
const RUN_ID = /^\d+\.[\da-f-]{36}$/;

/**
 * Gives each open call an outcome, without which the AI SDK would reject the prompt or hide the call from the model.
 * Removes the calls of subagents, which the chat's model didn't make.
 */
export async function closeOpenCalls(
  unvalidated: unknown,
  findReply: (id: string) => Promise<Run | undefined>,
): Promise<unknown> {
  const message = unvalidated as Message | undefined;
  if (!Array.isArray(message?.parts)) return message;
  const answerOf = (part: Message["parts"][number]) => readAnswers({ ...message, parts: [part] })[0];
  const ownParts = message.parts.filter((part) => !String(part?.toolCallId).startsWith(SUBAGENT_CALL_PREFIX));
  const open = new Set(ownParts.filter((part) => part?.state === "input-available" || answerOf(part)));
  if (open.size === 0) return { ...message, parts: ownParts };
  const id = readAnswers(message)[0]?.run ?? String(message.id);
  const run = RUN_ID.test(id) && (await findReply(id));
  const chunks = run ? await readToolChunks(run) : [];
  const parts = ownParts.map((part) => {
    if (!open.has(part)) return part;
    const answer = answerOf(part);
    if (answer?.approved === false) return { ...part, state: "output-denied" };
    const ofType = (type: string) =>
      chunks.filter((chunk) => chunk.type === type && chunk.toolCallId === part.toolCallId);
    // If the provider has reused the ID, a result may belong to another call.
    const result = ofType("tool-input-available").length === 1 && ofType("tool-output-available").at(-1);
    if (result) return { ...part, state: "output-available", output: result.output };
    if (part.providerExecuted && !answer) return part; // the provider can deliver the result in a later turn
    return { ...part, state: "output-error", errorText: NO_RESULT };
  });
  return { ...message, parts };
}

/** Reads the stored stream items, without waiting for the run to finish. */
async function readToolChunks(run: Run): Promise<Chunk[]> {
  const reader = new AbortController();
  const reply = new Reply(run.id, false);
  const chunks: Chunk[] = [];
  const read = async () => {
    for await (const event of run.stream({ signal: reader.signal })) {
      chunks.push(...reply.add(event).filter(({ toolCallId }) => toolCallId));
    }
  };
  const hasEnded = Promise.allSettled([read()]); // a truncated stream must not block the chat's later messages
  try {
    for (let polls = 0; !(await Promise.race([hasEnded, pause(backoffMs(polls), reader.signal)])); polls++) {
      if (!(await run.hasStreamItemsAfter(reply.after))) break;
    }
    return chunks;
  } finally {
    reader.abort();
  }
}
