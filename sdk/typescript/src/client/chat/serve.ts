// The route behind `DurableChatTransport`. Each reply is a run, and all runs of a chat have the same key.

import { BadValue, hasCode } from "../errors.js";
import type { TaskHandle } from "../handle.js";
import { HEADERS, toStream } from "../relay.js";
import type { Run } from "../run.js";
import { checkOptions, checkText } from "../values.js";
import { completeReply } from "./abandoned.js";
import { type FollowOptions, followRun, wasRewritten } from "./follow.js";
import { type Answer, type Message, type Position, readAnswers } from "./protocol.js";

/** The body that the browser sent, with the fields of the `body` option. Validate it before you use it. */
export type ChatRequest = { messages: unknown[]; [field: string]: unknown };

/** Options of `serveChat`. */
export interface ServeChatOptions<Input> {
  /** Identifies the chat, with up to 200 bytes. Check first that the user may access it. */
  id: string;
  /** Returns the input of the run that replies to a new message. */
  input(request: ChatRequest): Input | Promise<Input>;
  /** Lets the user answer the agent's approvals, under this name. */
  answerAs?: string;
}

/** Marks a run that continues an assistant message, after the browser has executed a tool. */
const CONTINUATION_TAG = "chat_continuation";

const reject = (status: number, message: string) => new Response(message, { status });

/** Handles the GET and POST requests of a `DurableChatTransport`. DELETE or a new message cancels the reply. */
export async function serveChat<Input>(
  request: Request,
  task: TaskHandle<Input>,
  options: ServeChatOptions<NoInfer<Input>>,
): Promise<Response> {
  checkOptions(options, ["id", "input", "answerAs"]);
  checkText(options.id, "id", 1, 200);
  if (typeof options.input !== "function") throw new BadValue("input", "it is not a function", "pass (body) => input");
  const { answerAs } = options;
  const key = `chat:${options.id}`;
  const start = (run: Run, messageId?: string) =>
    respond(request, run, { opening: [{ type: "start", messageId }], answerAs });
  const findReply = async (id: string) => {
    const run = await task.find(id);
    const found = await run?.describe();
    return found?.key === key && found.task === task.name ? run : undefined;
  };
  const continueAt = async ({ run: id, after }: Position, answers?: Answer[]) => {
    const run = await findReply(id);
    if (!run) return reject(404, "This chat has no such reply.");
    return respond(request, run, { after, answers, answerAs });
  };

  if (request.method === "GET") {
    const query = new URL(request.url).searchParams;
    if (query.get("run")) return continueAt({ run: query.get("run")!, after: Number(query.get("after")) || 0 });
    // A finished reply is sent too, because the page may have been rendered just before it was saved.
    const run = await task.find(key);
    const found = await run?.describe();
    const needsSavedMessage =
      found?.status === "completed" && (found.tags?.[CONTINUATION_TAG] || (await wasRewritten(run!)));
    return run && !needsSavedMessage ? start(run, run.id) : new Response(null, { status: 204, headers: HEADERS });
  }
  if (request.method === "DELETE") {
    const run = await task.find(key);
    await run?.cancel("stopped by a DELETE request to the chat").catch((error: unknown) => {
      if (!hasCode(error, "execution_not_active")) throw error; // the reply has just finished
    });
    return new Response(null, { status: 204, headers: HEADERS });
  }
  if (request.method !== "POST") return reject(405, `Expected GET, POST or DELETE, got ${request.method}.`);
  // A form on another site can't send this content type.
  if (!request.headers.get("content-type")?.startsWith("application/json")) {
    return reject(415, "The content type must be application/json.");
  }
  const body = (await request.json().catch(() => undefined)) as ChatRequest | undefined;
  const message = (Array.isArray(body?.messages) ? body.messages.at(-1) : undefined) as Message | undefined;
  if (!body || !Array.isArray(message?.parts)) return reject(400, "messages must be a non-empty array of UI messages.");

  const answers = readAnswers(message).sort((a, b) => b.after - a.after);
  if (answers[0]) return answerAs ? continueAt(answers[0], answers) : reject(403, "You cannot answer this approval.");
  const tags = message.role === "assistant" ? { [CONTINUATION_TAG]: "true" } : undefined;
  const messages: unknown[] = [];
  for (const sent of body.messages) messages.push(await completeReply(sent, findReply));
  const input = await options.input({ ...body, messages });
  const run = await task.submit(input, { key, tags, uniqueUntil: "finished", onConflict: "replace" });
  return start(run, tags ? undefined : run.id);
}

function respond(request: Request, run: Run, options: FollowOptions): Response {
  const reader = new AbortController();
  const stop = () => reader.abort();
  request.signal.addEventListener("abort", stop);
  async function* encodeUpdates() {
    try {
      for await (const update of followRun(run, options, reader.signal)) {
        yield new TextEncoder().encode(`data: ${JSON.stringify(update)}\n\n`);
      }
    } finally {
      stop();
    }
  }
  return new Response(toStream(encodeUpdates(), stop), {
    headers: { ...HEADERS, "content-type": "text/event-stream" },
  });
}
