// OpenTelemetry spans, without a dependency. Every 1.x version of its API shares one registration on globalThis.

import type { ContextManager, Span, TracerProvider } from "@opentelemetry/api";
import type { Activity } from "./activity.js";

type Registration = { trace?: TracerProvider; context?: ContextManager };

const API = Symbol.for("opentelemetry.js.api.1");
const SPAN = Symbol.for("OpenTelemetry Context Key SPAN");
const [INTERNAL, CONSUMER, ERROR] = [0, 4, 2];

const registration = () => (globalThis as Record<symbol, Registration | undefined>)[API];

export const isTracing = () => registration()?.trace !== undefined;

export function currentTraceparent(): string | undefined {
  const span = (registration()?.context?.active().getValue(SPAN) as Span | undefined)?.spanContext();
  if (!span || !Number.parseInt(span.traceId, 16)) return undefined;
  return `00-${span.traceId}-${span.spanId}-${span.traceFlags.toString(16).padStart(2, "0")}`;
}

/** An invocation continues its submitter's trace. After a long wait, it starts a trace that links to that one. */
export async function traceActivity(activity: Activity, next: () => Promise<void>): Promise<void> {
  const { trace, context } = registration() ?? {};
  if (!trace || !context || activity.kind === "submit") return next();
  const { task, step, stepKey, runId, attempt, origin } = activity;
  const submitters = (origin?.traces ?? []).map((text) => {
    const [, traceId = "", spanId = "", flags = ""] = text.split("-");
    return { traceId, spanId, traceFlags: Number.parseInt(flags, 16), isRemote: true };
  });
  const submitter = origin?.isLinked ? undefined : submitters[0];
  const parent = submitter ? context.active().setValue(SPAN, { spanContext: () => submitter }) : context.active();
  const links = submitter ? [] : submitters.map((linked) => ({ context: linked }));
  const attributes = { "flowfabric.task": task, "flowfabric.run_id": runId }; // a sampler can see these
  const options = { kind: step ? INTERNAL : CONSUMER, root: !step && !submitter, links, attributes };
  const span = trace.getTracer("flowfabric").startSpan(step ? `step ${step}` : `task ${task}`, options, parent);
  span.setAttributes({ "flowfabric.step_key": stepKey || undefined, "flowfabric.attempt": attempt || undefined });
  try {
    await context.with(parent.setValue(SPAN, span), next);
  } catch (error) {
    span.setStatus({ code: ERROR });
    span.recordException(error as Error);
  } finally {
    if (activity.outcome && activity.outcome !== "completed") span.setAttribute("flowfabric.outcome", activity.outcome);
    span.end();
  }
}
