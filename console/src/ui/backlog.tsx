// The runs that are queued now. The queue delay covers only runs that have started, so it misses a stuck queue.
import { overview, useQuery } from '../api/live';
import { listRuns } from '../api/runs';
import { now } from '../lib/clock';
import { atLeast, duration } from '../lib/format';
import { runLink } from '../lib/route';

export function BacklogTile({ task }: { task?: string }) {
  const backlog = overview.value?.backlog;
  const entries = (task ? backlog?.tasks?.filter((entry) => entry.task === task) : backlog?.queues) ?? [];
  const counted = entries.reduce((sum, { counts }) => sum + (counts.queued ?? 0), 0);
  // Other runs can crowd a task out of the server's bounded count.
  const mayHaveRuns = counted > 0 || backlog?.more;
  const filter = { status: 'queued', order: 'oldest', ...(task && { task }) };
  const { data: oldest } = useQuery(`${task} ${mayHaveRuns}`, async (abort) =>
    mayHaveRuns ? (await listRuns(filter, 1, abort)).runs.at(0) : undefined,
  );
  const queued = Math.max(counted, oldest ? 1 : 0);
  return (
    <div>
      <dt>Backlog</dt>
      <dd>
        <b>{backlog ? atLeast(queued, queued > 0 && backlog.more) : '–'}</b>{' '}
        <small>{oldest && <a href={runLink(oldest.id)}>oldest {duration(now.value - oldest.created_at)}</a>}</small>
      </dd>
    </div>
  );
}
