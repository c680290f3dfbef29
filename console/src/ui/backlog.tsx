// The runs that are in the backlog now. The queue delay covers only runs that have started, so it misses a stuck queue.
import { overview, useQuery } from '../api/live';
import { listRuns } from '../api/runs';
import { now } from '../lib/clock';
import { atLeast, duration } from '../lib/format';
import { runLink } from '../lib/route';
import type { Status } from '../lib/status';

/** The runs that could be running if there were capacity and no pause. */
export const BACKLOG: Status[] = ['queued', 'throttled', 'paused'];

export const isLowerBound = (statuses: Status[]) =>
  statuses.some((status) => overview.value?.backlog?.lower_bounds?.includes(status));

export function BacklogTile({ task }: { task?: string }) {
  const backlog = overview.value?.backlog;
  const entries = (task ? backlog?.tasks?.filter((entry) => entry.task === task) : backlog?.queues) ?? [];
  const counted = entries
    .flatMap(({ counts }) => BACKLOG.map((status) => counts[status] ?? 0))
    .reduce((a, b) => a + b, 0);
  // Other runs can crowd a task out of the server's bounded count.
  const mayHaveRuns = counted > 0 || isLowerBound(BACKLOG);
  const filter = { status: BACKLOG.join(), order: 'oldest', ...(task && { task }) };
  const { data: oldest } = useQuery(`${task} ${mayHaveRuns}`, async (abort) =>
    mayHaveRuns ? (await listRuns(filter, 1, abort)).runs.at(0) : undefined,
  );
  const queued = Math.max(counted, oldest ? 1 : 0);
  return (
    <div>
      <dt>Backlog</dt>
      <dd>
        <b>{backlog ? atLeast(queued, queued > 0 && isLowerBound(BACKLOG)) : '–'}</b>{' '}
        <small>{oldest && <a href={runLink(oldest.id)}>oldest {duration(now.value - oldest.created_at)}</a>}</small>
      </dd>
    </div>
  );
}
