// The entry point `flowfabric/ai`. It recognizes models and tools by their shape, and never imports the AI SDK.

import { checkApprovers } from "../approvers.js";
import { BadValue, StepFailed, TimeoutError } from "../client/errors.js";
import { checkOptions, checkText, type Duration, optionalMs } from "../client/values.js";
import type { Step, StepOptions } from "../options.js";
import { endWithError } from "../runtime/ending.js";
import { HiddenProblems } from "../runtime/hidden-problems.js";
import { sha256, stepId } from "../runtime/history.js";
import { scopes } from "../runtime/scope.js";
import type { Task } from "../task.js";
import { type ApprovalRule, Approvals, DENIED, type ToolApproval, truncateQuestion } from "./approvals.js";
import { ChatWriter, uniqueCallId } from "./chat-writer.js";
import { readComment } from "./comments.js";
import { LateCallbacks } from "./late-callbacks.js";
import { codeModeGuard, explainNesting, isMisuse } from "./misuse.js";
import { type CallOptions, collect, countTokens, fromSaved, type Model, type Response } from "./model.js";
import { EVENT_TEXT, isStep, type Part, streamParts, type Tool, type ToolCall, toSaved, toStepError } from "./model.js";
import { digestPrompt, ReplayChecks } from "./replay-checks.js";
import { chargeKey, countDiscarded, noteResponse } from "./unusable-response.js";
import { checkVersion, hangsOnStreamErrors, OLDEST_FOR_STREAM_ERRORS } from "./version.js";

/** How the steps of model calls or tool calls are retried and limited. */
export type CallStepOptions = Pick<StepOptions, "retries" | "backoff" | "noRetry" | "retryOn" | "timeout" | "limits">;

export type { ApprovalRule, ToolApproval };

/** Options of `durable`. */
export interface DurableOptions<LanguageModel, Tools> {
  /** A language model of the AI SDK. */
  model: LanguageModel;
  tools?: Tools;
  /** The prefix of the step names. Defaults to `agent`. */
  name?: string;
  /** Tells conversations with the same name apart. Defaults to the order of the calls of `durable`. */
  key?: string | number;
  /**
   * Makes `generateText` stream the model's text to the run's stream. `streamText` always does. `"chat"` adds the tool
   * calls, approvals and other parts that `useChat` shows.
   */
  stream?: boolean | "chat";
  /** The tools that wait for a person's approval. Tools with `needsApproval` also do. */
  approvals?: { [Name in keyof NoInfer<Tools>]?: ApprovalRule<NoInfer<Tools>[Name]> };
  /** The AI SDK's option of that name. Here, the status `user-approval` becomes an approval of the run. */
  toolApproval?: ToolApproval<NoInfer<Tools>>;
  /** How long to wait for an approval before the tool call is denied. Defaults to no limit. */
  approvalTimeout?: Duration;
  /** Restricts the callers that can answer the approvals, as in `task.approval`. */
  approvers?: string[];
  /** Gives the model the comment of a rejection. Defaults to true only in a chat. */
  approvalComments?: boolean;
  /** `retries` defaults to 3, regardless of the task's `retries`. */
  modelOptions?: CallStepOptions;
  /** Defaults to the task's options. */
  toolOptions?: CallStepOptions;
  /** The AI SDK's `onFinish` or `onEnd`. Here, the run waits for the callback, and its errors fail the task. */
  onFinish?: (event: any) => unknown; // eslint-disable-line @typescript-eslint/no-explicit-any -- the AI SDK's type
}

/** `discarded` counts the earlier responses to the same call. Only a first response has `promptDigest`. */
type SavedResponse = Response & { discarded?: number; promptDigest?: string };
/** Where a chat shows a tool call. A subagent's call gets a chat and another ID when it needs approval. */
type ShownCall = { chat?: ChatWriter; id: string; isRestricted?: true };
type Options = DurableOptions<Model, Record<string, Tool>>;
type Steps = Pick<Task, "step" | "approval" | "charge"> & { emit(text: never): void };
/** `onFinish` makes the compiler reject a callback that the spread would overwrite. */
type SdkOptions<LanguageModel, Tools> = {
  model: LanguageModel;
  tools: Tools;
  onFinish: (event: object) => Promise<void>;
};

