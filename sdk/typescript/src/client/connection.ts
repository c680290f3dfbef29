import { Batcher } from "./batcher.js";
import {
  AlreadyAnswered,
  BadValue,
  DuplicateRun,
  FlowFabricError,
  hasCode,
  RunNotFound,
  ServerAway,
} from "./errors.js";
import type { Hooks } from "./hooks.js";
import { parseJson } from "./json.js";
import type { Keyring } from "./keyring.js";
import { LongPolls, type Turn } from "./long-polls.js";
import { namesShard, withOfferedId } from "./placement.js";
import { clearTimeout, setTimeout } from "./timers.js";

export interface Request {
  path: string;
  /** JSON text. A request with a body is a POST. */
  body?: string;
  signal?: AbortSignal;
  /** How long the server may hold the request. */
  waitMs?: number;
  /** Return the body of a successful response as chunks, instead of parsing it. */
  stream?: boolean;
  /** An earlier attempt failed. */
  isRetry?: boolean;
  /** Repeat the request for as long as it takes, as a worker must. */
  persist?: boolean;
  /** The body has results that would be lost. Give up only if the body is invalid, and not after a proxy's 404. */
  hasResults?: boolean;
  /** The time after which a failed attempt is not repeated, if that is sooner than usual. */
  giveUpAt?: number;
  /** How long the server may stay silent beyond `waitMs`, if that is less than usual. */
  patienceMs?: number;
  /** Return an error that names a shard as a `BatchReply`, instead of repeating the request. */
  avoidsShards?: boolean;
  /** Prevents further attempts, without interrupting the current attempt. */
  isAbandoned?: () => boolean;
  /** Wraps each attempt, to limit the number of connections. */
  turn?: Turn;
}

export type Chunks = AsyncIterable<Uint8Array>;
export type Reply = { status: number; retryAfter?: string | null; text: string; chunks?: Chunks };

export interface Transport {
  /** Names the server in messages, without credentials. */
  readonly name: string;
  /** The environment variable that names additional certificate authorities. */
  readonly caVariable: string;
  /** The runtime ties each promise to one incoming request, so calls must not wait for each other. */
  readonly isolatesRequests?: boolean;
  /** `send` would write the request before it returns. */
  readonly writesImmediately?: boolean;
  /** A `FlowFabricError` is permanent. After any other error, the request is sent again. */
  send(request: Request): Promise<Reply>;
}

export type ErrorBody = { error?: string; code?: string; detail?: string; context?: Record<string, string> };
/** A deleted run has no `status`. */
type Accepted = { id: string; created?: boolean; status?: string };
type Created = Accepted | { error: ErrorBody };
/** `elapsedMs` is set if an unhealthy shard made the whole batch fail. */
type BatchReply = ErrorBody & { runs?: Created[]; elapsedMs?: number };
type Submission = {
  body: string;
  key: unknown;
  /** An earlier batch contained it, so it must keep its request ID. */
  isPinned?: boolean;
  signal?: AbortSignal;
  resolve(run: Accepted): void;
  reject(error: unknown): void;
};

export const PATIENCE_MS = 30_000;
const LAST_ATTEMPT_MS = 2000;
const FIRST_BATCH = 256; // the server stores these while the caller encodes the rest of a bulk submission
const FAILURES_BEFORE_WARNING = 8;
const TEMPORARY_CODES = ["no_memory", "retry_exhausted", "store_busy", "transport"];
const UNTRUSTED_CODES = [
  "DEPTH_ZERO_SELF_SIGNED_CERT",
  "SELF_SIGNED_CERT_IN_CHAIN",
  "UNABLE_TO_GET_ISSUER_CERT",
  "UNABLE_TO_GET_ISSUER_CERT_LOCALLY",
  "UNABLE_TO_VERIFY_LEAF_SIGNATURE",
];
const URL_WITHOUT_PORT = /^https?:\/\/(\[.*\]|[^/:]+)(\/|$)/;
const INVALID_BODY_STATUSES = [400, 413, 422];
const ADVICE: Record<number, string> = {
  200: "check that the URL points to an ff-server",
  401: "pass a valid token option",
  403: "use a token that has the required scope",
  413: "store large data elsewhere, and pass its location",
};

/** Sends requests, and repeats them after failures of the network, a proxy or the store. */
export class Connection {
  /** Wraps each wait for another run. A worker uses it to lend the waiting run's slot. */
  whileWaiting = <T>(wait: () => Promise<T>): Promise<T> => wait();
  /** The run whose handler is making the call. */
  currentRunId = (): string | undefined => undefined;
  readonly longPolls = new LongPolls();
  #submissions = this.#newBatcher();

