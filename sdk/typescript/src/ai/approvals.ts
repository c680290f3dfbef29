// Decides whether a tool call needs approval, from `approvals`, `toolApproval` or the tool's `needsApproval`.

import { scopes } from "../runtime/scope.js";
import { misuse } from "./misuse.js";
import { isStep, type Tool, type ToolCall } from "./model.js";

const MAX_QUESTION_BYTES = 4096;
const TRUNCATED = "… (truncated: the saved model response has all the arguments)";
export const DENIED = "The tool call was denied.";

// eslint-disable-next-line @typescript-eslint/no-explicit-any -- these types belong to the AI SDK, which isn't imported
type SdkFields<Name extends string> = Record<Name | "messages" | "runtimeContext", any>;
type InputOf<Tool> = Tool extends { execute?: (input: infer Input, options: never) => unknown } ? Input : never;
type StatusName = "not-applicable" | "approved" | "denied" | "user-approval";
type Status = StatusName | { type: StatusName; reason?: string } | undefined;
type Policy<Arguments extends unknown[]> = (...args: Arguments) => Status | PromiseLike<Status>;
type CallContext = SdkFields<"toolCall" | "tools" | "toolsContext">;
type ToolContext = SdkFields<"toolCallId" | "toolContext">;

/** Returns the question to ask before a tool is called with this input, or false if the call needs no approval. */
export type ApprovalRule<Tool> = (input: InputOf<Tool>) => string | false | PromiseLike<string | false>;

/** The AI SDK's `toolApproval`: one function for all tools, or a status or a function for each tool. */
export type ToolApproval<Tools> =
  Policy<[CallContext]> | { [Name in keyof Tools]?: Status | Policy<[InputOf<Tools[Name]>, ToolContext]> };

/** A question, false if the call may proceed, or a denial for the model. Steps save it. */
type Decision = string | false | { denial: string };

interface Options {
  tools?: Record<string, Tool>;
  approvals?: Record<string, ApprovalRule<Tool> | undefined>;
  toolApproval?: ToolApproval<Record<string, Tool>>;
}

export class Approvals {
  /** The latest context of each tool. Only `toolApproval` receives the `runtimeContext`, and `execute` doesn't. */
  readonly #contexts = new Map<string, Partial<CallContext & ToolContext>>();

  constructor(
    private readonly options: Options,
    private readonly failRun: (error: unknown) => never,
  ) {}

  /** A `toolApproval` that lets calls reach the durable `execute`, which applies the user's policy in a step. */
  sdkOptions(): object {
    const { toolApproval, tools } = this.options;
    if (!toolApproval) return {};
    const note = (name: string) => (_input: unknown, context: object) => void this.#contexts.set(name, context);
    if (typeof toolApproval !== "function") {
      return { toolApproval: Object.fromEntries(Object.keys(toolApproval).map((name) => [name, note(name)])) };
    }
    return {
      toolApproval: async (context: CallContext) => {
        const { toolName } = context.toolCall as { toolName: string };
        if (isStep(own(tools, toolName))) return note(toolName)(undefined, context);
        const status = await toolApproval(context);
        if ((typeof status === "string" ? status : status?.type) !== "user-approval") return status;
        const problem = `toolApproval cannot ask about tool "${toolName}", which is not a step of durable().`;
        return this.failRun(misuse(`${problem} Call task.approval in the tool's execute function instead.`));
      },
    };
  }

  /** Returns undefined if no call of the tool needs approval. */
  ruleFor(name: string, input: unknown, call: ToolCall): (() => Promise<Decision>) | undefined {
    const rule = own(this.options.approvals, name);
    const applyRule = async () => toQuestion(await rule?.(input), name, input);
    const policy = this.#policyFor(name, input, call);
    if (policy) return async () => decide(await policy(), name, input) || applyRule();
    if (rule) return applyRule;
    const needsApproval = own(this.options.tools, name)?.needsApproval;
    if (!needsApproval) return undefined;
    return async () => (needsApproval === true || (await needsApproval(input, call))) && defaultQuestion(name, input);
  }

  #policyFor(toolName: string, input: unknown, { toolCallId, messages }: ToolCall): Policy<[]> | undefined {
    const { toolApproval, tools } = this.options;
    const context = { messages, ...this.#contexts.get(toolName) };
    if (typeof toolApproval === "function") {
      const toolCall = { ...(context.toolCall as object), type: "tool-call", toolName, toolCallId, input };
      return () => toolApproval({ tools, ...context, toolCall } as CallContext);
    }
    const policy = own(toolApproval, toolName);
    if (typeof policy === "function") return () => policy(input, { ...context, toolCallId } as ToolContext);
    return policy ? () => policy : undefined;
  }
}

const own = <T>(record: Record<string, T> | undefined, name: string) =>
  record && Object.hasOwn(record, name) ? record[name] : undefined;

function toQuestion(result: unknown, tool: string, input: unknown): Decision {
  if (!result) return false;
  if (result === true) return defaultQuestion(tool, input);
  if (typeof result === "string") return result;
  throw misuse(`approvals.${tool} returned a value of type ${typeof result}. Return a question as a string, or false.`);
}

function decide(status: Status, tool: string, input: unknown): Decision {
  const { type, reason } = status && typeof status === "object" ? status : { type: status, reason: undefined };
  if (status === undefined || type === "not-applicable" || type === "approved") return false;
  if (type === "denied") return { denial: reason ? `${DENIED} ${reason}` : DENIED };
  if (type === "user-approval") return (reason ? `${reason.replace(/\.$/, "")}. ` : "") + defaultQuestion(tool, input);
  const advice = 'Use "user-approval", "approved", "denied" or "not-applicable".';
  throw misuse(`toolApproval has the invalid status ${JSON.stringify(status)} for tool "${tool}". ${advice}`);
}

/** A question is stored as plain text, so it must not repeat encrypted values. */
function defaultQuestion(tool: string, input: unknown): string {
  if (scopes.getStore()?.run.host.keys.encrypts) return `Call ${tool}? Its arguments are encrypted in the run's steps.`;
  return `Call ${tool} with ${JSON.stringify(input)}?`;
}

export function truncateQuestion(question: string): string {
  if (Buffer.byteLength(question) <= MAX_QUESTION_BYTES) return question;
  const space = new Uint8Array(MAX_QUESTION_BYTES - Buffer.byteLength(TRUNCATED));
  return question.slice(0, new TextEncoder().encodeInto(question, space).read) + TRUNCATED;
}
