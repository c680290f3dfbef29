// What `serveChat` and `DurableChatTransport` exchange.

/** A UI message chunk of the AI SDK. */
export type Chunk = { type: string; [field: string]: unknown };

/** The browser has received the stream items of `run` up to the ID `after`. */
export type Position = { run: string; after: number };

/** One server-sent event. If a response ends without `isLast`, the transport reconnects at the latest position. */
export type Update = Position & { chunks: Chunk[]; isLast?: boolean };

export type Answer = Position & { name: string; approved: boolean; reason?: string };

/** The fields of a UI message that are needed here. */
export type Message = { id?: string; role: string; parts: Part[] };

export type Part = {
  type: string;
  state?: string;
  text?: string;
  toolCallId?: string;
  providerExecuted?: boolean;
  approval?: { id: string; approved?: boolean; reason?: string };
};

/** Starts the ID of a subagent's tool call, which the chat shows for its approval. */
export const SUBAGENT_CALL_PREFIX = "subagent:";

/** `useChat` returns this ID with the answer, so the reply can continue without any state in the transport. */
export const approvalId = ({ run, after }: Position, name: string) => `${run}/${after}/${name}`;

export function readAnswers({ parts }: Message): Answer[] {
  return parts.flatMap((part) => {
    const [, run, after, name] = /^(\d+\.[\da-f-]{36})\/(\d+)\/(.+)$/s.exec(String(part?.approval?.id)) ?? [];
    if (!run || !name || part.state !== "approval-responded") return [];
    const { approved, reason } = part.approval!;
    return { run, after: Number(after), name, approved: approved === true, reason };
  });
}
