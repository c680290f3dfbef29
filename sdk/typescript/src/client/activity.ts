/** How a submission, an invocation or an attempt of a step ended. */
export type Outcome = "completed" | "failed" | "suspended" | "continued" | "cancelled" | "interrupted";

/** A submission, an invocation of a handler or an attempt of a step. */
export interface Activity {
  readonly kind: "submit" | "invocation" | "step";
  readonly task: string;
  /** Absent for a submission, and for a batch of several runs. */
  readonly runId?: string;
  readonly step?: string;
  readonly stepKey?: string;
  /** Counted from 0. */
  readonly attempt: number;
  /** The run's tags. Tags that you add before a submission are set on its runs, unless they have their own. */
  readonly tags: Record<string, string>;
  /** Set once `next()` has settled. */
  outcome?: Outcome;
  /** @internal The `traceparent` of each submitter, and whether the span should only link to them. */
  readonly origin?: { traces: string[]; isLinked: boolean };
}