const OPTIONS = `model tools name key stream approvals toolApproval approvalTimeout approvers approvalComments
  modelOptions toolOptions onFinish`.split(/\s+/);
const STEP_OPTIONS = ["retries", "backoff", "noRetry", "retryOn", "timeout", "limits"];
const MODEL_RETRIES = 3;

/** How many conversations with each name an invocation has started. */
const started = new WeakMap<object, Map<string, number>>();
const latestChats = new WeakMap<object, Conversation>();
const replayChecks = new WeakMap<object, ReplayChecks>();
const lateCallbacks = new WeakMap<object, LateCallbacks>();

/**
 * Returns a model and tools for one conversation, whose calls are steps of `task`. Spread the result into the options
 * of `generateText`, `streamText` or `ToolLoopAgent`, before any other option.
 */
export function durable<LanguageModel extends { doGenerate: unknown }, Tools extends object = Record<never, never>>(
  task: Steps,
  options: DurableOptions<LanguageModel, Tools>,
): SdkOptions<NoInfer<LanguageModel>, NoInfer<Tools>> {
  const conversation = new Conversation(task, options as unknown as Options);
  return {
    ...conversation.approvals.sdkOptions(),
    ...conversation.checks.sdkOptions(),
    onFinish: (event) => conversation.finish(event),
    model: conversation.model() as LanguageModel,
    tools: conversation.tools() as Tools,
  };
}

class Conversation {
  readonly approvals: Approvals;
  readonly checks: ReplayChecks;
  readonly #callbacks: LateCallbacks;
  readonly #problems: HiddenProblems;
  readonly #run = scopes.getStore()?.run;
  readonly #chat?: ChatWriter;
  readonly #outsideCallKey = Symbol();
  readonly #name: string;
  readonly #key: string;
  #turn = 0;
  #firstPrompt: unknown;
  #isModelBusy = false;
  #runningTools = 0;
  #lastFinishedTurn = 0;
  /** How often each tool call ID has occurred in this turn. */
  readonly #callIds = new Map<string, number>();
  /** The tools that the latest response has called and that the AI SDK has not executed. */
  #skippedTools: string[] = [];
  /** The AI SDK catches every error of a tool. One that must end the run waits for the next turn or the handler's end. */
  #fatal?: { error: unknown };

