// Finds completed runs behind a large backlog. They have no index, so the server would read every newer run first.
import { overview } from '../../api/live';
import { listRuns } from '../../api/runs';

const NEWEST_EXAMINED = 200;
const BACKLOG_MIN = 250;

/**
 * Returns the time at which the backlog starts, if the newest runs that match the other filters are all queued. An
 * explicit order asks for the complete list instead.
 */
export async function findBacklogStart(parameters: URLSearchParams, abort: AbortSignal): Promise<number | undefined> {
  const isAffected = parameters.get('status') === 'completed' && !parameters.has('order');
  const isNarrow = ['q', 'key', 'created_to'].some((name) => parameters.has(name));
  const backlog = overview.peek()?.backlog;
  const queued = backlog?.queues?.reduce((sum, { counts }) => sum + (counts.queued ?? 0), 0) ?? 0;
  if (!isAffected || isNarrow || (backlog && !backlog.more && queued <= BACKLOG_MIN)) return undefined;
  const query = new URLSearchParams(parameters);
  query.delete('status');
  const newest = await listRuns(query, NEWEST_EXAMINED, abort);
  if (!newest.next || newest.runs.some((run) => run.status !== 'queued')) return undefined;
  query.set('status', 'queued');
  query.set('order', 'oldest');
  return (await listRuns(query, 1, abort)).runs[0]?.created_at;
}