  constructor(
    public transport: Transport,
    readonly hooks: Hooks,
    readonly keys: Keyring,
  ) {}

  /** Submissions that share a batch succeed or fail on their own. */
  submit(body: string, key: unknown, signal?: AbortSignal): Promise<Accepted> {
    const sent = new Promise<Accepted>((resolve, reject) =>
      this.#submissions.add({ body, key, signal, resolve, reject }),
    );
    if (this.#submissions.queue.length === FIRST_BATCH && this.transport.writesImmediately) this.#submissions.flush();
    return signal ? unlessAborted(sent, signal) : sent;
  }

  post<T>(path: string, fields: object, options?: Partial<Request>): Promise<T> {
    return this.call({ path, body: JSON.stringify(fields), ...options });
  }

  async call<T>(request: Request): Promise<T> {
    const send = () => this.transport.send(request);
    // Time spent on a silent server counts, unless the request is meant to wait.
    const beganAt = request.persist || request.waitMs || request.stream || request.turn ? undefined : Date.now();
    let deadline: number | undefined;
    for (let failures = 0; ; failures++) {
      request.signal?.throwIfAborted();
      let cause: unknown;
      let delayMs = backoffMs(failures);
      try {
        const { status, text, retryAfter, chunks } = await (request.turn ? request.turn(send) : send());
        const body: object | undefined = chunks ?? parse(text);
        if (status < 300 && body) return body as T;
        if (!isTemporary(status, body ?? {}, request)) throw toError(body ?? {}, status);
        if (request.avoidsShards && body && namesShard(body)) {
          return { ...body, elapsedMs: failures === 0 && beganAt ? Date.now() - beganAt : Infinity } as T;
        }
        const { detail }: ErrorBody = body ?? {};
        cause = detail ? `HTTP ${status}: ${detail}` : `HTTP ${status}`;
        delayMs = Math.max(delayMs, Math.min(Number(retryAfter) * 1000 || 0, PATIENCE_MS));
      } catch (error) {
        request.signal?.throwIfAborted();
        if (error instanceof FlowFabricError || (isProgrammingError(error) && !request.persist)) throw error;
        const untrusted = certificateError(error, this.transport);
        if (untrusted && !request.persist) throw untrusted;
        cause = untrusted?.message ?? error;
      }
      const problem = describeFailure(this.transport, cause);
      deadline ??= Math.min(
        Math.max((beganAt ?? Date.now()) + PATIENCE_MS, Date.now() + LAST_ATTEMPT_MS),
        request.giveUpAt ?? Infinity,
      );
      if (!request.persist && Date.now() >= deadline) {
        throw new ServerAway(problem, { code: "transport", advice: "check that it is running", cause });
      }
      if (request.persist && failures === FAILURES_BEFORE_WARNING) this.hooks.warn(`${problem}. Retrying.`);
      await pause(Math.min(delayMs, Math.max(0, (request.giveUpAt ?? Infinity) - Date.now())), request.signal);
      if (request.isAbandoned?.()) throw new Error(problem);
      const patienceMs = beganAt && Math.max(deadline - Date.now(), LAST_ATTEMPT_MS);
      request = { ...request, isRetry: true, patienceMs };
    }
  }

  /** If requests are isolated, only the submissions of one tick share a batcher, because they have the same caller. */
  #newBatcher(): Batcher<Submission> {
    const defer = (flush: () => void) =>
      void Promise.resolve().then(() => {
        if (this.transport.isolatesRequests && this.#submissions === batcher) this.#submissions = this.#newBatcher();
        flush();
      });
    // Submissions for an unhealthy shard are retried on their own. Later ones with the same key must follow them.
    const postponedKeys = new Set<unknown>();
    const postponed: Batcher<Submission> = new Batcher(defer, async (batch) => {
      await this.#submitBatch(batch, postponed.queue);
      postponedKeys.clear();
      for (const { key } of postponed.queue) postponedKeys.add(key);
    });
    const postpone = (submission: Submission) => {
      postponedKeys.add(submission.key);
      postponed.add(submission);
    };
    const follows = ({ key }: Submission) => key !== undefined && postponedKeys.has(key);
    const batcher: Batcher<Submission> = new Batcher(defer, (batch) => {
      batch.filter(follows).forEach(postpone);
      const others = batch.filter((submission) => !follows(submission));
      return this.#submitBatch(others, batcher.queue, postpone);
    });
    return batcher;
  }

  async #submitBatch(batch: Submission[], queue: Submission[], postpone?: (one: Submission) => void): Promise<void> {
    batch = batch.filter(({ signal }) => !signal?.aborted);
    if (batch.length === 0) return;
    try {
      const body = `{"runs":[${batch.map(({ body }) => body).join()}]}`;
      const reply = await this.call<BatchReply>({
        path: "/v1/runs/batch",
        body,
        avoidsShards: Boolean(postpone),
        isAbandoned: () => batch.every(({ signal }) => signal?.aborted),
      });
      const again: Submission[] = [];
      batch.forEach((submission, at) => {
        const run = reply.runs?.[at] ?? { error: reply };
        if ("id" in run) return submission.resolve(run);
        if (!postpone || run.error.code !== "transport") return submission.reject(toError(run.error));
        if (reply.elapsedMs === undefined) return postpone(submission);
        const elapsedMs = submission.isPinned ? Infinity : reply.elapsedMs;
        const next = namesShard(run.error) ? withOfferedId(submission.body, run.error, elapsedMs) : submission.body;
        if (next) again.push({ ...submission, body: next, isPinned: true });
        else postpone(submission);
      });
      if (again.length > 0) await this.#submitBatch(again, queue, postpone);
    } catch (error) {
      if (batch.length > 1 && hasCode(error, "payload_too_large")) {
        // A proxy may have a lower body limit than the server.
        for (const half of [batch.splice(0, batch.length >> 1), batch]) await this.#submitBatch(half, queue, postpone);
        return;
      }
      if (error instanceof ServerAway) batch = batch.concat(queue.splice(0));
      for (const submission of batch) submission.reject(error);
    }
  }
}