  constructor(
    private readonly task: Steps,
    private readonly options: Options,
  ) {
    checkDurableOptions(options);
    const run = this.#run;
    checkVersion(options.stream === "chat", (text) => run?.host.hooks.warn(text));
    if (options.stream === "chat") this.#chat = new ChatWriter((item) => task.emit(item as never), options.tools);
    if (this.#chat) latestChats.set(task, this);
    this.#problems = run ? (run.hiddenProblems ??= new HiddenProblems()) : new HiddenProblems();
    this.checks = replayChecks.get(task) ?? new ReplayChecks(run);
    replayChecks.set(task, this.checks);
    this.#callbacks = lateCallbacks.get(run ?? task) ?? new LateCallbacks(run, this.#problems);
    lateCallbacks.set(run ?? task, this.#callbacks);
    this.approvals = new Approvals(options, (error) => this.#failRun(error));
    this.#name = options.name ?? "agent";
    const counts = started.get(task) ?? new Map<string, number>();
    if (options.key === undefined) started.set(task, counts.set(this.#name, (counts.get(this.#name) ?? 0) + 1));
    this.#key = options.key === undefined ? String(counts.get(this.#name)) : `[${options.key}]`;
  }

  /** Every conversation has an `onFinish`, so that it notices if the AI SDK calls another one instead. */
  async finish(event: { steps?: { content?: Part[] }[] }): Promise<void> {
    const callback = this.options.onFinish;
    const responses = event.steps?.length ?? 0;
    this.#callbacks.noteFinish(this, responses !== this.#turn - this.#lastFinishedTurn);
    this.#lastFinishedTurn = this.#turn;
    this.checks.noteFinish(responses);
    this.#checkOutsideCalls(event.steps?.at(-1)?.content);
    if (callback) await this.#callbacks.call(() => callback(event));
  }

  model(): unknown {
    const { model, stream = false } = this.options;
    const { specificationVersion, provider, modelId, supportedUrls } = model as unknown as Record<string, unknown>;
    const doGenerate = (call: CallOptions) => {
      this.#problems.delete(this.#fatal); // `generateText` throws it to the handler
      return this.#callModel(call, Boolean(stream));
    };
    // A stream that fails makes the promises of `streamText` reject. A rejection here would only be logged.
    const doStream = (call: CallOptions) => {
      const isAbandoned = () => !!call.abortSignal?.aborted || !!this.#fatal || this.#runningTools > 0;
      this.#callbacks.noteStreamedCall(this);
      const start = async (controller: ReadableStreamDefaultController) => {
        const response = await this.#callModel(call, true).catch((error: unknown) => {
          if (!isMisuse(error) && !wasAborted(error, call)) this.#noteFailedStream(error);
          if (hangsOnStreamErrors() && !wasAborted(error, call)) this.#reportHang(error);
          throw error;
        });
        const hasToolCalls = response.content.some(({ type }) => type === "tool-call");
        this.#callbacks.noteStreamedResponse(this, { hasToolCalls, isAbandoned });
        for (const part of streamParts(response)) controller.enqueue(part);
        controller.close();
      };
      return Promise.resolve({ stream: new ReadableStream({ start }) });
    };
    return { specificationVersion, provider, modelId, supportedUrls, doGenerate, doStream };
  }

  tools(): Record<string, Tool> {
    const wrap = (name: string, tool: Tool): Tool => {
      const execute = async (input: unknown, call: ToolCall) => {
        const callId = uniqueCallId(this.#callIds, call.toolCallId);
        const shown: ShownCall = { chat: this.#chat, id: callId };
        this.#runningTools++;
        try {
          const output = await this.#callTool(name, tool, input, call, shown);
          shown.chat?.completeCall(shown.id, output);
          return output;
        } catch (error) {
          if (error instanceof Denied) shown.chat?.denyCall(shown.id);
          else if (error instanceof StepFailed && !isMisuse(error)) shown.chat?.failCall(shown.id);
          else this.#failRun(error, call);
          throw error;
        } finally {
          this.#runningTools--;
        }
      };
      return tool.execute ? { ...tool, ...codeModeGuard(name, tool), needsApproval: undefined, execute } : tool;
    };
    return Object.fromEntries(Object.entries(this.options.tools ?? {}).map(([name, tool]) => [name, wrap(name, tool)]));
  }

  #warn(text: string): void {
    this.#run?.host.hooks.warn(`in run ${this.#run.claim.run}, ${text}`);
  }

  #emitPart(part: Part): void {
    if (this.#chat) return this.#chat.streamPart(part);
    const text = part.type === "text-delta" ? (part.delta as string | undefined) : undefined;
    text?.match(EVENT_TEXT)?.forEach((piece) => this.task.emit(piece as never));
  }

  #explainLastAttempt({ name, attempt }: Step): void {
    const retries = this.#run?.claim.retries ?? 0;
    if (attempt !== MODEL_RETRIES || retries <= attempt || this.options.modelOptions?.retries !== undefined) return;
    const problem = `"${name}" failed after ${attempt} retries, because model calls don't use the task's ${retries}`;
    this.#warn(`${problem}. Set modelOptions.retries in durable().`);
  }

  #failRun(error: unknown, call: CallOptions = {}): never {
    this.#fatal ??= { error };
    if (!wasAborted(error, call)) this.#problems.set(this.#fatal, { error });
    throw error;
  }

  /**
   * `result.text` itself calls `consumeStream()`, so a handler that catches the error looks like one that loses it. Only
   * a response to the same prompt, as from a fallback model, shows that the handler has recovered.
   */
  #noteFailedStream(error: unknown): void {
    const advice =
      "streamText hides this error from consumeStream(), so it fails the run. To catch it, use generateText";
    const key = this.#fatal ?? this.#failedStreamKey();
    this.#problems.set(key, { error, warning: `${advice} with the option stream of durable().` });
  }

  #failedStreamKey(): string {
    return `stream ${digestPrompt(this.#firstPrompt)}`;
  }

