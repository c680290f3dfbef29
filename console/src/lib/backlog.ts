// Corrects the overview's backlog, which the server counts only up to a bound.
import type { Overview } from '../api/types';

/** The engine also counts the waiting runs of each queue in the background, without a bound. */
export function withFullBacklog(overview: Overview): Overview {
  const { backlog, lanes } = overview;
  if (!backlog?.more) return overview;
  for (const { queue, counts } of backlog.queues ?? []) {
    const waiting = lanes.find(({ lane }) => lane === queue)?.waiting ?? 0;
    // That count also includes paused and throttled runs, and in `default` the runs of other queues.
    if (!counts.queued || waiting <= counts.queued || counts.paused || counts.throttled || queue === 'default')
      continue;
    const own = backlog.tasks?.find((entry) => entry.task === queue && entry.counts.queued === counts.queued);
    if (own) own.counts.queued = waiting;
    counts.queued = waiting;
  }
  return overview;
}