/** `fetch` reports a network failure as a `TypeError` too, so only the message tells the two apart. */
function isProgrammingError(error: unknown): boolean {
  const { name, message = "" } = (error ?? {}) as Partial<Error>;
  const isMisuse = /is not a (function|constructor)|illegal invocation|cannot read propert/i.test(message);
  return name === "ReferenceError" || (name === "TypeError" && isMisuse);
}

/** A `cause` that is a string comes from a response, so the port is open. */
function describeFailure({ name }: Transport, cause: unknown): string {
  const suggestsPort = typeof cause !== "string" && URL_WITHOUT_PORT.test(name);
  const advice = suggestsPort ? "; for ff-server's default port, add :9090" : "";
  return `cannot reach ${name} (${describeCause(cause)}${advice})`;
}

/** `fetch` reports only "fetch failed", and has the reason as its cause. */
function describeCause(error: unknown): string {
  const { cause } = (error ?? {}) as { cause?: { message?: string; code?: string } };
  const reason = cause?.message || cause?.code;
  return reason ? `${String(error)}: ${reason}` : String(error);
}

/** `fetch` reports the TLS error as the cause of its own. */
function certificateError(error: unknown, { name, caVariable }: Transport): ServerAway | undefined {
  const { cause, code = cause?.code } = (error ?? {}) as { code?: string; cause?: { code?: string } };
  if (!UNTRUSTED_CODES.includes(code ?? "")) return undefined;
  const advice = `set ${caVariable} to the PEM file of its certificate authority`;
  return new ServerAway(`the TLS certificate of ${name} is not trusted (${code})`, {
    code: "transport",
    advice,
    cause: error,
  });
}

function isTemporary(status: number, { code, error }: ErrorBody, request: Request): boolean {
  if (request.hasResults) return !INVALID_BODY_STATUSES.includes(status);
  if (status < 500) return status === 408 || status === 429;
  return request.persist === true || status !== 500 || !code || !error || TEMPORARY_CODES.includes(code);
}

function parse(text: string): object | undefined {
  try {
    return parseJson(text) as object;
  } catch {
    return undefined;
  }
}

export function toError({ error, code, detail, context }: ErrorBody, status = 400): FlowFabricError {
  const problem = detail ?? error ?? `the server responded with HTTP ${status}`;
  const usualAdvice = code === "forbidden" ? undefined : ADVICE[status]; // a scope is not the cause of "forbidden"
  const advice = error === "no such route" ? "correct the URL, or upgrade ff-server" : usualAdvice;
  const about = { code: code ?? (status === 413 ? "payload_too_large" : `http_${status}`), field: context?.field };
  if (/^[\w.]+: unknown field/.test(problem)) {
    return new FlowFabricError(problem, { ...about, advice: "upgrade ff-server, which is older than this SDK" });
  }
  if (code === "execution_not_found") return new RunNotFound(problem, about);
  if (code === "waitpoint_closed") return new AlreadyAnswered(problem, about);
  if (code !== "duplicate_run") return new FlowFabricError(problem, { ...about, advice });
  return Object.assign(new DuplicateRun(problem, { code, field: "key" }), { runId: context?.run_id });
}

