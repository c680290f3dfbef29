// Splits a run's life into the time before its first start, the time on a worker, and the waits in between.
import type { Attempt, RunEvent, Step } from '../../api/types';
import { duration } from '../../lib/format';
import { MAX_EVENTS, type RunData } from './data';

export interface TimeSpent {
  queued: number;
  running: number;
  waiting: number;
  /** If false, `running` is a lower bound and `waiting` is an upper bound. */
  isExact: boolean;
}

function timeOnLease(events: RunEvent[], end: number): number {
  let total = 0;
  let since = 0;
  for (const { at, lease_event, completion } of events) {
    if ((lease_event === 'none' && completion === 'none') || lease_event === 'renewed') continue;
    if (since) total += at - since;
    since = lease_event === 'acquired' || lease_event === 'reclaimed' ? at : 0;
  }
  return total + (since ? Math.max(0, end - since) : 0);
}

/** An attempt records only its last invocation, so its saved steps stand in for the earlier ones. */
function timeInAttempt(attempt: Attempt, steps: Step[], end: number): number {
  const lastStart = attempt.suspended_at ? undefined : attempt.resumed_at || attempt.started_at;
  let total = lastStart ? (attempt.ended_at || end) - lastStart : 0;
  let reached = attempt.started_at;
  const work = steps.filter(({ kind, attempts = 1 }) => kind === 'step' && attempts <= 1); // without backoffs
  for (const step of work.sort((a, b) => (a.started_at ?? 0) - (b.started_at ?? 0))) {
    const to = Math.min(step.finished_at ?? 0, lastStart ?? attempt.suspended_at);
    total += Math.max(0, to - Math.max(reached, step.started_at ?? to));
    reached = Math.max(reached, to);
  }
  return total;
}

export function timeSpent({ run, events, attempts, steps }: RunData, now: number): TimeSpent {
  const end = run.finished_at ?? now;
  const start = run.started_at ?? end;
  // Events are deleted after a day by default, but attempts and steps are stored for as long as the run.
  const hasAllEvents =
    events.length < MAX_EVENTS && events.find((event) => event.lease_event === 'acquired')?.lease_epoch === 1;
  const running = hasAllEvents
    ? timeOnLease(events, end)
    : attempts.reduce((sum, attempt) => sum + timeInAttempt(attempt, steps, end), 0);
  return {
    queued: start - run.created_at,
    running,
    waiting: Math.max(0, end - start - running),
    isExact: hasAllEvents || attempts.every((attempt) => !attempt.suspended_at && !attempt.resumed_at),
  };
}

export const describeRunning = ({ running, isExact }: Pick<TimeSpent, 'running' | 'isExact'>) =>
  `${isExact ? '' : 'at least '}${duration(running)} running`;

export function describeTimeSpent(data: RunData, now: number): string {
  const spent = timeSpent(data, now);
  const parts = [
    `${duration(spent.queued)} queued`,
    data.run.started_at && describeRunning(spent),
    spent.waiting > 0 && `${spent.isExact ? '' : 'up to '}${duration(spent.waiting)} waiting`,
  ];
  return parts.filter(Boolean).join(' · ');
}
