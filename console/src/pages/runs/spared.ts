// Finds the runs that a cancellation by filter must skip, although they match the filter.
import { call } from '../../api/http';
import type { Execution, Run, RunEvent, RunName } from '../../api/types';
import type { Filter } from '../../lib/filter';

const EVENTS_PER_PAGE = 1000;
const PART_OF_HANDLER = 'part of a failure handler, so select each run to cancel it';

const isHandler = ({ task }: Pick<RunName, 'task'>) => task?.endsWith('.after_failure');

async function wasRetriedAfter(execution: Execution, time: number): Promise<boolean> {
  const { execution_id, replay_count, last_transition_at } = execution;
  if (!replay_count || last_transition_at <= time) return false;
  for (let after = 0; ;) {
    const args = { execution_id, after, limit: EVENTS_PER_PAGE };
    const page = await call<{ events: RunEvent[]; more?: boolean } | null>('list_events', args);
    if (page?.events.some((event) => event.operator_event === 'replayed' && event.at > time)) return true;
    if (!page?.more) return false;
    after = page.events.at(-1)!.event_id;
  }
}

/**
 * Returns the reason to skip the run, if there is one. Cancelling a handler or its descendant leaves the failed run's
 * effects in place, so a filter must name the handler's task to select it. `ff cancel` has the same rule.
 */
export async function reasonToSpare(run: Run, filter: Filter, previewedAt: number): Promise<string | undefined> {
  if (isHandler(run) && !filter.task) return PART_OF_HANDLER;
  type Description = { execution: Execution; ancestors?: Pick<RunName, 'task'>[] };
  const found = await call<Description | null>('describe_run', { execution_id: run.id, with_ancestors: true });
  if (!isHandler(run) && found?.ancestors?.some(isHandler)) return PART_OF_HANDLER;
  if (found && (await wasRetriedAfter(found.execution, previewedAt))) return 'retried after the preview';
}