/** Checks the URL and the token. The errors show neither, because a URL may contain a password too. */
export function endpoint(url: string, token = ""): { name: string; headers: Record<string, string> } {
  if (!/^https?:\/\/[^\s@?#/][^\s@?#]*$/i.test(url) || !URL.canParse(url)) {
    const advice = 'use a URL such as "https://ff.example.com" with the token option, or an App for a file or database';
    throw new BadValue("url", "this is not the URL of a FlowFabric server", advice);
  }
  if (/[^ -~]/.test(token.trim())) throw new BadValue("token", "it is not printable ASCII", "check its value");
  return { name: url.replace(/\/+$/, ""), headers: token ? { authorization: `Bearer ${token.trim()}` } : {} };
}

/** server.ts sets `open` under Node. It returns a transport if the environment has settings that `fetch` ignores. */
export const nodeTransport: { open?: (url: string, token?: string) => Transport | undefined } = {};

export function openTransport(url: string, token: string | undefined, fetcher: typeof fetch | undefined): Transport {
  const transport = fetchTransport(url, token, fetcher);
  return (fetcher ? undefined : nodeTransport.open?.(url, token)) ?? transport;
}

function fetchTransport(url: string, token: string | undefined, fetcher: typeof fetch | undefined): Transport {
  const { name, headers } = endpoint(url, token);
  async function send({ path, body, signal, stream, waitMs = 0, patienceMs = PATIENCE_MS }: Request): Promise<Reply> {
    const silence = new AbortController();
    const timeout = stream ? silence.signal : AbortSignal.timeout(waitMs + patienceMs);
    const sent = (fetcher ?? fetch)(name + path, {
      method: body === undefined ? "GET" : "POST",
      headers: body === undefined ? headers : { ...headers, "content-type": "application/json" },
      body,
      signal: signal ? either(signal, timeout) : timeout,
    });
    const response = await (stream ? abortIfSilent(sent, silence) : sent);
    const { status } = response;
    if (stream && response.ok && response.body) return { status, text: "", chunks: chunksOf(response.body, silence) };
    return { status, retryAfter: response.headers.get("retry-after"), text: await response.text() };
  }
  const isolatesRequests = "WebSocketPair" in globalThis || "EdgeRuntime" in globalThis; // Cloudflare and Next.js
  return { name, caVariable: "NODE_EXTRA_CA_CERTS", isolatesRequests, send };
}

/** The edge runtime of Next.js lacks `AbortSignal.any`. */
export function either(first: AbortSignal, second: AbortSignal): AbortSignal {
  if (typeof AbortSignal.any === "function") return AbortSignal.any([first, second]);
  const controller = new AbortController();
  for (const signal of [first, second]) {
    if (signal.aborted) controller.abort(signal.reason);
    else signal.addEventListener("abort", () => controller.abort(signal.reason), { once: true });
  }
  return controller.signal;
}

/** The server sends keep-alive comments on an idle stream, so a long silence means that the connection is dead. */
async function abortIfSilent<T>(pending: Promise<T>, silence: AbortController): Promise<T> {
  const timer = globalThis.setTimeout(() => silence.abort(new Error("the stream timed out")), PATIENCE_MS);
  try {
    return await pending;
  } finally {
    globalThis.clearTimeout(timer);
  }
}

/** Some browsers cannot iterate over a `ReadableStream`. */
async function* chunksOf(body: ReadableStream<Uint8Array>, silence: AbortController): AsyncGenerator<Uint8Array> {
  const reader = body.getReader();
  const read = () => abortIfSilent(reader.read(), silence);
  try {
    for (let part = await read(); !part.done; part = await read()) yield part.value;
  } finally {
    await reader.cancel();
  }
}

/** Rejects with the signal's reason as soon as it is aborted. The work itself continues. */
export function unlessAborted<T>(work: Promise<T>, signal: AbortSignal): Promise<T> {
  return new Promise((resolve, reject) => {
    const abort = () => reject(signal.reason as Error);
    if (signal.aborted) abort();
    signal.addEventListener("abort", abort);
    void work.then(resolve, reject).finally(() => signal.removeEventListener("abort", abort));
  });
}

/** Resolves early if the signal is aborted. */
export function pause(ms: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const finish = () => {
      clearTimeout(timer);
      signal?.removeEventListener("abort", finish);
      resolve();
    };
    const timer = setTimeout(finish, signal?.aborted ? 0 : ms);
    signal?.addEventListener("abort", finish);
  });
}

/** Exponential, with jitter so that the clients of a restarted server do not all return at once. */
export function backoffMs(failures: number): number {
  return Math.min(20 * 2 ** failures, 1000) * (0.5 + Math.random() / 2);
}