  /** Ends the attempt, because a handler that awaits `result.text` would hang. */
  #reportHang(error: unknown): void {
    const problem = "streamText has failed, and this release of the AI SDK never settles result.text after that";
    this.#warn(`${problem}. Install ai@${OLDEST_FOR_STREAM_ERRORS} or later.`);
    if (this.#run) void endWithError(this.#run, error);
  }

  #setSkippedTools(names: string[]): void {
    this.#skippedTools = names;
    if (names.length === 0) return void this.#problems.delete(this);
    const advice = "if the call needs approval, pass toolApproval to durable() instead of the AI SDK";
    this.#problems.set(this, {
      error: new BadValue(`tools.${names[0]}`, "the model's call was never executed", advice),
    });
  }

  /** The AI SDK's last step shows what has become of the calls of tools outside `durable`. */
  #checkOutsideCalls(content: Part[] = []): void {
    if (!this.#problems.delete(this.#outsideCallKey)) return;
    const isAnswered = ({ approvalId }: Part) =>
      content.some((part) => part.type === "tool-approval-response" && part.approvalId === approvalId);
    const request = content.find((part) => part.type === "tool-approval-request" && !isAnswered(part));
    if (!request) return;
    const tool = `tools.${(request.toolCall as { toolName: string }).toolName}`;
    const advice = "call task.approval in the tool's execute function instead of using needsApproval";
    this.#problems.set(this.#outsideCallKey, {
      error: new BadValue(tool, "the model's call was never executed", advice),
    });
  }

  #noteExecuted(tool: string): void {
    const position = this.#skippedTools.indexOf(tool);
    if (position < 0) this.#problems.delete(this.#outsideCallKey);
    this.#setSkippedTools(this.#skippedTools.filter((_, index) => index !== position));
  }

  /** The adapter can't see whether a tool outside `durable` ran, unless the model is called with its result. */
  #noteOutsideCall(content: Response["content"]): void {
    const call = content.find(
      (part) => part.type === "tool-call" && !part.providerExecuted && !this.options.tools?.[String(part.toolName)],
    );
    if (!call) return;
    const problem = `the conversation ended with a call of tool "${String(call.toolName)}", which is outside durable().`;
    const advice = "If needsApproval prevented the call, use task.approval in the tool's execute function instead.";
    this.#problems.set(this.#outsideCallKey, { warning: `${problem} ${advice}` });
  }

  async #callModel(call: CallOptions, isStreamed: boolean): Promise<Response> {
    this.checks.noteModelCall();
    this.#setSkippedTools([]);
    this.#problems.delete(this.#outsideCallKey);
    if (this.#fatal) throw this.#fatal.error;
    if (this.#isModelBusy) {
      throw new BadValue("model", "two conversations are using it at once", "call durable() for each conversation");
    }
    const { model, modelOptions } = this.options;
    const [name, key] = [`${this.#name}.model`, `${this.#key}.${++this.#turn}`];
    const callId = `${this.#name}:${key}`;
    this.#firstPrompt ??= call.prompt;
    const promptDigest = this.#turn === 1 && this.options.key === undefined ? digestPrompt(call.prompt) : undefined;
    const work = async (step: Step): Promise<unknown> => {
      const abortSignal = step.signal;
      try {
        const response = isStreamed
          ? await collect((await model.doStream({ ...call, abortSignal })).stream, (part) => this.#emitPart(part))
          : await model.doGenerate({ ...call, abortSignal });
        return { ...toSaved(response), discarded: countDiscarded(callId) || undefined, promptDigest };
      } catch (error) {
        this.#explainLastAttempt(step);
        throw toStepError(error);
      }
    };
    this.#chat?.startTurn(call.prompt);
    this.#callIds.clear();
    this.#isModelBusy = true;
    try {
      const stepOptions = { retries: MODEL_RETRIES, ...modelOptions, key, signal: call.abortSignal };
      const result = (await this.task.step(name, work, stepOptions)) as SavedResponse;
      const { discarded = 0, promptDigest: savedDigest, ...saved } = result;
      if (promptDigest) this.checks.noteFirstPrompt(promptDigest, savedDigest);
      for (let count = 0; count <= discarded; count++) {
        await this.task.charge("tokens", count < discarded ? 0 : countTokens(saved), { key: chargeKey(callId, count) });
      }
      if (this.#problems.size > 0) this.#problems.delete(this.#failedStreamKey());
      noteResponse({ name, key }, saved);
      this.checks.noteResponse(saved, (tool) => this.#noteExecuted(tool));
      this.#chat?.finishResponse(saved);
      const called = saved.content.flatMap(({ type, toolName }) => (type === "tool-call" ? String(toolName) : []));
      this.#setSkippedTools(called.filter((tool) => isStep(this.options.tools?.[tool])));
      this.#noteOutsideCall(saved.content);
      return fromSaved(saved);
    } finally {
      this.#isModelBusy = false;
    }
  }

  async #callTool(name: string, tool: Tool, input: unknown, call: ToolCall, shown: ShownCall): Promise<unknown> {
    if (this.#skippedTools.includes(name)) this.#noteExecuted(name);
    else this.checks.noteUnexpectedCall(name, call);
    const key = `${this.#key}.${this.#turn}.${shorten(shown.id, 64)}`;
    const stepOptions = { ...this.options.toolOptions, key, signal: call.abortSignal };
    const stepName = (kind: string) => shorten(`${this.#name}.${kind}.${name}`, 128);
    const saved = (kind: string) => scopes.getStore()?.run.history.steps.get(stepId({ name: stepName(kind), key }));
    const step = <T>(kind: string, work: (signal: AbortSignal) => Promise<T>, options: StepOptions) => {
      const attempt = ({ signal }: { signal: AbortSignal }) =>
        work(signal).catch((error: unknown) => {
          throw explainNesting(name, error);
        });
      return this.task.step(stepName(kind), attempt, options);
    };

    // As in the AI SDK, an error of `toolApproval` ends the conversation.
    const failCheck = (error: unknown): never => {
      if (this.options.toolApproval) this.#failRun(error, call);
      throw error;
    };
    // The rule may read data that changes, so its decision is saved. Adding or removing a rule changes no past call.
    let rule = this.approvals.ruleFor(name, input, call);
    if (saved("check")) rule ??= () => Promise.resolve(false);
    else if (saved("tool")?.seq) rule = undefined;
    const decision = rule && (await step("check", rule, { ...stepOptions, limits: [] }).catch(failCheck));
    if (decision && typeof decision === "object") throw new Denied(decision.denial);
    if (decision) {
      const approval = shorten(`${this.#name}.${name}:${key}`, 128);
      const commentOptions = { key: `${key}#comment`, signal: call.abortSignal };
      const getComment = () => step("check", (signal) => readComment(approval, signal), commentOptions);
      if (!shown.chat) Object.assign(shown, this.#showSubagentCall(approval, name, input));
      await this.#requireApproval(approval, truncateQuestion(decision), { ...call, ...shown }, getComment);
    }

    return step("tool", async (abortSignal) => lastValue(tool.execute!(input, { ...call, abortSignal })), stepOptions);
  }

  /** An agent that runs after the chat's reply may be meant for staff, so the user doesn't get its approvals. */
  #showSubagentCall(approval: string, tool: string, input: unknown): ShownCall | undefined {
    const parent = latestChats.get(this.task);
    if (!parent || this.options.approvers) return undefined;
    const chat = parent.#chat!;
    if (chat.awaitsOutsideTool()) {
      return {
        chat,
        id: chat.startSubagentCall(approval, tool, input),
        isRestricted: parent.options.approvers && true,
      };
    }
    const advice = "To ask the user, run this agent in a tool of the chat's agent. Otherwise, set approvers.";
    this.#warn(`the chat doesn't show approval "${approval}", so a reviewer must answer it. ${advice}`);
    return undefined;
  }

  /** Each call has an approval name of its own, so that an answer can never apply to another call. */
  async #requireApproval(
    name: string,
    question: string,
    call: ToolCall & ShownCall,
    getComment: () => Promise<string>,
  ) {
    const { chat, id: toolCallId, abortSignal: signal } = call;
    const { approvalTimeout: timeout, approvers, approvalComments = Boolean(chat) } = this.options;
    const isRestricted = approvers ? true : call.isRestricted;
    const deny = (message: string, reason?: string): never => {
      chat?.write({ type: "tool-approval-response", approvalId: name, approved: false, reason });
      chat?.denyCall(toolCallId, true);
      throw new Denied(message);
    };
    chat?.write({ type: "tool-approval-request", approvalId: name, toolCallId, reason: question, isRestricted });
    const options = { timeout, approvers, signal };
    const isApproved = await this.task.approval(name, question, options).catch((error: unknown) => {
      if (error instanceof TimeoutError) deny("The tool call was not approved in time.");
      throw error;
    });
    if (isApproved) return chat?.write({ type: "tool-approval-response", approvalId: name, approved: true });
    const comment = approvalComments && (await getComment());
    return comment ? deny(`${DENIED} ${comment}`, comment) : deny(DENIED);
  }
}

class Denied extends Error {}

/** The handler has aborted the call itself. In later invocations, the aborted step throws a `TimeoutError`. */
const wasAborted = (error: unknown, call: CallOptions) => call.abortSignal?.aborted || error instanceof TimeoutError;

function checkDurableOptions(options: Options): void {
  checkOptions(options, OPTIONS);
  const { model, tools = {}, name = "agent", key = "" } = options;
  if (typeof model?.doGenerate !== "function") {
    const problem = `${typeof model === "string" ? JSON.stringify(model) : "the value"} is not a model object`;
    throw new BadValue("model", problem, 'pass a provider\'s model, such as gateway("openai/gpt-5")');
  }
  checkText(name, "name", 1, 64);
  checkText(String(key), "key", 0, 128);
  if (options.onFinish !== undefined && typeof options.onFinish !== "function") {
    throw new BadValue("onFinish", `expected a function, got ${JSON.stringify(options.onFinish)}`, "pass a callback");
  }
  if (options.approvers !== undefined) checkApprovers(options.approvers);
  optionalMs(options.approvalTimeout, "approvalTimeout");
  checkOptions(options.modelOptions ?? {}, STEP_OPTIONS);
  checkOptions(options.toolOptions ?? {}, STEP_OPTIONS);
  for (const option of ["approvals", "toolApproval"] as const) {
    const rules = options[option] ?? {};
    if (option === "toolApproval" && typeof rules === "function") continue;
    if (rules && typeof rules !== "object") {
      throw new BadValue(option, `expected an object, got a ${typeof rules}`, "pass a rule for each tool's name");
    }
    for (const tool of Object.keys(rules).filter((tool) => !isStep(tools[tool]))) {
      throw new BadValue(`${option}.${tool}`, "there is no such tool with an execute function", "correct the name");
    }
  }
  for (const [tool, rule] of Object.entries<unknown>(options.approvals ?? {})) {
    if (!rule || typeof rule === "function") continue;
    throw new BadValue(`approvals.${tool}`, `expected a function, got ${JSON.stringify(rule)}`, 'use () => "Proceed?"');
  }
}

const shorten = (text: string, maxBytes: number) => (Buffer.byteLength(text) > maxBytes ? sha256(text) : text);

/** A tool may be a generator of preliminary results, whose last value is final. */
async function lastValue(result: unknown): Promise<unknown> {
  if (typeof result !== "object" || result === null || !(Symbol.asyncIterator in result)) return result;
  let last: unknown;
  for await (last of result as AsyncIterable<unknown>);
  return last;
}
