// A reply continues after `stop()`, so the browser's copy can lack tool calls that were executed, or their results.

import { backoffMs, pause } from "../connection.js";
import type { Run } from "../run.js";
import { MessageParts, NO_RESULT } from "./parts.js";
import { type Message, type Part, readAnswers, SUBAGENT_CALL_PREFIX } from "./protocol.js";
import { Reply } from "./reply.js";

const RUN_ID = /^\d+\.[\da-f-]{36}$/;

const isOwn = (part: Part) => !String(part?.toolCallId).startsWith(SUBAGENT_CALL_PREFIX);
const isData = (part: Part) => String(part?.type).startsWith("data-");
const answerOf = (part: Part) => readAnswers({ role: "assistant", parts: [part] })[0];
const isOpen = (part: Part) => part?.state === "input-available" || Boolean(answerOf(part));

/**
 * Adds the tool calls that the browser missed, and removes the calls of subagents, which the chat's model didn't
 * make. The browser sends its partial copy again with every later message.
 */
export async function completeReply(
  unvalidated: unknown,
  findReply: (id: string) => Promise<Run | undefined>,
): Promise<unknown> {
  const message = unvalidated as Message | undefined;
  if (!Array.isArray(message?.parts)) return message;
  const sent = message.parts.filter(isOwn);
  // The transport delays the end of a text, so a partial copy never ends with a finished text.
  const last = sent.filter((part) => !isData(part)).at(-1);
  if (last?.type === "text" && last.state !== "streaming" && !sent.some(isOpen)) return { ...message, parts: sent };
  const id = readAnswers(message)[0]?.run ?? String(message.id);
  const run = RUN_ID.test(id) && (await findReply(id));
  const streamed = run ? (await readParts(run)).filter(isOwn) : [];
  const parts = addMissedCalls(sent, streamed).map((part) => (isOpen(part) ? closeCall(part, streamed) : part));
  return { ...message, parts };
}

/** A copy that isn't the beginning of the streamed reply has been edited, and stays as it is. */
function addMissedCalls(sent: Part[], streamed: Part[]): Part[] {
  const parts: Part[] = [];
  let position = 0;
  for (const part of sent) {
    const original = streamed[position];
    if (isData(part) || part?.state === "streaming") {
      if (part.type === original?.type) position++;
      parts.push(part);
    } else {
      if (!original || (["type", "text", "toolCallId"] as const).some((key) => part?.[key] !== original[key]))
        return sent;
      position++;
      parts.push(part.state === "approval-requested" && original.approval ? { ...part, ...original } : part);
    }
  }
  // The user never saw the remaining text, so only the calls and the starts of their steps are added.
  const isCall = (part?: Part) => Boolean(part?.toolCallId) && part?.state !== "approval-requested";
  const missed = streamed.slice(position).filter((part) => isCall(part) || part.type === "step-start");
  return [...parts, ...missed.filter((part, at) => isCall(part) || isCall(missed[at + 1]))];
}

/** Without an outcome, the AI SDK would reject the prompt or hide the call from the model. */
function closeCall(part: Part, streamed: (Part & { output?: unknown })[]): object {
  const answer = answerOf(part);
  if (answer?.approved === false) return { ...part, state: "output-denied" };
  // If the provider has reused the ID, a result may belong to another call.
  const [call, other] = streamed.filter(({ toolCallId }) => toolCallId === part.toolCallId);
  if (call?.state === "output-available" && !other) return { ...part, state: call.state, output: call.output };
  if (part.providerExecuted && !answer) return part; // the provider can deliver the result in a later turn
  return { ...part, state: "output-error", errorText: NO_RESULT };
}

/** Reads the stored stream items, without waiting for the run to finish. */
async function readParts(run: Run): Promise<Part[]> {
  const reader = new AbortController();
  const reply = new Reply(run.id, false);
  const message = new MessageParts();
  const read = async () => {
    for await (const event of run.stream({ signal: reader.signal })) {
      for (const chunk of reply.add(event)) message.add(chunk);
    }
  };
  const hasEnded = Promise.allSettled([read()]); // a truncated stream must not block the chat's later messages
  try {
    for (let polls = 0; !(await Promise.race([hasEnded, pause(backoffMs(polls), reader.signal)])); polls++) {
      if (!(await run.hasStreamItemsAfter(reply.after))) break;
    }
    return message.parts;
  } finally {
    reader.abort();
  }
}
