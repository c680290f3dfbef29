// Follows a run until it finishes, or until it needs an answer from the chat's user.

import { backoffMs, pause } from "../connection.js";
import { AlreadyAnswered, FlowFabricError, ServerAway } from "../errors.js";
import type { Run } from "../run.js";
import { MessageParts } from "./parts.js";
import type { Answer, Chunk, Update } from "./protocol.js";
import { Reply } from "./reply.js";

const REWRITTEN = "The reply was retried from an earlier step. Reload the page once it has finished, or regenerate it.";

/**
 * Ends a stopped reply. If its last step had only finished tool calls, `sendAutomaticallyWhen` would restart it.
 * `useChat` adds a step only together with a part, so this adds one and removes it again.
 */
const EMPTY_STEP = [{ type: "start-step" }, { type: "text-start", id: "empty" }, { type: "reset-step" }];

export interface FollowOptions {
  /** The chunks to send first. */
  opening?: Chunk[];
  after?: number;
  answers?: Answer[];
  answerAs?: string;
}

export async function* followRun(
  run: Run,
  options: FollowOptions,
  signal: AbortSignal,
): AsyncGenerator<Update, void, void> {
  const { opening = [], after = 0, answers = [], answerAs } = options;
  const reply = new Reply(run.id, Boolean(answerAs));
  const message = new MessageParts();
  const unsent = new Set(answers);
  const last = (...chunks: Chunk[]) => ({ run: run.id, after: reply.after, chunks, isLast: true });
  yield { run: run.id, after, chunks: opening };
  try {
    for (const events = run.stream({ signal }); ;) {
      const next = events.next();
      for (let polls = 0; reply.answerable.size > 0; polls++) {
        if (await Promise.race([next, pause(backoffMs(polls), signal)])) break;
        if (await awaitsUser(run, reply)) return yield last(...reply.openRequests(), { type: "finish" });
      }
      const item = await next;
      if (item.done) break;
      const chunks = reply.add(item.value);
      for (const chunk of chunks) message.add(chunk);
      if (reply.isRewritten) return yield last({ type: "error", errorText: REWRITTEN });
      if (reply.after > after && chunks.length > 0) yield { run: run.id, after: reply.after, chunks };
      // The browser can answer only the approvals that the stream has requested, and not the task's other ones.
      for (const answer of unsent) {
        if (reply.answerable.has(answer.name) && unsent.delete(answer)) await sendAnswer(run, answer, answerAs);
      }
    }
    const { status } = await run.describe();
    if (status === "cancelled") {
      const denials = reply.denyOpenRequests();
      for (const chunk of denials) message.add(chunk);
      return yield last(...denials, ...message.closingChunks(), ...EMPTY_STEP, { type: "finish" });
    }
    const errorText = `The reply did not complete (${status}).`;
    yield last(status === "completed" ? { type: "finish" } : { type: "error", errorText });
  } catch (error) {
    if (signal.aborted || error instanceof ServerAway) return; // the transport reconnects
    const code = error instanceof FlowFabricError ? error.code : "invalid stream item";
    yield last({ type: "error", errorText: `The reply could not continue (${code}).` });
  }
}

/** Reads the stream of a finished run. */
export async function wasRewritten(run: Run): Promise<boolean> {
  const reply = new Reply(run.id, false);
  for await (const event of run.stream()) reply.add(event);
  return reply.isRewritten;
}

/** A request in the stream may have been answered already, and other tools may still be running. */
async function awaitsUser(run: Run, reply: Reply): Promise<boolean> {
  const { status, approvals = [] } = await run.describe();
  const areOpen = [...reply.answerable].every((name) => approvals.some((open) => open.name === name));
  return status === "awaiting_approval" && areOpen && !(await run.hasStreamItemsAfter(reply.after));
}

/** If another reviewer was first, the stream reports that answer. */
async function sendAnswer(run: Run, { name, approved, reason }: Answer, by: string | undefined): Promise<void> {
  if (!(await run.describe()).approvals?.some((open) => open.name === name)) return;
  await run[approved ? "approve" : "reject"](name, { by, comment: reason || undefined }).catch((error: unknown) => {
    if (!(error instanceof AlreadyAnswered)) throw error;
  });
}
